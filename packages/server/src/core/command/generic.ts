import { bytesEqual, databaseOf, LEVEL_FIRST, type Slot } from "../base/index.ts";
import { newRow, RowKind } from "../store/index.ts";
import { databaseNamed, LEVEL_OF_DATABASES, SAME_OBJECTS } from "./databases.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "./errors.ts";
import { integer } from "./replies.ts";
import { slotFor } from "./slots.ts";
import { MULTI_SHARD, SUM } from "./tips.ts";
import { type CommandContext, type CommandSpec, NOT_RESIDENT, OK, ONE, ONE_KEY, type Reply, ZERO } from "./types.ts";
import { copied, renamed } from "./values/copied.ts";
import { word } from "./words.ts";

const TWO_KEYS = { first: 1, last: 2, step: 1 } as const;
const ANY_NUMBER_OF_KEYS = { first: 1, last: -1, step: 1 } as const;
const SUM_OF_SHARDS = [MULTI_SHARD, SUM] as const;
const NO_SUCH_KEY: Reply = err("no such key");
const NONE: Reply = { type: "simple", text: "none" };
/** What TYPE says. */
const TYPE_NAMES: Readonly<Record<RowKind, string>> = {
  [RowKind.string]: "string",
  [RowKind.hash]: "hash",
  [RowKind.sortedSet]: "zset",
  [RowKind.list]: "list",
  [RowKind.set]: "set",
  [RowKind.stream]: "stream",
  [RowKind.page]: "none",
};

/** Nothing may happen before every key is known to be resident: a command takes effect once, or not yet. */
function allResident(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): boolean {
  let resident = true;
  for (let i = 0; i < args.length; i += 1) {
    if (context.exists(slot, args[i] as Uint8Array) === undefined) resident = false;
  }
  return resident;
}

function remove(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply | typeof NOT_RESIDENT {
  if (!allResident(context, slot, args)) return NOT_RESIDENT;
  let deleted = 0;
  for (let i = 0; i < args.length; i += 1) {
    if (context.delete(slot, args[i] as Uint8Array)) deleted += 1;
  }
  return integer(deleted);
}

function countExisting(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply | typeof NOT_RESIDENT {
  let found = 0;
  let resident = true;
  for (let i = 0; i < args.length; i += 1) {
    const exists = context.exists(slot, args[i] as Uint8Array);
    if (exists === undefined) resident = false;
    else if (exists) found += 1;
  }
  return resident ? integer(found) : NOT_RESIDENT;
}

/** With its expiry. `onlyNew` answers 0 when the new name is taken, else 1; without it the answer is OK. */
function rename(
  context: CommandContext,
  slot: Slot,
  args: readonly Uint8Array[],
  onlyNew: boolean,
): Reply | typeof NOT_RESIDENT {
  const from = args[0] as Uint8Array;
  const to = args[1] as Uint8Array;
  const row = context.get(slot, from);
  const target = context.head(slot, to);
  if (row === undefined || target === undefined) return NOT_RESIDENT;
  if (row === null) return NO_SUCH_KEY;
  if (onlyNew && target !== null) return ZERO;
  if (!bytesEqual(from, to)) {
    const [before, after] = [slotFor(slot, from), slotFor(slot, to)];
    // The pages of a value lie in the slot of its key.
    const moved = before === after ? renamed(context, before, row) : copied(context, before, row, after);
    if (moved === undefined) return NOT_RESIDENT;
    context.change([
      { slot, key: to, row: newRow(moved.kind, moved.expiresAtMs, context.version, moved.payload) },
      { slot, key: from, row: null },
    ]);
  }
  return onlyNew ? ONE : OK;
}

interface CopyOptions {
  readonly replaces: boolean;
  /** Undefined: that of the source. */
  readonly database: number | undefined;
}

/** What the options of COPY say, or the error that they are: one in their form comes before a database that is not there. */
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

/** Group "generic": keys of any type. */
export const genericCommands: readonly CommandSpec[] = [
  {
    name: "del",
    opcode: 3,
    arity: -2,
    flags: ["write"],
    keys: ANY_NUMBER_OF_KEYS,
    since: "1.0.0",
    family: "generic",
    summary: "Removes keys and says how many there were.",
    tips: SUM_OF_SHARDS,
    run: remove,
  },
  {
    name: "unlink",
    opcode: 73,
    arity: -2,
    flags: ["write", "fast"],
    keys: ANY_NUMBER_OF_KEYS,
    since: "4.0.0",
    family: "generic",
    summary: "As DEL, whose cost does not depend on the size of a value here either.",
    tips: SUM_OF_SHARDS,
    run: remove,
  },
  {
    name: "exists",
    opcode: 4,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ANY_NUMBER_OF_KEYS,
    since: "1.0.0",
    family: "generic",
    summary: "How many of the given keys exist; a key given twice counts twice.",
    tips: SUM_OF_SHARDS,
    run: countExisting,
  },
  {
    name: "touch",
    opcode: 74,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ANY_NUMBER_OF_KEYS,
    since: "3.2.1",
    family: "generic",
    summary: "As EXISTS; nothing is evicted here, so the time of the last use is not kept.",
    tips: SUM_OF_SHARDS,
    run: countExisting,
  },
  {
    name: "type",
    opcode: 75,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    since: "1.0.0",
    family: "generic",
    summary: "What a key holds: string, hash, list, set, zset or stream; none if there is no such key.",
    run(context, slot, args) {
      const row = context.head(slot, args[0] as Uint8Array);
      if (row === undefined) return NOT_RESIDENT;
      return row === null ? NONE : { type: "simple", text: TYPE_NAMES[row.kind] };
    },
  },
  {
    name: "rename",
    opcode: 76,
    arity: 3,
    flags: ["write"],
    keys: TWO_KEYS,
    since: "1.0.0",
    family: "generic",
    summary: "Gives a key another name in its slot, replacing what has that name.",
    run: (context, slot, args) => rename(context, slot, args, false),
  },
  {
    name: "renamenx",
    opcode: 77,
    arity: 3,
    flags: ["write", "fast"],
    keys: TWO_KEYS,
    since: "1.0.0",
    family: "generic",
    summary: "Gives a key another name in its slot, unless that name is taken.",
    run: (context, slot, args) => rename(context, slot, args, true),
  },
  {
    name: "copy",
    opcode: 78,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    since: "6.2.0",
    family: "generic",
    summary: "Copies a key, with its expiry, to another name in its slot; REPLACE takes a name that is taken.",
    levelWith(args) {
      const { database = 0 } = copyOptions(args) as CopyOptions;
      return database === 0 ? LEVEL_FIRST : LEVEL_OF_DATABASES;
    },
    check(args) {
      const options = copyOptions(args);
      return "type" in options ? options : undefined;
    },
    run(context, slot, args) {
      const from = args[0] as Uint8Array;
      const to = args[1] as Uint8Array;
      const row = context.get(slot, from);
      const options = copyOptions(args);
      if ("type" in options) return options;
      const at = options.database === undefined ? slot : context.slotIn(options.database, slot);
      const target = context.head(at, to);
      if (row === undefined || target === undefined) return NOT_RESIDENT;
      if (databaseOf(at) === databaseOf(slot) && bytesEqual(from, to)) return SAME_OBJECTS;
      if (row === null || (target !== null && !options.replaces)) return ZERO;
      const copy = copied(context, slotFor(slot, from), row, slotFor(at, to));
      if (copy === undefined) return NOT_RESIDENT;
      context.put(at, to, newRow(copy.kind, copy.expiresAtMs, context.version, copy.payload));
      return ONE;
    },
  },
];
