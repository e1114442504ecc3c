/**
 * standby: keeps a sherd cluster, a Redis or a Valkey current from an archive, and promotes it. The archive is replayed
 * in a scratch store, the mirror. The net changes of each round become commands (`changes/`), which the target runs in
 * one transaction together with the new checkpoint (`target-writer.ts`).
 *
 * Invariants
 * - Unless its checkpoint says otherwise (`whyIncomplete`), the target has the source's state at that position.
 * - Every write of a follower to a key is conditional on the checkpoint, so a process that was replaced changes none.
 * - A round is one transaction, or else the target refuses reads until it has all of the round.
 * - Indexes change after the round's transaction, while the checkpoint is pending. One that the target refuses is named.
 * - Nothing expires at the target before its promotion.
 * - Only `startsOver` deletes keys that did not come from the archive, and only `isForced` if they may be newer.
 *
 * The follower does not connect to the source, and never promotes the target by itself.
 */
export { LastingFailure } from "./changes/index.ts";
export { type FollowEnd, followArchive } from "./follow.ts";
export { openMirror } from "./mirror.ts";
export { CannotContinue } from "./mirror-tail.ts";
export type { ArchiveMirror, FedKey, MirrorPosition, MirrorRound, MirrorState, MirrorTime } from "./mirror-types.ts";
export { promoteStandby } from "./promote.ts";
