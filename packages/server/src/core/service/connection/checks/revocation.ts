import { PendingLocalCommand } from "../requests/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { checkPermission } from "./permission.ts";

/**
 * Ends a blocking command that the client may no longer run. It could otherwise wait forever, keep the connection of
 * a deleted user open, and then pop an element. A queued read is checked when its turn comes.
 */
export function unblockIfDenied(client: Client, shared: SharedState): void {
  const { blockedBy, replies } = client;
  if (!(replies.first instanceof PendingLocalCommand)) return;
  const { spec, args } = replies.first.command;
  const { asyncReply } = replies.first;
  asyncReply.recheck = () => checkPermission(client, shared, spec, args);
  if (blockedBy === undefined) return;
  const denied = asyncReply.recheck();
  if (denied !== undefined) blockedBy.unblock?.(denied);
}
