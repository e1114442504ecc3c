import { type CommandSpec, type ErrorReply, findSubcommand } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { CLUSTER_READ_ONLY, isHiddenByLoad, STANDBY_LOADING } from "./loading.ts";
import type { KeyspaceClient } from "./shards.ts";

/** Whether the setting `read-only` is on and applies to the client. */
export const isReadOnlyFor = (client: KeyspaceClient, { map }: Pick<NodeApi, "map">): boolean =>
  map.settings?.readOnly === true && client.isStandbyWriter !== true;

/**
 * Returns READONLY if the setting `read-only` forbids the command. As on a Redis replica, a script may be loaded and
 * run, and fails when it tries to write. The caller must therefore pass `isReadOnlyFor` to `withAclRules`.
 *
 * A command in a session is always refused. It may be the retry of a script that has written, and running it again as a
 * read would give it a second, different reply.
 *
 * While a standby is being loaded, the other commands on data get LOADING.
 */
export function checkReadOnly(
  client: KeyspaceClient,
  node: Pick<NodeApi, "map" | "loadGuard">,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  isInSession = false,
): ErrorReply | undefined {
  const isReadOnly = isReadOnlyFor(client, node);
  const { isLoading } = node.loadGuard;
  if (!isReadOnly && !isLoading) return undefined;
  const [first] = args;
  const named = (first && findSubcommand(spec, first)) ?? spec;
  const writes = spec.hasUndeclaredKeys !== true && (named.flags.includes("write") || named.name === "script|flush");
  if (isReadOnly && (isInSession || writes)) return CLUSTER_READ_ONLY;
  return isLoading && isHiddenByLoad(client, named) ? STANDBY_LOADING : undefined;
}
