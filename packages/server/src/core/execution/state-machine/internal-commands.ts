/**
 * The declarations of internal commands, which nodes send and log. Clients cannot name them. `opcodes.ts` says what
 * each does.
 */

import { ByteWriter, DATABASES } from "../../base/index.ts";
import {
  type CommandSpec,
  defineInternalCommand,
  type FixedLevel,
  type KeyPositions,
  NO_KEYS,
  ONE_KEY,
} from "../commands/index.ts";
import { FIRST_INTERNAL_OPCODE, Opcode, ShardOpcode, type ShardOperation } from "./opcodes.ts";
import { isSessionNumbers } from "./sessions/client-sessions.ts";

/** Declares an internal write. `level` is the lowest format level at which it may be logged. */
function internal(name: string, opcode: number, level: FixedLevel, keys: KeyPositions = NO_KEYS): CommandSpec {
  return defineInternalCommand({ name, opcode, level, arity: -1, flags: ["write"], keys });
}

/** Opens the session in which a node forwards writes. */
export const SESSION_OPEN: CommandSpec = internal("session.open", Opcode.sessionOpen, 1);
export const CLIENT_SESSION_OPEN: CommandSpec = internal("client-session.open", Opcode.sessionOpen, 2);
export const CLIENT_SESSION_CLOSE: CommandSpec = internal("client-session.close", Opcode.sessionClose, 2);
export const REFUSE: CommandSpec = internal("refuse", Opcode.refuse, 1);
export const TAKE_REPLY: CommandSpec = internal("reply.take", Opcode.takeReply, 3);
export const RELEASE_REPLY: CommandSpec = internal("reply.release", Opcode.releaseReply, 3);
export const ANNOUNCE: CommandSpec = internal("announce", Opcode.announce, 1);
export const USERS: CommandSpec = internal("users", Opcode.users, 1);
export const MEMBERS: CommandSpec = internal("members", Opcode.members, 2);
export const MAP_VERSION: CommandSpec = defineInternalCommand({
  name: "map.version",
  opcode: Opcode.mapVersion,
  level: 1,
  arity: -1,
  flags: ["readonly"],
  keys: NO_KEYS,
});
export const TIME: CommandSpec = internal("time.entry", Opcode.time, 1);
export const LOWER_TIME: CommandSpec = internal("time.lower", Opcode.lowerTime, 4);
export const EXPIRE_KEY: CommandSpec = internal("key.expire", Opcode.expireKey, 1, ONE_KEY);
export const EXPIRE_FIELDS: CommandSpec = internal("fields.expire", Opcode.expireFields, 2, ONE_KEY);
export const EVICT_KEY: CommandSpec = internal("key.evict", Opcode.evictKey, 4, ONE_KEY);
export const RAISE_LEVEL: CommandSpec = internal("level.raise", Opcode.level, 1);
export const COLLECT_PAGES: CommandSpec = internal("pages.collect", Opcode.collectPages, 1);
export const SWAP: CommandSpec = internal("swap", Opcode.swap, 2);
export const CLEAR_KEYS: CommandSpec = internal("flush", Opcode.clearKeys, 1);
export const DROP_STAGED: CommandSpec = internal("staged.drop", Opcode.dropStaged, 3);
export const LOCK: CommandSpec = internal("batch.lock", Opcode.lock, 3);
export const PREPARE: CommandSpec = internal("batch.prepare", Opcode.prepare, 3);
export const PREPARE_DENY_OOM: CommandSpec = { ...PREPARE, opcode: Opcode.prepareDenyOom, flags: ["write", "denyoom"] };
export const DECIDE: CommandSpec = internal("batch.decide", Opcode.decide, 3);
export const FINISH: CommandSpec = internal("batch.finish", Opcode.finish, 3);
export const IMPORT_ROWS: CommandSpec = internal("slots.import", Opcode.importRows, 3);
export const IMPORT_ROWS_DENY_OOM: CommandSpec = {
  ...IMPORT_ROWS,
  opcode: Opcode.importRowsDenyOom,
  flags: ["write", "denyoom"],
};
export const SEAL: CommandSpec = internal("slots.seal", Opcode.seal, 3);
export const SET_LEASES: CommandSpec = internal("leases.set", Opcode.leases, 3);
export const CLUSTER_SNAPSHOT_STEP: CommandSpec = internal("snapshot.step", Opcode.snapshot, 3);
export const COMPARE_RANGE: CommandSpec = internal("compare.range", Opcode.compareRange, 4);
export const COMPARE_PROGRESS: CommandSpec = internal("compare.progress", Opcode.compareProgress, 4);
export const DESCRIBE_SHARD: CommandSpec = internal("recovery.describe", Opcode.describe, 3);
export const REASSIGN_SLOTS: CommandSpec = internal("recovery.reassign", Opcode.reassign, 3);
export const END_RECOVERY: CommandSpec = internal("recovery.end", Opcode.endRecovery, 3);
export const RECORD_PUBLISH: CommandSpec = internal("publish.record", Opcode.recordPublish, 8);
export const FETCH: CommandSpec = { ...LOCK, name: "batch.fetch", opcode: Opcode.fetch, flags: ["readonly"] };
export const VALIDATE: CommandSpec = { ...internal("batch.validate", Opcode.validate, 6), flags: ["readonly"] };

