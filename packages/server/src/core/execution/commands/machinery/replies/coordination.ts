import { type Level, rulesAt } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { type ErrorReply, errorReply } from "./errors.ts";

/**
 * A shard's reply to a command that only the coordinator can run, because a key is locked or is in another shard. The
 * command has had no effect. The client's node sends it to the coordinator, so clients never see this reply. The
 * error's prefix contains a space, so that no script can return it as its own error.
 */
export const NEEDS_COORDINATOR: ErrorReply = errorReply("NEEDS COORDINATOR", "the command has had no effect");

export const needsCoordinator = (reply: Reply): boolean =>
  reply.type === "error" && reply.kind === NEEDS_COORDINATOR.kind;

/**
 * Replaces NEEDS_COORDINATOR if another request is the cause: it holds a lock, or it comes earlier in the pipeline and
 * was escalated. Sessions store this reply, so its text never changes.
 */
export const CONFLICT: ErrorReply = errorReply(NEEDS_COORDINATOR.kind, "the command conflicts with another request");

export const conflictAt = (level: Level): ErrorReply =>
  rulesAt(level).reportsConflicts ? CONFLICT : NEEDS_COORDINATOR;

export const isConflict = (reply: Reply): boolean =>
  reply.type === "error" && reply.kind === CONFLICT.kind && reply.text === CONFLICT.text;

/**
 * Replaces NEEDS_COORDINATOR if a read does not fit the limits of a logged read, and must be repeated as an ordinary
 * one. Sessions store this reply, so its text never changes.
 */
export const READ_OVER_LIMITS: ErrorReply = errorReply(
  NEEDS_COORDINATOR.kind,
  "the read exceeds the limits of the log",
);

export const isReadOverLimits = (reply: Reply): boolean =>
  reply.type === "error" && reply.kind === READ_OVER_LIMITS.kind && reply.text === READ_OVER_LIMITS.text;
