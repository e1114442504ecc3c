/**
 * The binding to the Raft core, which is TiKV's raft-rs compiled to WebAssembly (packages/raft-core).
 *
 * One `RaftCore` holds all groups of a node. Its methods only append commands to a buffer. (These are calls into the
 * Raft core, not Redis commands.) `exec` runs them and reports the resulting events, with at most one Ready per group.
 * The data of large entries stays outside WebAssembly memory, in the `PayloadStore`, so that it is not copied.
 *
 * Invariants
 * - The Raft core is a deterministic function of its commands and of `random`, so the simulator runs it unchanged.
 * - Messages from peers are validated before raft-rs sees them. A malformed message is dropped and counted, and never
 *   causes a trap.
 * - A trap is thrown as an `InvariantViolation`. The Raft core is unusable afterwards, and the process must exit.
 * - A proposal or read is either accepted by a leader or rejected, never forwarded. If an accepted one is lost, that is
 *   reported.
 * - No message of a term is sent before the term and vote are durable, and a follower acknowledges entries only after
 *   they are durable.
 *
 * This folder does not keep time, send messages, write to disk, apply entries, or load the .wasm file.
 */
export {
  hasEntries,
  isAppend,
  isFromLeader,
  isPreVoteRequest,
  isVoteRequest,
  previousIndexOf,
  previousTermOf,
  termOf,
} from "./append-header.ts";
export { decodeConfChange, encodeConfChange, leaveJoint, type MemberChange } from "./conf-change.ts";
export { createRaftCore, RAFT_CORE_OPTIONS } from "./create.ts";
export { encodeEmptyHeartbeat } from "./heartbeats.ts";
export * from "./types.ts";
