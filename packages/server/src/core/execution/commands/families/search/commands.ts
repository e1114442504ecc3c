import { word } from "../../machinery/arguments/keywords.ts";
import { type ErrorReply, errorReply } from "../../machinery/replies/errors.ts";
import { defineCommand, type NodeCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

const define = (fields: Omit<NodeCommand, "repliesAsync">): CommandSpec =>
  defineCommand("search", { ...fields, flags: [...fields.flags, "noscript"], repliesAsync: true });

type Amendment = "alter" | "aliasAdd" | "aliasUpdate" | "aliasDelete";

/** The commands of search, which cover all shards on both ports. `service/indexes` runs them. */
export const searchCommands: Readonly<
  Record<
    "create" | "search" | "aggregate" | "cursor" | "info" | "list" | "dropIndex" | "drop" | "tagValues" | Amendment,
    CommandSpec
  >
> = {
  create: define({
    name: "ft.create",
    syntax:
      "FT.CREATE index [ON <HASH | JSON>] [PREFIX count prefix [prefix ...]] [LANGUAGE name] [SCORE score] [SCORE_FIELD field] [STOPWORDS count [word ...]] SCHEMA field [AS name] <TEXT | TAG | NUMERIC | GEO | VECTOR> [option ...] [field ...]",
    summary: "Creates an index. The shards index their existing keys in the background.",
    since: "8.0.0",
    complexity: "O(S) for S shards",
    arity: -5,
    flags: ["write", "denyoom"],
  }),
  search: define({
    name: "ft.search",
    syntax:
      "FT.SEARCH index query [NOCONTENT] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] [LIMIT offset count] [TIMEOUT milliseconds] [PARAMS count name value [name value ...]] [DIALECT dialect]",
    summary: "Returns the documents that match a query. It sees every acknowledged write, and is complete or fails.",
    since: "8.0.0",
    complexity: "O(N) for N matching documents",
    arity: -3,
    flags: ["readonly"],
  }),
  aggregate: define({
    name: "ft.aggregate",
    syntax:
      "FT.AGGREGATE index query [LOAD <* | count field [field ...]>] [ADDSCORES] [<APPLY expression AS name | FILTER expression | GROUPBY count [property ...] [REDUCE function count [argument ...] [AS name] ...] | SORTBY count property [ASC | DESC] [property ...] [MAX count] | LIMIT offset count> ...] [WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] [TIMEOUT milliseconds] [PARAMS count name value [name value ...]] [DIALECT dialect]",
    summary: "Transforms, groups and sorts the documents that match a query. It is complete or fails.",
    since: "8.0.0",
    complexity: "O(N) for N matching documents, and O(N log N) with SORTBY",
    arity: -3,
    flags: ["readonly"],
  }),
  cursor: define({
    name: "ft.cursor",
    syntax: "FT.CURSOR <READ | DEL> index cursor [COUNT count]",
    summary: "Returns the next rows of a cursor that FT.AGGREGATE has opened on any node, or closes it.",
    since: "8.0.0",
    complexity: "O(N) for N returned rows",
    arity: -4,
    flags: ["readonly"],
  }),
  info: define({
    name: "ft.info",
    syntax: "FT.INFO index",
    summary: "Returns the definition of an index, its number of documents and the progress of its build.",
    since: "8.0.0",
    complexity: "O(N) for N documents",
    arity: 2,
    flags: ["readonly"],
  }),
  list: define({
    name: "ft._list",
    syntax: "FT._LIST",
    summary: "Returns the names of all indexes.",
    since: "8.0.0",
    complexity: "O(N) for N indexes",
    arity: 1,
    flags: ["readonly"],
  }),
  tagValues: define({
    name: "ft.tagvals",
    syntax: "FT.TAGVALS index field",
    summary: "Returns the distinct tags of a field.",
    since: "8.0.0",
    complexity: "O(N) for N documents and tags",
    arity: 3,
    flags: ["readonly"],
  }),
  alter: define({
    name: "ft.alter",
    syntax: "FT.ALTER index SCHEMA ADD field [AS name] type [option ...] [field ...]",
    summary: "Adds fields to an index. The shards build it again, and searches of the new fields wait for that.",
    since: "8.0.0",
    complexity: "O(S) for S shards",
    arity: -6,
    flags: ["write", "denyoom"],
  }),
  aliasAdd: define({
    name: "ft.aliasadd",
    syntax: "FT.ALIASADD alias index",
    summary: "Gives an index another name.",
    since: "8.0.0",
    complexity: "O(S) for S shards",
    arity: 3,
    flags: ["write", "denyoom"],
  }),
  aliasUpdate: define({
    name: "ft.aliasupdate",
    syntax: "FT.ALIASUPDATE alias index",
    summary: "Adds an alias, or moves it to another index atomically.",
    since: "8.0.0",
    complexity: "O(S) for S shards",
    arity: 3,
    flags: ["write", "denyoom"],
  }),
  aliasDelete: define({
    name: "ft.aliasdel",
    syntax: "FT.ALIASDEL alias",
    summary: "Removes an alias.",
    since: "8.0.0",
    complexity: "O(S) for S shards",
    arity: 2,
    flags: ["write"],
  }),
  dropIndex: define({
    name: "ft.dropindex",
    syntax: "FT.DROPINDEX index [DD]",
    summary: "Removes an index. With DD, it first deletes the index's documents.",
    since: "8.0.0",
    complexity: "O(S) for S shards, and with DD O(N) for N documents",
    arity: -2,
    flags: ["write"],
    aclCategories: ["@dangerous"],
  }),
  drop: define({
    name: "ft.drop",
    syntax: "FT.DROP index [KEEPDOCS]",
    summary: "The old form of FT.DROPINDEX. It deletes the documents unless KEEPDOCS is given.",
    since: "8.0.0",
    complexity: "O(N) for N documents",
    arity: -2,
    flags: ["write"],
    aclCategories: ["@dangerous"],
  }),
};

const UNKNOWN_ARGUMENT = errorReply("Unknown", "argument");

/** Parses the option of FT.DROPINDEX or FT.DROP. Old versions of redis-py send an empty argument in its place. */
export function deletesDocuments(spec: CommandSpec, [, option, ...rest]: readonly Uint8Array[]): boolean | ErrorReply {
  const byDefault = spec === searchCommands.drop;
  if (rest.length > 0) return UNKNOWN_ARGUMENT;
  if (option === undefined || option.length === 0) return byDefault;
  return word(option) === (byDefault ? "keepdocs" : "dd") ? !byDefault : UNKNOWN_ARGUMENT;
}

/** Whether a handler runs this FT command, after the connection's earlier commands. The others are requests. */
export const hasIndexHandler = (spec: CommandSpec): boolean => changesIndex(spec) || spec === searchCommands.cursor;

export const dropsIndex = (spec: CommandSpec): boolean =>
  spec === searchCommands.dropIndex || spec === searchCommands.drop;

/** Whether the command changes an existing index or an alias. Such a command runs like any other local command. */
export const changesIndex = (spec: CommandSpec): boolean =>
  spec.family === "search" && spec.flags.includes("write") && spec !== searchCommands.create;
