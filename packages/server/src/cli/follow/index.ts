/**
 * follow: the work of `sherd copy --follow`, `--finish` and `--verify`, which migrate from a Redis that stays in use.
 *
 * A `Follower` attaches to one master as a replica (`master-link.ts`), writes its snapshot and its stream to disk
 * (`stream-spool.ts`), and applies them from there with `replay`.
 *
 * Invariants
 * - The source is only read. It never waits for the target.
 * - The target's checkpoint alone decides what is applied next. The spool can be lost at any time.
 * - A complete copy is replaced without `--start-over` only by a later snapshot of the same replication history.
 *
 * It does not follow a cluster while its slots move, or parse options.
 */
export { type FollowOptions, finish, follow } from "./follow.ts";
export { verify } from "./verify.ts";
