import { errorReply } from "../../execution/commands/index.ts";
import { onDemotion } from "../../node/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/** Redis ends a blocking command with this error when it becomes a replica. */
const UNBLOCKED = errorReply(
  "UNBLOCKED",
  "force unblock from blocking operation, instance state changed (master -> replica?)",
);

/** These connections belong to the tools that carry out the switch, which must not be interrupted. */
const stays = (client: Client, demotedAt: number): boolean =>
  demotedAt <= client.sparedUpTo || client.isStandbyWriter || client.readsArchive;

/**
 * Closes the connections on both ports once for each SHERD.STANDBY DEMOTE, because a client asks Sentinel or DNS for
 * its server only when it connects. Commands in flight still get their replies.
 */
export function closeClientsAtDemotion(shared: SharedState): void {
  onDemotion(shared.node, (demotedAt) => {
    for (const client of shared.all) if (!stays(client, demotedAt)) client.dismiss(UNBLOCKED);
  });
}
