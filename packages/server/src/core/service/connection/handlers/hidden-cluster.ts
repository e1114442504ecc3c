import { type CommandSpec, err, type NodeHandler } from "../../../execution/commands/index.ts";
import type { Client } from "../state/index.ts";

/** Clients compare the whole text with that of Redis, so it cannot carry advice. */
const CLUSTER_DISABLED = err("This instance has cluster support disabled");

/** Operators use these to find a hot slot and its keys. SLOT-STATS covers the whole cluster only on the RESP port. */
const FOR_OPERATORS: ReadonlySet<string> = new Set([
  "cluster|slot-stats",
  "cluster|countkeysinslot",
  "cluster|getkeysinslot",
]);

/**
 * Whether a program may send the command to find out if the server is a cluster. That leaves the operators' commands:
 * sherd's own, which have no Redis version, and FOR_OPERATORS.
 */
const revealsCluster = ({ name, family, since }: CommandSpec): boolean =>
  name === "clusterscan" || (family === "cluster" && since !== "" && !FOR_OPERATORS.has(name));

/** For `respPortMode: single`: makes the RESP port refuse the commands of Redis Cluster, as a single Redis does. */
export function hidingCluster(spec: CommandSpec, handler: NodeHandler<Client>): NodeHandler<Client> {
  if (!revealsCluster(spec)) return handler;
  return (args, client) => (client.isOnClusterPort || client.knowsSherd ? handler(args, client) : CLUSTER_DISABLED);
}
