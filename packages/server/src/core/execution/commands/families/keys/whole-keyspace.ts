import {
  databaseOf,
  Glob,
  latin1,
  latin1Bytes,
  PATTERN_BYTES_MAX,
  rulesAt,
  SLOT_COUNT,
  type Slot,
  withDatabaseNumber,
} from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { selectedDatabase } from "../../machinery/arguments/slots.ts";
import { type ErrorReply, err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, bulk, bulkText, integer } from "../../machinery/replies/replies.ts";
import { orAbort, runHandler } from "../../machinery/runtime/abort.ts";
import { LISTED_KEY_WORK_BYTES, LISTED_KEYS_MAX } from "../../machinery/runtime/key-page.ts";
import { defineInternalCommand, type InternalCommand } from "../../machinery/spec/define.ts";
import {
  ABORTED,
  type CommandContext,
  type CommandSpec,
  type DatabaseChanges,
  type Handler,
  NIL,
  NO_KEYS,
  OK,
  type Reply,
} from "../../types.ts";
import { databaseNamed } from "./databases.ts";
import { genericCommands } from "./generic.ts";

/** The cost that a page is charged for each of its slots, which may be empty. */
const SLOT_WORK_BYTES = 16;

const TYPE = genericCommands.find(({ name }) => name === "type") as CommandSpec;

const PATTERN_TOO_LONG = err(`the pattern is longer than ${PATTERN_BYTES_MAX} bytes`);
const INVALID_CURSOR = err("invalid cursor");
const NEEDS_SCAN = err(
  `KEYS and RANDOMKEY work in a transaction or script only if the database has at most ${LISTED_KEYS_MAX} keys; use SCAN instead`,
);
const TOO_MANY = err(
  `KEYS, SCAN and RANDOMKEY work in a transaction or script only if the database has at most ${LISTED_KEYS_MAX} keys; find the keys with SCAN beforehand`,
);
const TOO_MANY_BELOW_LEVEL_3 = err(
  `a script finds keys by themselves where the database has up to ${LISTED_KEYS_MAX} of them in the script's shard; SCAN them outside of it and name them`,
);
const NOT_ON_SHARD = err("only the coordinator can flush or swap databases in a transaction or script");

type Args = readonly Uint8Array[];
type Keys = NonNullable<ReturnType<CommandContext["keysOf"]>>;

const define = (fields: Omit<InternalCommand, "level" | "keys">): CommandSpec =>
  defineInternalCommand({ ...fields, level: 3, keys: NO_KEYS });

/**
 * The commands on the whole keyspace in their atomic form, which transactions, scripts and the coordinator run. Each
 * has the name of the client's command. The slot selects the database.
 */
export const wholeKeyspace: Readonly<
  Record<"dbsize" | "keys" | "scan" | "pagedScan" | "randomkey" | "flushall" | "flushdb" | "swapdb", CommandSpec>
> = {
  dbsize: define({
    name: "dbsize",
    opcode: 214,
    arity: 1,
    flags: ["readonly"],
    run(context, slot) {
      return integer(orAbort(context.keyCount(slot)));
    },
  }),
  keys: define({
    name: "keys",
    opcode: 215,
    arity: 2,
    flags: ["readonly"],
    run: (context, slot, [pattern]) => withKeys(context, slot, (keys) => matching(context, keys, pattern)),
  }),
  scan: define({
    name: "scan",
    opcode: 216,
    arity: -2,
    flags: ["readonly"],
    run: (context, slot, args) => scan(context, slot, args),
  }),
  // SCAN under the setting `paged-scans`.
  pagedScan: defineInternalCommand({
    name: "scan",
    opcode: 694,
    level: 7,
    arity: -2,
    flags: ["readonly"],
    keys: NO_KEYS,
    run: (context, slot, args) => withScanOptions(args, (options) => scanPage(context, slot, options)),
  }),
  randomkey: define({
    name: "randomkey",
    opcode: 217,
    arity: 1,
    flags: ["readonly"],
    run: (context, slot) =>
      withKeys(context, slot, (keys) => {
        const drawn = keys[Math.floor(context.pages.random() * keys.length)];
        return drawn === undefined ? NIL : bulk(latin1Bytes(drawn.key));
      }),
  }),
  flushall: define({
    name: "flushall",
    opcode: 218,
    arity: -1,
    flags: ["write"],
    check: checkFlushMode,
    run: (context) => flush(context, undefined),
  }),
  flushdb: define({
    name: "flushdb",
    opcode: 219,
    arity: -1,
    flags: ["write"],
    check: checkFlushMode,
    run: (context, slot) => flush(context, selectedDatabase(context, slot)),
  }),
  swapdb: define({
    name: "swapdb",
    opcode: 220,
    arity: 3,
    flags: ["write"],
    check(args) {
      const pair = databasesToSwap(args);
      return "type" in pair ? pair : undefined;
    },
    run(context, _, args) {
      const [one, other] = databasesToSwap(args) as [number, number];
      return one === other ? OK : change(context, (databases) => databases.swap(one, other));
    },
  }),
};

