/**
 * replay: brings a target to the state of a Redis from a snapshot and the commands that were logged after it. The
 * import of an append-only file and `sherd copy --follow` both work this way.
 *
 * Invariants
 * - Each command takes effect exactly once, however often the process or the target is interrupted, because the target
 *   stores the position in the same transaction as the data (`fenced-key.ts`).
 * - The target evaluates the conditions of a file's commands, and an unknown option is refused (`rewrite.ts`).
 * - No key expires at the target before the end (`target-expiry.ts`).
 * - A command that the target cannot run stops the work or is counted. The exception is a command that fails inside a
 *   transaction whose reply is lost. The replayer then warns that it cannot tell, unless it was killed itself.
 *
 * It does not connect to the source, or parse options.
 */
export { type Checkpoint, CheckpointKey, isSuspendedCheckpoint, type SourcePart } from "./checkpoint.ts";
export { type Committed, FencedKey, type TargetCommand } from "./fenced-key.ts";
export { type ExpiryMode, releasedTime, TtlHolder } from "./held-ttls.ts";
export { readSnapshot, replayFile, survey } from "./import-redis.ts";
export { COPY_AGAIN, FORCE_START_OVER, RELOAD_STANDBY } from "./last-resorts.ts";
export { clearIfNeeded, describeUnsupported, loadSnapshot, mustBeEmpty, mustBeSupported } from "./load.ts";
export { Replayer, type ReplayOptions } from "./replayer.ts";
export { keyword } from "./rewrite.ts";
export { databaseIn, isCheckpointKey, type Scope } from "./scope.ts";
export { mustOwn, SlotsMove } from "./slot-moves.ts";
export { describeLostSuspension, resumeExpiry, suspendExpiry } from "./target-expiry.ts";
