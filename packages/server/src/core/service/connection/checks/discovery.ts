/** Decides what a client of Sentinel may do before it has logged in. */
import { denialOf, parseUser, type User } from "../../../execution/acl/index.ts";
import type { CommandSpec } from "../../../execution/commands/index.ts";
import type { Client, SharedState } from "../state/index.ts";

/**
 * The rules that clients need on their connections to sentinels, as docs/guide/connecting.md gives them. A subscription
 * fails if one of its names is denied, so they include events that sherd never publishes, and the patterns of
 * node-redis. They have no wildcard, which would match the channels of applications.
 */
export const DISCOVERY_RULES: string = [
  "+sentinel +ping +client|setinfo +client|setname +subscribe +psubscribe +unsubscribe +punsubscribe",
  "&+switch-master &+reset-master &+elected-leader &+sentinel &+slave &+sdown &-sdown &-odown &+role-change",
  "&+convert-to-slave &+slave-reconf-done &+replica-reconf-done &fix-slave-config &failover-end",
  "&failover-end-for-timeout &switch-master &[-+]sdown &[-+]odown",
].join(" ");

const DISCOVERER: User = parseUser({ name: "", rules: `on resetchannels -@all ${DISCOVERY_RULES}` });

const isLookup = ({ name }: CommandSpec): boolean => name.startsWith("sentinel|") || name === "client|setinfo";

/** The console's visitors are no clients of Sentinel, and may have to log in although other clients do not. */
export const isDiscoveryOpen = (client: Client, { serverInfo }: SharedState): boolean =>
  serverInfo.openSentinel === true && !client.needsPassword;

/**
 * Whether a client that has no user may run this command or subcommand. A node that starts while it is cut off cannot
 * load the users, but must send its clients to another node. The last known default user then decides about lookups.
 */
export function mayDiscover(
  client: Client,
  shared: SharedState,
  spec: CommandSpec | undefined,
  args: readonly Uint8Array[],
): boolean {
  // An unknown command gets its own error later. redis-py probes with one, and would give up after NOAUTH.
  if (spec === undefined) return isDiscoveryOpen(client, shared);
  const allows = (user: User | undefined): boolean => user !== undefined && denialOf(user, spec, args) === undefined;
  if (isDiscoveryOpen(client, shared)) return allows(DISCOVERER);
  return isLookup(spec) && !client.needsPassword && allows(shared.access.lastKnownAnonymousUser);
}