/** Returns the atomic form of a client's command on the whole keyspace, or undefined for any other command. */
export const wholeKeyspaceCommandOf = ({ name }: CommandSpec): CommandSpec | undefined =>
  Object.hasOwn(wholeKeyspace, name) ? wholeKeyspace[name as keyof typeof wholeKeyspace] : undefined;

/** Validates the optional ASYNC or SYNC. */
export function checkFlushMode([mode, ...rest]: Args): Reply | undefined {
  return rest.length > 0 || (mode !== undefined && !["async", "sync"].includes(word(mode))) ? SYNTAX_ERROR : undefined;
}

/** Parses the two arguments of SWAPDB. */
export function databasesToSwap(args: Args): readonly [number, number] | Reply {
  const numberOf = (arg: Uint8Array | undefined, position: "first" | "second"): number | Reply => {
    const database = databaseNamed(arg as Uint8Array);
    return database === NOT_AN_INTEGER ? err(`invalid ${position} DB index`) : database;
  };
  const [one, other] = [numberOf(args[0], "first"), numberOf(args[1], "second")];
  if (typeof one !== "number") return one;
  return typeof other === "number" ? [one, other] : other;
}

function change({ databases }: CommandContext, apply: (databases: DatabaseChanges) => void): Reply {
  if (databases === undefined) return NOT_ON_SHARD;
  apply(databases);
  return OK;
}

/** As in Redis, the indexes go with the keys of database 0. Below format level 8 there are none. */
const flush = (context: CommandContext, database: number | undefined): Reply =>
  change(context, (databases) => {
    databases.clear(database);
    if ((database ?? 0) === 0) databases.dropIndexes();
  });

function withKeys(
  context: CommandContext,
  slot: Slot,
  run: (keys: Keys) => Reply,
  count = orAbort(context.keyCount(slot)),
): Reply {
  if (count > LISTED_KEYS_MAX && rulesAt(context.level).pagesScans) return NEEDS_SCAN;
  if (count > LISTED_KEYS_MAX) return rulesAt(context.level).hasCoordinator ? TOO_MANY : TOO_MANY_BELOW_LEVEL_3;
  if (!context.charge(count * LISTED_KEY_WORK_BYTES)) abortCommand();
  return run(orAbort(context.keysOf(slot)));
}

/** Returns the keys that match the pattern, or undefined if the command has exceeded its cost limit. */
function keysMatching(
  context: CommandContext,
  keys: Keys,
  pattern: Uint8Array | undefined,
): Keys | ErrorReply | undefined {
  if (pattern === undefined) return keys;
  if (pattern.length > PATTERN_BYTES_MAX) return PATTERN_TOO_LONG;
  const glob = new Glob(latin1(pattern));
  const matches: Keys[number][] = [];
  for (const key of keys) {
    const { steps } = glob;
    if (glob.matches(key.key)) matches.push(key);
    if (!context.charge(glob.steps - steps)) return undefined;
  }
  return matches;
}

const names = (keys: Keys): Reply => array(keys.map(({ key }) => bulk(latin1Bytes(key))));

function matching(context: CommandContext, keys: Keys, pattern: Uint8Array | undefined): Reply {
  const matches = orAbort(keysMatching(context, keys, pattern));
  return "type" in matches ? matches : names(matches);
}

