import { rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { RDB_TARGETS, type RdbTarget } from "../../../../rdb/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { invalidExpireTime, PX, PXAT, toExpiryMs } from "../../machinery/arguments/expire-time.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { replaces } from "../../machinery/events/key-rules.ts";
import { READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { RESTORE_OPCODE } from "../../machinery/limits/restore-limits.ts";
import { err, errorReply, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { bulk } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps } from "../../machinery/runtime/steps.ts";
import { defineCommands, type ShardCommand } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import { ALL_KEYS, type CommandContext, type CommandSpec, NIL, OK, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { parseInteger } from "../collections/members.ts";
import { dumpValue } from "./dump.ts";
import { dumpMany } from "./dump-many.ts";
import { migratedKeys } from "./migrate.ts";
import { restoreValue } from "./restore.ts";
import { checkRestoreMany, RESTORES_MANY, restoreMany, TOO_MANY_KEYS } from "./restore-many.ts";
import { KEYS_MAX } from "./small-value.ts";

type Args = readonly Uint8Array[];

const BUSY_KEY = errorReply("BUSYKEY", "Target key name already exists.");

function parseTarget(args: Args): RdbTarget {
  const name = args.length === 1 ? "redis" : word(arg(args, 1));
  const target = RDB_TARGETS.find((one) => one === name);
  if (target === undefined) throw new ReplyError(SYNTAX_ERROR);
  return target;
}

function* dump(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const row = context.get(slot, arg(args, 0));
  if (row === undefined) abortCommand();
  const payload = row === null ? undefined : yield* dumpValue(context, slot, arg(args, 0), row, parseTarget(args));
  return payload === undefined ? NIL : bulk(payload);
}

interface RestoreOptions {
  readonly ttlMs: number;
  readonly isAbsolute: boolean;
  readonly overwrites: boolean;
}

/** IDLETIME and FREQ are validated and ignored, because sherd evicts no keys. */
function parseRestore(args: Args): RestoreOptions {
  let [isAbsolute, overwrites] = [false, false];
  let usage: string | undefined;
  for (let at = 3; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (option === "replace") overwrites = true;
    else if (option === "absttl") isAbsolute = true;
    else if ((option === "idletime" || option === "freq") && at + 1 < args.length && (usage ??= option) === option) {
      at += 1;
      const value = parseInteger(arg(args, at));
      if (option === "idletime" && value < 0) throw new ReplyError(err("Invalid IDLETIME value, must be >= 0"));
      if (option === "freq" && (value < 0 || value > 255))
        throw new ReplyError(err("Invalid FREQ value, must be >= 0 and <= 255"));
    } else throw new ReplyError(SYNTAX_ERROR);
  }
  const ttlMs = parseInteger(arg(args, 1));
  if (ttlMs < 0) throw new ReplyError(err("Invalid TTL value, must be >= 0"));
  return { ttlMs, isAbsolute, overwrites };
}

function* restoreInSteps(context: CommandContext, slot: Slot, args: Args): Generator<void, Reply, void> {
  const { ttlMs, isAbsolute, overwrites } = parseRestore(args);
  const exists = context.exists(slot, arg(args, 0)) ?? abortCommand();
  if (exists && !overwrites) return BUSY_KEY;
  const expiresAtMs =
    ttlMs === 0 ? 0 : toExpiryMs(ttlMs, isAbsolute ? PXAT : PX, context.nowMs, rulesAt(context.level));
  if (expiresAtMs === undefined) return invalidExpireTime("restore");
  yield* restoreValue(context, slot, arg(args, 0), arg(args, 2), expiresAtMs);
  return OK;
}

const DUMP = {
  complexity: "O(N) for a value of N bytes",
  level: 3,
  flags: ["readonly"],
  keys: ONE_KEY,
  keyUses: ["RO access"],
  replies: ["bulk", "nil"],
  tips: [NONDETERMINISTIC_OUTPUT],
  ...alwaysInSteps(dump),
} as const satisfies Partial<ShardCommand>;

const RESTORE_ARGUMENTS = "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]";
const RESTORE = {
  complexity: "O(N log N) for N elements",
  duration: "long",
  opcode: RESTORE_OPCODE,
  level: 3,
  arity: -4,
  flags: ["write", "denyoom"],
  aclCategories: ["@dangerous"],
  keys: ONE_KEY,
  keyUses: ["OW update"],
  replies: ["simple"],
  events: replaces("restore"),
  cost: READS_NO_VALUE,
  check: toCheck(parseRestore),
  ...alwaysInSteps(restoreInSteps),
} as const satisfies Partial<ShardCommand>;

/** The commands that exchange serialized values. */
export const serializationCommands: readonly CommandSpec[] = defineCommands("generic", [
  {
    ...DUMP,
    name: "dump",
    syntax: "DUMP key",
    summary: "Returns a value in the serialization format of Redis, for RESTORE.",
    since: "2.6.0",
    duration: "long",
    opcode: 620,
    arity: 2,
  },
  {
    ...DUMP,
    name: "sherd.dump",
    variantOf: "dump",
    syntax: "SHERD.DUMP key <REDIS | VALKEY | ANY>",
    summary:
      "Works like DUMP, but encodes the value for the server that will restore it. VALKEY encodes field TTLs in " +
      "Valkey's format. ANY encodes a stream so that Redis 7.0 accepts it too.",
    since: "",
    duration: "long",
    opcode: 624,
    arity: 3,
    check: toCheck(parseTarget),
  },
  {
    ...RESTORE,
    name: "restore",
    syntax: `RESTORE ${RESTORE_ARGUMENTS}`,
    summary: "Creates a key from a value that DUMP returned in sherd, Redis or Valkey. A TTL of 0 means none.",
    since: "2.6.0",
  },
  {
    ...RESTORE,
    name: "restore-asking",
    syntax: `RESTORE-ASKING ${RESTORE_ARGUMENTS}`,
    summary: "Works like RESTORE. A Redis Cluster node sends it instead of RESTORE when it runs MIGRATE.",
    since: "3.0.0",
    shownFlags: ["write", "denyoom", "asking"],
  },
  {
    name: "sherd.mrestore",
    variantOf: "restore",
    syntax: "SHERD.MRESTORE <NX | REPLACE> key value [key value ...]",
    summary:
      `Creates up to ${KEYS_MAX} keys from values in the form of SHERD.MDUMP. Returns for each 1 if it was stored, 0 if ` +
      "it exists, or -1 if its value is invalid or needs RESTORE.",
    since: "",
    complexity: "O(N) for values of N bytes",
    duration: "long",
    opcode: 691,
    level: 4,
    arity: -4,
    flags: ["write", "denyoom"],
    keys: { first: 2, last: -1, step: 2 },
    keyUses: ["OW update"],
    replies: ["array"],
    events: RESTORES_MANY,
    cost: READS_NO_VALUE,
    check: checkRestoreMany,
    run: restoreMany,
  },
  {
    name: "sherd.mdump",
    variantOf: "dump",
    syntax: "SHERD.MDUMP key [key ...]",
    summary:
      `Serializes up to ${KEYS_MAX} small strings, hashes, lists, sets and sorted sets with their expiry times. Returns ` +
      "null for a missing key, and -1 for a value that needs DUMP.",
    since: "",
    complexity: "O(N) for values of N bytes",
    duration: "long",
    opcode: 692,
    level: 4,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: (keys) => (keys.length > KEYS_MAX ? TOO_MANY_KEYS : undefined),
    run: dumpMany,
  },
  {
    name: "migrate",
    syntax:
      'MIGRATE host port <key | ""> destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password] [KEYS key [key ...]]',
    summary:
      "Moves keys to a Redis or Valkey server, or to another sherd cluster. A key is deleted here once the " +
      "target has it.",
    since: "2.6.0",
    complexity: "O(N) for values of N bytes",
    arity: -6,
    flags: ["write"],
    aclCategories: ["@dangerous"],
    keys: { first: 3, last: 3, step: 1 },
    keysIn: migratedKeys,
    keySpecs: [
      { use: "RW access delete", at: 3 },
      { use: "RW access delete", afterWord: "KEYS", from: -2, isList: true },
    ],
    keyUses: ["RW access delete"],
    replies: ["simple"],
    tips: [NONDETERMINISTIC_OUTPUT],
    repliesAsync: true,
  },
]);
