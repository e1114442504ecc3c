/**
 * follow: the work of `sherd copy --follow`, `--finish` and `--verify`, which migrate from a Redis that stays in use.
 *
 * A `Follower` attaches to one master as a replica (`master-link.ts`). It buffers the master's RDB snapshot and
 * replication stream in files, the spool (`stream-spool.ts`), and applies them from there to the target (`../replay`).
 * A key in the target, the checkpoint, records how much has been applied.
 *
 * Invariants
 * - The source is only read. It never waits for the target.
 * - The target's checkpoint alone decides what is applied next. The spool can be lost at any time.
 * - Any server of the replication history may be followed, but only a master can confirm that the copy is complete.
 * - No key of the target is deleted before the snapshot that replaces it has arrived and has been checked.
 * - A complete copy is replaced without `--start-over` only by a later snapshot of the same replication history.
 *
 * It does not follow a cluster while its slots move (`../replay/slot-moves.ts`), or parse options.
 */
export { type FollowOptions, finish, follow } from "./follow.ts";
export type { MasterStatus } from "./status.ts";
export { type Verified, verify } from "./verify.ts";
