/**
 * machine: the state machine of a shard. Entries in, rows and replies out.
 *
 * Invariants
 * - It sees its rows and the entry, nothing else: no clock, no randomness, no configuration. The same entries give the
 *   same rows and the same replies on every replica.
 * - A command is one atomic step: its rows, its session, its counts and the applied position change between two events of the
 *   node, so a flush holds all of it or nothing. At level 1 an entry is, whose nodes know no place within one.
 * - An entry is understood by one level, that of the state before it.
 * - What a command may take is counted where it touches rows, alike whether they were in memory or not.
 * - A retried command (same session, same sequence) has its effect once.
 * - A command that fails is a reply like any other. An entry that cannot be decoded stops the replica; it is never skipped.
 *
 * It does not: wait for rows (it says which a command misses, and is called again), know Raft's roles, or speak to clients.
 */
export {
  type AppliedPosition,
  AppliedState,
  decodeConfState,
  encodeConfState,
  initialSystemRows,
  waitingSystemRows,
} from "./applied.ts";
export {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  decodeSessionNumber,
  encodeSessionNumber,
  FAR_AHEAD,
  isSessionNumbers,
} from "./client-sessions.ts";
export {
  type CommandOrigin,
  type CommandView,
  decodeCommandArgs,
  decodeDatabase,
  decodeSequence,
  EntryDecoder,
  EntryEncoder,
  encodeCommandArgs,
  encodeDatabase,
  encodeSequence,
  NO_SESSION,
  originAt,
  slotField,
} from "./entry.ts";
export { InternalRequest, type JobServices, type LeaderJob } from "./feature.ts";
export {
  ANNOUNCE,
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  FLUSH,
  MAP_VERSION,
  MEMBERS,
  operationTraits,
  RAISE_LEVEL,
  REFUSE,
  SESSION_OPEN,
  SWAP,
  TIME,
  USERS,
} from "./internal-commands.ts";
export {
  decodeKeyPageReply,
  decodeKeyPageRequest,
  decodeKeyTold,
  decodeKeyWait,
  encodeKeyPageReply,
  encodeKeyPageRequest,
  encodeKeyTold,
  encodeKeyWait,
  KEY_PAGE,
  KEY_WAIT,
  type KeyPageReply,
  type KeyPageRequest,
  type KeyTold,
  type KeyWanted,
  keyReadFits,
  keyReadOf,
  PLACES_END,
  RANDOM_KEY,
  SHARD_KEYS,
  SLOT_KEYS,
} from "./key-reads.ts";
export type { KeyWatch } from "./key-watch.ts";
export { KeylessMachine } from "./keyless-machine.ts";
export { KeyspaceCounts } from "./keyspace-counts.ts";
export { decodeLevel, encodeLevel, LevelState } from "./level-state.ts";
export { Opcode } from "./opcodes.ts";
export { Parts, ReadParts } from "./parts.ts";
export { decodeReply, encodeReply } from "./reply.ts";
export { COMMAND_LIMITS, type CommandLimits } from "./row-context.ts";
export {
  SESSION_ERROR,
  SESSION_LIMITS,
  type SessionErrorKind,
  type SessionLimits,
  Sessions,
} from "./sessions.ts";
export { ShardMachine } from "./shard-machine.ts";
export { type DatabaseKeys, type ReplySink, type ShardLimits, type StateMachine } from "./types.ts";
export { keptBehind, putVoterRows, VoterMachine } from "./voter-machine.ts";
