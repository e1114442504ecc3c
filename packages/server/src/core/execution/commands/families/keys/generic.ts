import { bytesEqual, databaseOf, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { moves, replaces } from "../../machinery/events/key-rules.ts";
import { DELETES } from "../../machinery/events/rules.ts";
import { READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { MULTI_SHARD, SUM } from "../../machinery/spec/tips.ts";
import {
  ALL_KEYS,
  type CommandContext,
  type CommandSpec,
  OK,
  ONE,
  ONE_KEY,
  type Reply,
  TWO_KEYS,
  ZERO,
} from "../../types.ts";
import type { Location, StoredValue } from "../../value-types/stored-type.ts";
import { storedTypeOf } from "../../value-types/table.ts";
import { haveSameSeeds } from "../collections/rehash.ts";
import { moveValue } from "../collections/unshared-id.ts";
import { copying, copyValue, rowFor } from "./copy-value.ts";
import { databaseNamed, SAME_OBJECTS } from "./databases.ts";

const NO_SUCH_KEY: Reply = err("no such key");
const NONE: Reply = { type: "simple", text: "none" };

/**
 * Overwrites `to` with a copy of a value whose members have another order there. Returns false, and does nothing, if the
 * value can be copied page by page. The caller must already have looked up both keys.
 */
function copyRehashed(value: StoredValue, to: Location): boolean {
  const { copy } = storedTypeOf(value.row.kind);
  if (haveSameSeeds(value.context, slotFor(value.slot, value.key), slotFor(to.slot, to.key)) || copy === "pages")
    return false;
  copy(value, to);
  return true;
}

/**
 * Looks up all keys, and returns true if they are in memory. A command must not write before that, because it may have
 * to run again.
 */
function allCached(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): boolean {
  let isCached = true;
  for (let i = 0; i < args.length; i += 1) {
    if (context.exists(slot, args[i] as Uint8Array) === undefined) isCached = false;
  }
  return isCached;
}

function remove(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  if (!allCached(context, slot, args)) abortCommand();
  let deleted = 0;
  for (let i = 0; i < args.length; i += 1) {
    if (context.delete(slot, args[i] as Uint8Array)) deleted += 1;
  }
  return integer(deleted);
}

function countExisting(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  let found = 0;
  let isCached = true;
  for (let i = 0; i < args.length; i += 1) {
    const exists = context.exists(slot, args[i] as Uint8Array);
    if (exists === undefined) isCached = false;
    else if (exists) found += 1;
  }
  return isCached ? integer(found) : abortCommand();
}

/**
 * Renames a key and keeps its TTL. With `onlyNew` (RENAMENX), the reply is 0 if the new name is taken and 1 otherwise.
 */
function* rename(context: CommandContext, slot: Slot, args: readonly Uint8Array[], onlyNew: boolean): Steps<Reply> {
  const from = args[0] as Uint8Array;
  const to = args[1] as Uint8Array;
  const row = context.get(slot, from);
  const target = context.metadata(slot, to);
  if (row === undefined || target === undefined) abortCommand();
  if (row === null) return NO_SUCH_KEY;
  if (onlyNew && target !== null) return ZERO;
  if (!bytesEqual(from, to)) {
    const [before, after] = [slotFor(slot, from), slotFor(slot, to)];
    const source = { context, slot, key: from, row };
    const destination = { slot, key: to };
    if (copyRehashed(source, destination)) {
      context.delete(slot, from);
      return onlyNew ? ONE : OK;
    }
    // A collection's pages are stored under the slot of its key, so they must be copied if the slot changes.
    const moved =
      before === after
        ? rowFor(context, destination, orAbort(moveValue(context, before, from, row)))
        : yield* copyValue(source, destination);
    context.change([
      { slot, key: to, row: moved },
      { slot, key: from, row: null },
    ]);
  }
  return onlyNew ? ONE : OK;
}

interface CopyOptions {
  readonly replaces: boolean;
  /** Undefined means the database of the source. */
  readonly database: number | undefined;
}

/**
 * Parses the options of COPY, or returns an error. A syntax error takes precedence over a database that is out of
 * range.
 */
function copyOptions(args: readonly Uint8Array[]): CopyOptions | Reply {
  let replaces = false;
  let database: number | Reply | undefined;
  for (let at = 2; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    if (option === "replace") replaces = true;
    else if (option === "db" && at + 1 < args.length) {
      at += 1;
      database = databaseNamed(args[at] as Uint8Array);
      if (database === NOT_AN_INTEGER) return NOT_AN_INTEGER;
    } else return SYNTAX_ERROR;
  }
  return typeof database === "object" ? database : { replaces, database };
}

function* copy(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Steps<Reply> {
  const from = args[0] as Uint8Array;
  const to = args[1] as Uint8Array;
  const row = context.get(slot, from);
  const options = copyOptions(args);
  if ("type" in options) return options;
  const at = options.database === undefined ? slot : context.slotIn(options.database, slot);
  const target = context.metadata(at, to);
  if (row === undefined || target === undefined) abortCommand();
  if (databaseOf(at) === databaseOf(slot) && bytesEqual(from, to)) return SAME_OBJECTS;
  if (row === null || (target !== null && !options.replaces)) return ZERO;
  const source = { context, slot, key: from, row };
  const destination = { slot: at, key: to };
  if (!copyRehashed(source, destination)) context.put(at, to, yield* copyValue(source, destination));
  return ONE;
}

/** Commands on keys of any type. */
export const genericCommands: readonly CommandSpec[] = defineCommands("generic", [
  {
    name: "del",
    syntax: "DEL key [key ...]",
    summary: "Deletes keys and returns how many existed.",
    since: "1.0.0",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 3,
    level: 1,
    arity: -2,
    flags: ["write"],
    keys: ALL_KEYS,
    keyUses: ["RM delete"],
    replies: ["integer"],
    events: DELETES,
    cost: READS_NO_VALUE,
    tips: [MULTI_SHARD, SUM],
    run: remove,
  },
  {
    name: "unlink",
    syntax: "UNLINK key [key ...]",
    summary: "Works like DEL. Both commands free large values in the background.",
    since: "4.0.0",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 73,
    level: 1,
    arity: -2,
    flags: ["write", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RM delete"],
    replies: ["integer"],
    events: DELETES,
    cost: READS_NO_VALUE,
    tips: [MULTI_SHARD, SUM],
    run: remove,
  },
  {
    name: "exists",
    syntax: "EXISTS key [key ...]",
    summary: "Returns how many of the keys exist. A key that is given twice counts twice.",
    since: "1.0.0",
    complexity: "O(N) for N keys",
    duration: "lookup",
    opcode: 4,
    level: 1,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RO"],
    keepsIdleTime: true,
    replies: ["integer"],
    cost: READS_NO_VALUE,
    tips: [MULTI_SHARD, SUM],
    run: countExisting,
  },
  {
    name: "touch",
    syntax: "TOUCH key [key ...]",
    summary: "Works like EXISTS, because every lookup counts as an access for eviction.",
    since: "3.2.1",
    complexity: "O(N) for N keys",
    duration: "lookup",
    opcode: 74,
    level: 1,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RO"],
    replies: ["integer"],
    cost: READS_NO_VALUE,
    tips: [MULTI_SHARD, SUM],
    run: countExisting,
  },
  {
    name: "type",
    syntax: "TYPE key",
    summary: "Returns the type of a value: string, hash, list, set, zset or stream, or none for a missing key.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 75,
    level: 1,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    keepsIdleTime: true,
    replies: ["simple"],
    cost: READS_NO_VALUE,
    run(context, slot, args) {
      const row = orAbort(context.metadata(slot, args[0] as Uint8Array));
      return row === null ? NONE : { type: "simple", text: storedTypeOf(row.kind).name };
    },
  },
  {
    name: "rename",
    syntax: "RENAME key newkey",
    summary: "Renames a key. An existing key with the new name is overwritten.",
    since: "1.0.0",
    complexity: "O(1) if both names have the same hash tag, and otherwise O(N) for a value of N bytes",
    duration: "long",
    opcode: 76,
    level: 1,
    arity: 3,
    flags: ["write"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "OW update"],
    replies: ["simple"],
    events: moves("rename_from", "rename_to"),
    cost: { values: ONE_KEY },
    ...copying((context, slot, args) => rename(context, slot, args, false)),
  },
  {
    name: "renamenx",
    syntax: "RENAMENX key newkey",
    summary: "Renames a key, but only if the new name is unused.",
    since: "1.0.0",
    complexity: "O(1) if both names have the same hash tag, and otherwise O(N) for a value of N bytes",
    duration: "long",
    opcode: 77,
    level: 1,
    arity: 3,
    flags: ["write", "fast"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "OW insert"],
    replies: ["integer"],
    events: moves("rename_from", "rename_to"),
    cost: { values: ONE_KEY },
    ...copying((context, slot, args) => rename(context, slot, args, true)),
  },
  {
    name: "copy",
    syntax: "COPY source destination [DB database] [REPLACE]",
    summary: "Copies a value and its TTL to another key. REPLACE overwrites an existing key.",
    since: "6.2.0",
    complexity: "O(N) for a value of N bytes",
    duration: "long",
    opcode: 78,
    level: 1,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    keyUses: ["RO access", "OW update"],
    replies: ["integer"],
    events: replaces("copy_to"),
    cost: { values: ONE_KEY },
    check(args) {
      const options = copyOptions(args);
      return "type" in options ? options : undefined;
    },
    ...copying(copy),
  },
]);
