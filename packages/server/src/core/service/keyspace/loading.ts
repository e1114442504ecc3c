/* Hides the data of a standby while its follower loads it (see `LoadGuard`). */

import {
  type CommandSpec,
  type ErrorReply,
  errorReply,
  isWrite,
  noEffectError,
  READ_ONLY,
  type Reply,
} from "../../execution/commands/index.ts";
import type { KeyspaceClient } from "./shards.ts";

/** The first sentence is that of Redis, which some clients match. */
export const STANDBY_LOADING: ErrorReply = noEffectError(
  "LOADING",
  "Redis is loading the dataset in memory. This standby is incomplete until `sherd restore --follow` has finished its load.",
);
/** A node refuses writes with this text. That of `READ_ONLY` is frozen, and does not warn of a second writable site. */
export const CLUSTER_READ_ONLY: ErrorReply = errorReply(
  "READONLY",
  "You can't write against a read only replica. This cluster is read-only. Only if no other site accepts writes, promote it with `sherd restore --promote`, or send CONFIG SET read-only no.",
);
const WRITE_HIDDEN = errorReply("INDETERMINATE", "The cluster has become a standby while the command was running");

/** These commands show data, although their flags do not say so. */
const OTHER_READS: ReadonlySet<string> = new Set([
  "cluster|countkeysinslot",
  "cluster|getkeysinslot",
  "function|dump",
  "function|list",
  "sherd.scripts",
  "sherd.snapshot|open",
  "sync",
]);

/** Whether a load hides this command or subcommand from the client. A log operation, which opens or closes a session, works. */
export function isHiddenByLoad(
  { isStandbyWriter }: Pick<KeyspaceClient, "isStandbyWriter">,
  spec: CommandSpec,
): boolean {
  if (isStandbyWriter === true || spec.flags.includes("loading")) return false;
  return spec.run !== undefined || spec.flags.includes("readonly") || OTHER_READS.has(spec.name);
}

/** Returns the client's reply to a command that has overlapped a load. LOADING would deny the effect of a write. */
export function replyAfterLoad(
  client: Pick<KeyspaceClient, "isStandbyWriter">,
  spec: CommandSpec,
  reply: Reply,
): Reply {
  const isRefusal = reply === READ_ONLY || reply === CLUSTER_READ_ONLY || reply === STANDBY_LOADING;
  if (isRefusal || !isHiddenByLoad(client, spec)) return reply;
  return isWrite(spec) ? WRITE_HIDDEN : STANDBY_LOADING;
}
