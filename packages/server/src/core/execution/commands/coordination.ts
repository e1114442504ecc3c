import { type ErrorReply, errorReply } from "./errors.ts";
import type { Reply } from "./types.ts";

/**
 * A shard's escalation of a command that has had no effect and that only the coordinator can run now: it has met a locked
 * key, or it needs another shard. The client's node sends the command to the coordinator. Clients never see this reply.
 * The kind has a space, so that no script can return it as its own error.
 */
export const NEEDS_COORDINATOR: ErrorReply = errorReply("NEEDS COORDINATOR", "the command has had no effect");

export const needsCoordinator = (reply: Reply): boolean =>
  reply.type === "error" && reply.kind === NEEDS_COORDINATOR.kind;
