/** The internal commands that read and change the definitions of indexes. */

import { Glob, latin1, latin1Bytes } from "../../../../base/index.ts";
import { type IndexDefinition, SearchError } from "../../../../search/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { type ErrorReply, err, errorReply } from "../../machinery/replies/errors.ts";
import { array, bulk } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { defineInternalCommand, type InternalCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, type Handler, NIL, NO_KEYS, OK, type Reply } from "../../types.ts";
import type { Libraries } from "../scripting/libraries.ts";
import { StoredIndex } from "./stored-index.ts";

type Args = readonly Uint8Array[];

const INDEXES_MAX = 256;
/** The maximum total size of the definitions. Every replica holds them in memory, and in one system row. */
const DEFINITIONS_BYTES_MAX: number = 16 * 1024 * 1024;
/** What an argument counts in addition to its bytes. */
const ARGUMENT_OVERHEAD_BYTES = 32;

/** Turns the whole text of an error into a reply. As in Redis Stack, the errors of search have no prefix. */
export function searchError(message: string): ErrorReply {
  const [kind = "", ...words] = message.split(/[ \r\n]/);
  return errorReply(kind, words.join(" "));
}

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

const sizeOf = ({ args }: IndexDefinition): number =>
  args.reduce((bytes, { length }) => bytes + length + ARGUMENT_OVERHEAD_BYTES, 0);

/** `change` returns the new definitions, or an error. */
const changing =
  (change: (libraries: Libraries, args: Args) => readonly IndexDefinition[] | ErrorReply): Handler =>
  (context, _, args) => {
    const store = context.scripts.libraries;
    const libraries = orAbort(store.readToReplace());
    const result = change(libraries, args);
    if ("type" in result) return result;
    return store.replace(libraries.withIndexes(result)) ? OK : abortCommand();
  };

function create(libraries: Libraries, args: Args): readonly IndexDefinition[] | ErrorReply {
  const index = new StoredIndex(args);
  if (libraries.indexNamed(index.name) !== undefined) return INDEX_EXISTS;
  if (libraries.indexes.length >= INDEXES_MAX) return TOO_MANY;
  const indexes = [...libraries.indexes, index];
  return indexes.reduce((bytes, one) => bytes + sizeOf(one), 0) > DEFINITIONS_BYTES_MAX ? TOO_LARGE : indexes;
}

function drop(libraries: Libraries, [name, ...patterns]: Args): readonly IndexDefinition[] | ErrorReply {
  const index = libraries.indexNamed(latin1(name as Uint8Array));
  if (index === undefined) return NO_INDEX_TO_DROP;
  const globs = patterns.map((pattern) => new Glob(latin1(pattern)));
  const isCovered = (prefix: string): boolean => globs.some((glob) => glob.coversPrefix(prefix));
  // An administrator can drop even an index whose schema cannot be parsed.
  if (!isCovered("") && !index.schema.prefixes.every(isCovered)) return INDEX_DENIED;
  return libraries.indexes.filter((other) => other !== index);
}

const reading =
  (read: (libraries: Libraries, args: Args) => Reply): Handler =>
  (context, slot, args) =>
    read(orAbort(context.scripts.libraries.read(slot)), args);

function describe(libraries: Libraries, [name]: Args): Reply {
  if (name === undefined) return array(libraries.indexes.map(({ args }) => array(args.map(bulk))));
  const index = libraries.indexNamed(latin1(name));
  return index === undefined ? NIL : array(index.args.map(bulk));
}

const list = ({ indexes }: Libraries): Reply => ({
  type: "set",
  items: indexes.map(({ name }) => bulk(latin1Bytes(name))),
});

const define = (fields: Omit<InternalCommand, "level" | "keys">): CommandSpec =>
  defineInternalCommand({ ...fields, level: 8, keys: NO_KEYS, keysIn: () => [] });

/**
 * The writes run on the coordinator, and any shard with slots can answer the reads.
 * - `create` has the canonical arguments of FT.CREATE.
 * - `drop` has the index's name, and then the patterns of the keys that the user may read.
 * - `dropAll` completes a flush on the cluster port.
 * - `describe` returns the arguments of the named index, or nil. Without a name, it returns those of all indexes.
 */
export const indexCatalog: Readonly<Record<"create" | "drop" | "dropAll" | "list" | "describe", CommandSpec>> = {
  create: define({ name: "ft.create", opcode: 695, arity: -2, flags: ["write", "denyoom"], run: changing(create) }),
  drop: define({ name: "ft.dropindex", opcode: 696, arity: -2, flags: ["write"], run: changing(drop) }),
  dropAll: define({ name: "index.dropall", opcode: 697, arity: 1, flags: ["write"], run: changing(() => []) }),
  list: define({ name: "index.list", opcode: 698, arity: 1, flags: ["readonly"], run: reading(list) }),
  describe: define({ name: "index.describe", opcode: 699, arity: -1, flags: ["readonly"], run: reading(describe) }),
};
