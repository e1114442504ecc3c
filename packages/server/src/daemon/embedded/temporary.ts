/** The settings and the cluster of a temporary node. */
import { randomBytes } from "node:crypto";
import { SherdError } from "../../core/base/index.ts";
import {
  ANY_PORT,
  type ClusterFile,
  checkClusterFile,
  PORT_NAMES,
  type PortName,
} from "../../planning/cluster-file.ts";
import { defaultShards, presetFieldOf } from "../../planning/preset.ts";
import { isLoopback } from "../exposure.ts";
import { withFreePorts } from "../ports.ts";
import type { SettingValues } from "../settings/index.ts";
import { TEMPORARY_NODE_NAME } from "../temporary-directory.ts";

/** These settings would lead a node to existing data, to other nodes or to other hosts. */
const REFUSED = ["data", "cluster", "name", "join", "joinToken", "seeds", "listen", "insecure"] as const;

/**
 * Returns the cluster of a temporary node, or throws SHERD_CONFIG_INVALID. It is never written to a file, so no other
 * node can be started with it.
 */
export async function temporaryCluster(settings: SettingValues): Promise<ClusterFile> {
  const refused = REFUSED.filter((name) => settings[name] !== undefined);
  if (refused.length > 0) {
    const detail = `A temporary node runs alone, on a loopback address and in a directory of its own: remove ${refused.join(", ")}, or remove temporary.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }
  const preset = presetFieldOf(settings.preset);
  const { host = "127.0.0.1", shards = defaultShards(preset, 1, 1) } = settings;
  if (!(await isLoopback(host))) {
    const detail = `The host of a temporary node must be a loopback address, such as 127.0.0.1 or ::1, not ${host}.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }
  const ports = Object.fromEntries(PORT_NAMES.map((which) => [which, settings[which] ?? ANY_PORT]));
  const nodes = await withFreePorts([{ name: TEMPORARY_NODE_NAME, host, ...(ports as Record<PortName, number>) }]);
  const cluster = randomBytes(20).toString("hex");
  return checkClusterFile({ cluster, preset, shards, replicas: 1, nodes }, "The cluster");
}
