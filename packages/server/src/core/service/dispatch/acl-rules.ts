import { rulesForScripts, type User } from "../../execution/acl/index.ts";
import { type CommandSpec, restrictedScript, wholeKeyspace } from "../../execution/commands/index.ts";
import { type NodeApi } from "../../node/index.ts";
import { clusterSettingsOf } from "../../replication/cluster/index.ts";

const UNRESTRICTED = "on ~* &* +@all";

/** A command in the form in which a shard executes it. */
export interface ShardCommand {
  readonly spec: CommandSpec;
  /** The arguments, without the command name. */
  readonly args: readonly Uint8Array[];
}

/**
 * Wraps a restricted user's script together with the user's ACL rules, because every replica must check the script's
 * calls against the same rules. With `isReadOnly`, any script is wrapped, and becomes a read. Returns undefined if the
 * command can be sent as it is.
 *
 * The setting `paged-scans` travels in the same way, in a script and in a transaction's SCAN, because the replicas learn
 * of a change at different times.
 */
export function withAclRules(
  user: User | undefined,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  isReadOnly: boolean,
  { map }: Pick<NodeApi, "map">,
): ShardCommand | undefined {
  if (spec.hasUndeclaredKeys !== true && spec !== wholeKeyspace.scan) return undefined;
  const { pagedScans } = clusterSettingsOf(map);
  if (spec === wholeKeyspace.scan) return pagedScans ? { spec: wholeKeyspace.pagedScan, args } : undefined;
  if (user?.unrestricted === false) return restrictedScript(spec, args, rulesForScripts(user), isReadOnly, pagedScans);
  if (pagedScans) return restrictedScript(spec, args, "", isReadOnly, true);
  return isReadOnly ? restrictedScript(spec, args, UNRESTRICTED, true) : undefined;
}