/** The argument of EXPIRE_FIELDS that follows the key. */
export function encodeFieldsMax(fields: number): Uint8Array {
  const out = new ByteWriter(4);
  out.u32(fields);
  return out.copy();
}

/** What other parts of a node need to know about a log operation. */
interface OperationTraits {
  /** The first argument is a key whose row is prefetched. The operation's slot names the physical database. */
  readonly hasKey: boolean;
  /**
   * Validates the arguments that another node has forwarded, and returns the command to propose. It returns undefined
   * to reject them. An entry that cannot be applied would stop every replica, so an operation that only the leader
   * proposes rejects everything.
   */
  forwarded(args: readonly Uint8Array[]): CommandSpec | undefined;
}

const LEADER_ONLY: OperationTraits = { hasKey: false, forwarded: () => undefined };
const forwardable = (forwarded: OperationTraits["forwarded"]): OperationTraits => ({ hasKey: false, forwarded });

/** The handler decodes the arguments, and replies with an error if they are malformed. */
const withArguments = (count: number, spec: CommandSpec): OperationTraits =>
  forwardable((args) => (args.length === count ? spec : undefined));

const isPairOfDatabases = ([pair, ...rest]: readonly Uint8Array[]): boolean =>
  pair?.length === 2 && rest.length === 0 && pair.every((database) => database < DATABASES);

const TRAITS: Readonly<Record<ShardOperation, OperationTraits>> = {
  sessionOpen: forwardable((args) => {
    if (args.length === 0) return SESSION_OPEN;
    return isSessionNumbers(args, 1) ? CLIENT_SESSION_OPEN : undefined;
  }),
  sessionClose: forwardable((args) => (isSessionNumbers(args, 2) ? CLIENT_SESSION_CLOSE : undefined)),
  takeReply: forwardable((args) => (isSessionNumbers(args, 2) ? TAKE_REPLY : undefined)),
  releaseReply: forwardable((args) => (isSessionNumbers(args, 2) ? RELEASE_REPLY : undefined)),
  clearKeys: forwardable((args) => (args.length === 0 ? CLEAR_KEYS : undefined)),
  swap: forwardable((args) => (isPairOfDatabases(args) ? SWAP : undefined)),
  expireKey: { ...LEADER_ONLY, hasKey: true },
  evictKey: { ...LEADER_ONLY, hasKey: true },
  expireFields: { ...LEADER_ONLY, hasKey: true },
  lock: withArguments(1, LOCK),
  prepare: withArguments(1, PREPARE),
  prepareDenyOom: withArguments(1, PREPARE_DENY_OOM),
  finish: withArguments(1, FINISH),
  importRows: withArguments(2, IMPORT_ROWS),
  importRowsDenyOom: withArguments(2, IMPORT_ROWS_DENY_OOM),
  snapshot: withArguments(1, CLUSTER_SNAPSHOT_STEP),
  describe: withArguments(1, DESCRIBE_SHARD),
  reassign: withArguments(1, REASSIGN_SLOTS),
  recordPublish: withArguments(1, RECORD_PUBLISH),
  endRecovery: LEADER_ONLY,
  seal: LEADER_ONLY,
  compareRange: LEADER_ONLY,
  compareProgress: LEADER_ONLY,
  leases: LEADER_ONLY,
  decide: LEADER_ONLY,
  time: LEADER_ONLY,
  lowerTime: LEADER_ONLY,
  refuse: LEADER_ONLY,
  level: LEADER_ONLY,
  collectPages: LEADER_ONLY,
  stagePart: LEADER_ONLY,
  runStaged: LEADER_ONLY,
  dropStaged: LEADER_ONLY,
};

/**
 * Turns a table that is keyed by operation name into a lookup by opcode, which returns undefined for other commands.
 */
export function byOpcode<T>(table: Readonly<Record<ShardOperation, T>>): (opcode: number) => T | undefined {
  const names = Object.keys(ShardOpcode) as ShardOperation[];
  const rows = new Map<number, T>(names.map((name) => [ShardOpcode[name], table[name]]));
  return (opcode) => (opcode < FIRST_INTERNAL_OPCODE ? undefined : rows.get(opcode));
}

export const operationTraits: (opcode: number) => OperationTraits | undefined = byOpcode(TRAITS);
