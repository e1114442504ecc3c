/** The internal commands that read and change the definitions of indexes. */

import { Glob, latin1, latin1Bytes, utf8 } from "../../../../base/index.ts";
import { NAME_BYTES_MAX, SearchError } from "../../../../search/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { type ErrorReply, err, errorReply } from "../../machinery/replies/errors.ts";
import { array, bulk } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { defineInternalCommand, type InternalCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, type Handler, NIL, NO_KEYS, OK, type Reply } from "../../types.ts";
import type { Libraries } from "../scripting/libraries.ts";
import { withFields } from "./alteration.ts";
import { indexCalled, StoredIndex } from "./stored-index.ts";

type Args = readonly Uint8Array[];
type Indexes = readonly StoredIndex[];
type Change = (indexes: Indexes, args: Args) => Indexes | ErrorReply;

const INDEXES_MAX = 256;
const ALIASES_MAX = 1_024;
/** The maximum total size of the definitions. Every replica holds them in memory, and in one system row. */
const DEFINITIONS_BYTES_MAX: number = 16 * 1024 * 1024;
/** What an argument counts in addition to its bytes. */
const ARGUMENT_OVERHEAD_BYTES = 32;

/** Turns the whole text of an error into a reply. As in Redis Stack, the errors of search have no prefix. */
export function searchError(message: string): ErrorReply {
  const [kind = "", ...words] = message.split(/[ \r\n]/);
  return errorReply(kind, words.join(" "));
}

/** As in Redis, the error starts with the name, unless a client or a node would take that for a kind such as MOVED. */
export const noSuchIndex = (name: string): ErrorReply =>
  searchError(`${/^[A-Z_]+\s/.test(name) ? "ERR " : ""}${utf8(latin1Bytes(name))}: no such index`);

/** Calls a parser of the search language, and returns its error as a reply. */
export function parseOrError<Parsed>(parse: (args: Args) => Parsed, args: Args): Parsed | ErrorReply {
  try {
    return parse(args);
  } catch (error) {
    if (error instanceof SearchError) return searchError(error.message);
    throw error;
  }
}

export const INDEX_EXISTS: ErrorReply = searchError("Index already exists");
export const NO_INDEX_TO_DROP: ErrorReply = searchError("Unknown Index name");
/** The first sentence is that of Redis. */
export const INDEX_DENIED: ErrorReply = errorReply(
  "NOPERM",
  "User does not have the required permissions to query the index. The user's key patterns must cover all of its prefixes, and for DD allow writes",
);
const TOO_MANY = err(`a cluster may have ${INDEXES_MAX} indexes. Remove unused ones with FT.DROPINDEX`);
const TOO_LARGE = err(
  `the definitions of the indexes would exceed ${DEFINITIONS_BYTES_MAX} bytes. Remove unused ones with FT.DROPINDEX`,
);

const UNKNOWN_INDEX_TO_ALTER = searchError("Unknown index name");
const NO_INDEX_FOR_ALIAS = searchError("Unknown index name (or name is an alias itself)");
const ALIAS_EXISTS = searchError("Alias already exists");
const NO_SUCH_ALIAS = searchError("Alias does not exist");
const ALIAS_IS_INDEX = searchError("Alias conflicts with an existing index name");
const LONG_ALIAS = err(`too many bytes in an alias; the limit is ${NAME_BYTES_MAX}`);
const TOO_MANY_ALIASES = err(`a cluster may have ${ALIASES_MAX} aliases. Remove unused ones with FT.ALIASDEL`);

const sizeOf = ({ args, aliases }: StoredIndex): number =>
  [...args, ...aliases].reduce((bytes, { length }) => bytes + length + ARGUMENT_OVERHEAD_BYTES, 0);

function exceededLimit(indexes: Indexes): ErrorReply | undefined {
  if (indexes.length > INDEXES_MAX) return TOO_MANY;
  if (indexes.reduce((count, { aliases }) => count + aliases.length, 0) > ALIASES_MAX) return TOO_MANY_ALIASES;
  return indexes.reduce((bytes, one) => bytes + sizeOf(one), 0) > DEFINITIONS_BYTES_MAX ? TOO_LARGE : undefined;
}

/** `change` returns the new definitions, or an error. */
const changing =
  (change: Change): Handler =>
  (context, _, args) => {
    const store = context.scripts.libraries;
    const libraries = orAbort(store.readToReplace());
    const result = change(libraries.indexes, args);
    if ("type" in result) return result;
    return exceededLimit(result) ?? (store.replace(libraries.withIndexes(result)) ? OK : abortCommand());
  };

function isCoveredBy(patterns: Args, index: StoredIndex): boolean {
  const globs = patterns.map((pattern) => new Glob(latin1(pattern)));
  const isCovered = (prefix: string): boolean => globs.some((glob) => glob.coversPrefix(prefix));
  // An administrator can drop even an index whose schema cannot be parsed.
  return isCovered("") || index.schema.prefixes.every(isCovered);
}

/** A longer name is cut to a length that no index or alias has. */
const nameIn = (arg: Uint8Array | undefined): string => latin1((arg as Uint8Array).subarray(0, NAME_BYTES_MAX + 1));

const create: Change = (indexes, args) =>
  indexCalled(indexes, nameIn(args[0])) === undefined ? [...indexes, new StoredIndex(args)] : INDEX_EXISTS;

