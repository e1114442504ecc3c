/**
 * The node's write-ahead log (WAL), which all Raft groups on the node share. docs/formats/log.md describes its bytes.
 *
 * The WAL uses group commit: everything that is appended while a write is in flight becomes the next frame, with one
 * checksum and one synchronous write. Frames fill segment files, which are zero-filled in advance and then recycled.
 *
 * Invariants
 * - `done` means durable, and callbacks run in the order of the calls.
 * - Only one write is in flight, and a write is one frame, so only the final frame can be torn. Recovery truncates that
 *   frame and treats every other inconsistency as corruption.
 * - Each record has its group's hard state and the position before its entries, so replay can start at any record. Old
 *   segments can therefore be released as they are. Only a group without newer records is rewritten first.
 * - Each frame names the first segment that is still needed. A file is recycled only after such a frame is durable.
 * - A WAL with almost no writes shrinks to two segments, unless a follower still needs older entries.
 * - No entry above the `durable` index passed to `release` is ever dropped.
 *
 * The WAL does not interpret entries, know Raft roles, commit anything, cache written entries, or retry a failed write.
 */
export { openLog } from "./log.ts";
export { type ReadOnlyLog, readLog } from "./read-only.ts";
export * from "./types.ts";