interface ScanOptions {
  /** The cursor's hash slot. The handle in the cursor of a plain SCAN is ignored, which restarts the slot. */
  readonly from: Slot;
  readonly count: number;
  readonly pattern: Uint8Array | undefined;
  readonly kind: string | undefined;
}

/** Returns all matching keys at once if the database is small enough. That is allowed, because COUNT is only a hint. */
function scan(context: CommandContext, slot: Slot, args: Args): Reply {
  const allAtOnce = (keys: Keys): Reply => withScanOptions(args, (options) => scanReply(context, slot, options, keys));
  if (!rulesAt(context.level).pagesScans) return withKeys(context, slot, allAtOnce);
  return withScanOptions(args, (options) => {
    // An exact count visits all buffered writes, which a loop over many pages cannot afford each time.
    const isLarge = orAbort(context.storedKeyCount?.(slot) ?? context.keyCount(slot)) > LISTED_KEYS_MAX;
    if (isLarge && options.from > 0) return scanPage(context, slot, options);
    const count = orAbort(context.keyCount(slot));
    if (count <= LISTED_KEYS_MAX) return withKeys(context, slot, allAtOnce, count);
    return scanPage(context, slot, isLarge ? options : { ...options, count });
  });
}

function scanPage(context: CommandContext, slot: Slot, options: ScanOptions): Reply {
  const from = withDatabaseNumber(databaseOf(slot), options.from);
  const { keys, end } = orAbort(context.keyPage(from, Math.min(options.count, LISTED_KEYS_MAX)));
  if (!context.charge((end - options.from) * SLOT_WORK_BYTES)) abortCommand();
  const matches = orAbort(keysMatching(context, keys, options.pattern));
  if ("type" in matches) return matches;
  // The coordinator runs a request again when a key that it has checked expires, so only the matches are checked.
  const unexpired = matches.filter(({ expiresAtMs }) => context.isUnexpired(expiresAtMs, slot));
  return scanReply(context, slot, { ...options, pattern: undefined }, unexpired, end % SLOT_COUNT);
}

function withScanOptions([cursor, ...options]: Args, run: (options: ScanOptions) => Reply): Reply {
  if (!/^\d{1,20}$/.test(latin1(cursor as Uint8Array))) return INVALID_CURSOR;
  let pattern: Uint8Array | undefined;
  let kind: string | undefined;
  let wanted = 1;
  for (let at = 0; at < options.length; at += 2) {
    const [name, value] = [word(options[at] as Uint8Array), options[at + 1]];
    if (value === undefined) return SYNTAX_ERROR;
    if (name === "match") pattern = value;
    else if (name === "type") kind = word(value);
    else if (name !== "count") return SYNTAX_ERROR;
    else {
      const count = parseInt64(value);
      if (count === undefined) return NOT_AN_INTEGER;
      if (count < 1n) return SYNTAX_ERROR;
      wanted = Number(count);
    }
  }
  const from = Number(BigInt(latin1(cursor as Uint8Array)) % BigInt(SLOT_COUNT)) as Slot;
  return run({ from, count: wanted, pattern, kind });
}

function scanReply(context: CommandContext, slot: Slot, { pattern, kind }: ScanOptions, keys: Keys, cursor = 0): Reply {
  const matches = orAbort(keysMatching(context, keys, pattern));
  if ("type" in matches) return matches;
  const selected = kind === undefined ? matches : ofKind(context, databaseOf(slot), matches, kind);
  return selected === undefined ? abortCommand() : array([bulkText(String(cursor)), names(selected)]);
}

function ofKind(context: CommandContext, database: number, keys: Keys, kind: string): Keys[number][] | undefined {
  const selected: Keys[number][] = [];
  let missed = false;
  for (const one of keys) {
    const slot = withDatabaseNumber(database, one.slot);
    const type = runHandler(TYPE.run as Handler, context, slot, [latin1Bytes(one.key)], context.missCount);
    if (type === ABORTED) missed = true;
    else if (type.type === "simple" && type.text === kind) selected.push(one);
  }
  return missed ? undefined : selected;
}