const drop: Change = (indexes, [name, ...patterns]) => {
  const index = indexCalled(indexes, nameIn(name));
  if (index === undefined) return NO_INDEX_TO_DROP;
  return isCoveredBy(patterns, index) ? indexes.filter((other) => other !== index) : INDEX_DENIED;
};

const alter: Change = (indexes, [name, count, ...rest]) => {
  const index = indexCalled(indexes, nameIn(name));
  if (index === undefined) return UNKNOWN_INDEX_TO_ALTER;
  const fieldsEnd = Number(nameIn(count));
  if (!isCoveredBy(rest.slice(fieldsEnd), index)) return INDEX_DENIED;
  const altered = parseOrError((fields) => withFields(index, fields), rest.slice(0, fieldsEnd));
  if ("type" in altered) return altered;
  return indexes.map((other) => (other === index ? new StoredIndex(altered.args, index.aliases) : other));
};

const ownerOf = (indexes: Indexes, alias: string): StoredIndex | undefined =>
  indexes.find(({ aliases }) => aliases.includes(alias));

/** Gives the alias to `target`, or to no index. The user must be allowed to use both its old and its new index. */
function moveAlias(
  indexes: Indexes,
  alias: string,
  target: StoredIndex | undefined,
  patterns: Args,
): Indexes | ErrorReply {
  const changed = [ownerOf(indexes, alias), target];
  if (changed.some((index) => index !== undefined && !isCoveredBy(patterns, index))) return INDEX_DENIED;
  return indexes.map((index) => {
    if (!changed.includes(index)) return index;
    const others = index.aliases.filter((other) => other !== alias);
    return new StoredIndex(index.args, index === target ? [...others, alias] : others);
  });
}

const updateAlias: Change = (indexes, [given, targetName, ...patterns]) => {
  const [alias, wanted] = [nameIn(given), nameIn(targetName)];
  const target = indexes.find(({ name }) => name === wanted);
  if (target === undefined) return NO_INDEX_FOR_ALIAS;
  if (alias.length > NAME_BYTES_MAX) return LONG_ALIAS;
  return indexes.some(({ name }) => name === alias) ? ALIAS_IS_INDEX : moveAlias(indexes, alias, target, patterns);
};

const addAlias: Change = (indexes, args) =>
  ownerOf(indexes, nameIn(args[0])) === undefined ? updateAlias(indexes, args) : ALIAS_EXISTS;

const deleteAlias: Change = (indexes, [alias, ...patterns]) =>
  ownerOf(indexes, nameIn(alias)) === undefined
    ? NO_SUCH_ALIAS
    : moveAlias(indexes, nameIn(alias), undefined, patterns);

const reading =
  (read: (libraries: Libraries, args: Args) => Reply): Handler =>
  (context, slot, args) =>
    read(orAbort(context.scripts.libraries.read(slot)), args);

const described = ({ args, aliases }: StoredIndex): Reply =>
  array([array(args.map(bulk)), array(aliases.map((alias) => bulk(latin1Bytes(alias))))]);

function describe({ indexes }: Libraries, [name]: Args): Reply {
  if (name === undefined) return array(indexes.map(described));
  const index = indexCalled(indexes, nameIn(name));
  return index === undefined ? NIL : described(index);
}

const list = ({ indexes }: Libraries): Reply => ({
  type: "set",
  items: indexes.map(({ name }) => bulk(latin1Bytes(name))),
});

const define = (fields: Omit<InternalCommand, "level" | "keys">): CommandSpec =>
  defineInternalCommand({ ...fields, level: 8, keys: NO_KEYS, keysIn: () => [] });

const defineChange = (name: string, opcode: number, arity: number, change: Change): CommandSpec =>
  define({ name, opcode, arity, flags: ["write", "denyoom"], run: changing(change) });

type CatalogChange = "create" | "drop" | "dropAll" | "alter" | "aliasAdd" | "aliasUpdate" | "aliasDelete";

/**
 * The writes run on the coordinator, and any shard with slots can answer the reads.
 * - `create` has the canonical arguments of FT.CREATE.
 * - `drop` has the index's name, and then the patterns of the keys that the user may read.
 * - `alter` has the name, the number of arguments after SCHEMA ADD, those arguments, and the patterns.
 * - The commands for aliases have the client's arguments, and the patterns.
 * - `dropAll` completes a flush on the cluster port.
 * - `describe` returns the arguments and the aliases of the named index, or nil. Without a name, it lists all indexes.
 */
export const indexCatalog: Readonly<Record<CatalogChange | "list" | "describe", CommandSpec>> = {
  create: defineChange("ft.create", 695, -2, create),
  drop: define({ name: "ft.dropindex", opcode: 696, arity: -2, flags: ["write"], run: changing(drop) }),
  dropAll: define({ name: "index.dropall", opcode: 697, arity: 1, flags: ["write"], run: changing(() => []) }),
  list: define({ name: "index.list", opcode: 698, arity: 1, flags: ["readonly"], run: reading(list) }),
  describe: define({ name: "index.describe", opcode: 699, arity: -1, flags: ["readonly"], run: reading(describe) }),
  alter: defineChange("ft.alter", 700, -3, alter),
  aliasAdd: defineChange("ft.aliasadd", 701, -3, addAlias),
  aliasUpdate: defineChange("ft.aliasupdate", 702, -3, updateAlias),
  aliasDelete: define({ name: "ft.aliasdel", opcode: 703, arity: -2, flags: ["write"], run: changing(deleteAlias) }),
};
