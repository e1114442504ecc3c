/** archive: the decisions of a continuous backup and of a restore from it (docs/inside/archive.md). */

export { CHECKPOINT_PREFIX, STANDBY_CHECKPOINT_KEY } from "./checkpoint-keys.ts";
export { Cut } from "./cut.ts";
export { type Doubt, doubtsAbout, hasOutlivedSource, isCurable, isSuspect, originOf } from "./doubts.ts";
export { MarkerFinder } from "./markers.ts";
export {
  endLsnOf,
  Mirror,
  type MirroredSegment,
  type MirrorGoal,
  type MirrorPoint,
  type RoundLimits,
} from "./mirror.ts";
export { type DatabaseReset, type KeyWrites, MirrorChanges, type WriteTimes } from "./mirror-changes.ts";
export { RoundFeed } from "./mirror-feed.ts";
export { RoundChanges } from "./mirror-round.ts";
export { MirrorView } from "./mirror-view.ts";
export { hasCommands } from "./operation-reader.ts";
export { Rehearsal, type RehearsalResult } from "./rehearsal.ts";
export { Replay, type ReplayObserver } from "./replay.ts";
export { ReplayedGroup } from "./replayed-group.ts";
export {
  type ClusterIdentity,
  extendedTo,
  identityOf,
  isSameCluster,
  type LogPosition,
  Rounds,
  type RoundsState,
} from "./rounds.ts";
export {
  type BaseGroup,
  type BaseManifest,
  type RowsOrigin,
  readRuns,
  type SegmentHeader,
  writeRun,
} from "./segment.ts";
export type { StoreTask } from "./store-task.ts";
export type { LogRead, LogRun, Marker, RestorePoint } from "./types.ts";
export { encodedBytesOf, LOG_DROPPED, LOG_READ_CODEC, NO_REPLICA_HERE, TIME_WITHDRAWN } from "./wire.ts";
