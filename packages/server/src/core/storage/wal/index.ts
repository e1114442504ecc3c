/**
 * The node's write-ahead log (WAL). It stores the Raft logs of all groups on the node, so that one disk write serves
 * them all. `types.ts` has the interface, and docs/formats/log.md describes the bytes.
 *
 * From the smallest to the largest, the WAL consists of:
 * - *Records*. A record has new entries of one group, and the group's Raft hard state (term, vote and commit index).
 * - *Frames*. A frame has the records that were appended while the previous write was in flight (group commit), as many
 *   as fit. It has one checksum, and goes to disk in one synchronous write.
 * - *Segments*. A segment is a file that is filled with frames. Files are zero-filled in advance, and are recycled.
 *
 * Invariants
 * - `done` means durable, and callbacks run in the order of the calls.
 * - Only one write is in flight, and a write is one frame, so only the final frame can be torn. Recovery truncates that
 *   frame and treats every other inconsistency as corruption.
 * - The *durable position*, which has a file of its own, never names a frame whose write has not completed. A WAL that
 *   ends before it is corrupt. No `done` waits for the position.
 * - Replay can start at any record, because each has its group's hard state, and the index and term of the preceding
 *   entry. An old segment can therefore be released without a checkpoint. If a group's latest record is in that
 *   segment, the WAL first appends a new record for the group.
 * - Each frame names the first *live* segment, which is the oldest one that is still needed. The file of an older
 *   segment is recycled only after such a frame is durable.
 * - A WAL with almost no writes shrinks to two segments, unless a follower still needs older entries.
 * - An entry is never dropped before the store has its effects in an SSTable (see `Log.release`).
 *
 * The WAL does not interpret entries, know Raft roles, commit anything, cache written entries, or retry a failed write.
 */
export { indexedEntriesMaxFor, LOG_SEGMENT_BYTES } from "./limits.ts";
export { openLog } from "./log.ts";
export { encodePosition } from "./position.ts";
export { type ReadOnlyLog, readLog } from "./read-only.ts";
export { segmentPath } from "./segments.ts";
export * from "./types.ts";
