/** How the commands that work through host agents reach the cluster itself. */
import { SherdError } from "../../core/base/index.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import { namesCluster } from "../admin/address.ts";
import { type AdminClient, adminClient } from "../admin/client.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { type FoundNode, labelOf } from "./nodes.ts";

/**
 * Connects to the cluster that the user has named, or else to `node`. Throws SHERD_CONFIG_INVALID if that cluster
 * does not have the node, so that only the agents determine which cluster is changed.
 */
export async function clusterOf(
  node: FoundNode,
  options: ConnectionOptions,
): Promise<{ readonly client: AdminClient; readonly status: ClusterStatus }> {
  const { host, httpPort } = node.report.addresses;
  const isNamed = namesCluster(options);
  const client = adminClient(isNamed ? options : { ...options, host, httpPort }, "reads");
  const status = await client.status();
  const { id } = node.report;
  const isMember = status.nodes.some(({ id: member, name, addresses }) =>
    id === undefined
      ? name === node.report.name && addresses.host === host && addresses.httpPort === httpPort
      : id === member,
  );
  if (isMember || (!isNamed && id === undefined)) return { client, status };
  if (!isNamed) {
    const detail = `${labelOf(node)} announces ${client.name}, but the cluster that replies there does not have it.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail, { advice: "Name the node's own cluster with --url." });
  }
  throw new SherdError("SHERD_CONFIG_INVALID", `${labelOf(node)} on ${host} is not in the cluster at ${client.name}.`, {
    advice: "Name the node's own cluster, or run the command without --url and SHERD_URL.",
  });
}
