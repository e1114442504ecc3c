/** The replication role that a node shows in HELLO, INFO and ROLE. It has no effect on what the node accepts. */
import { array, bulkText, integer, type Reply } from "../../execution/commands/index.ts";
import type { StatusModel } from "../../node/index.ts";
import { type AdminSources, type Caller, seesSingleServer } from "./sources.ts";

type Sources = Pick<AdminSources, "node" | "serverInfo" | "primary">;
type Port = Pick<Caller, "isOnClusterPort">;
type Offsets = ReturnType<StatusModel["replicationOffsets"]>;
type Field = readonly [name: string, value: string | number];

interface ShownReplica {
  readonly host: string;
  readonly port: number;
  readonly offset: number;
}

/** Redis Sentinel shows an unknown master in this way. */
const UNKNOWN_MASTER = { host: "?", respPort: 0 } as const;

/** Cluster clients write to the leader of each shard, so `reportedRole` does not apply to the cluster port. */
const seesOneMaster = ({ isOnClusterPort }: Port, { primary }: Sources): boolean =>
  primary.isOnlyMaster && !isOnClusterPort;

export const seesReplica = (caller: Port, sources: Sources): boolean =>
  sources.primary.isDemoted || (seesOneMaster(caller, sources) && sources.primary.elected?.id !== sources.node.id);

/**
 * Returns the replicas that the elected master lists. Redisson passes their number to WAIT whenever it takes a lock, so
 * there are no more of them than every shard has reachable followers.
 */
function connectedReplicas({ node, primary }: Sources, { followers }: Offsets): ShownReplica[] {
  const { nodes, shards } = node.map;
  const copies = shards.map(
    ({ replicas }) => replicas.filter((one) => one.leaves === undefined && primary.isReachable(one.node)).length,
  );
  return [...nodes.values()]
    .filter(({ id }) => id !== node.id && primary.isReachable(id))
    .sort((a, b) => Number(followers.has(b.id)) - Number(followers.has(a.id)))
    .slice(0, Math.max(0, Math.min(...copies) - 1))
    .map(({ id, addresses }) => ({ host: addresses.host, port: addresses.respPort, offset: followers.get(id) ?? 0 }));
}

function replicasInRole(caller: Port, sources: Sources, offsets: Offsets): ShownReplica[] {
  if (seesOneMaster(caller, sources)) return connectedReplicas(sources, offsets);
  // A single server has no replicas, and its clients could not follow the redirections of a cluster port.
  if (seesSingleServer(caller, sources.serverInfo)) return [];
  return [...offsets.followers].flatMap(([id, offset]) => {
    const addresses = sources.node.map.nodes.get(id)?.addresses;
    return addresses === undefined ? [] : { host: addresses.host, port: addresses.clusterPort, offset };
  });
}

/** Returns the reply to ROLE. An offset is the sum of the log indexes of the shards that this node leads. */
export function roleReply(caller: Port, sources: Sources): Reply {
  const offsets = sources.node.inspect().replicationOffsets();
  if (seesReplica(caller, sources)) {
    const master = sources.primary.elected?.addresses;
    const { host, respPort } = master ?? UNKNOWN_MASTER;
    const [state, offset] = master === undefined ? ["connect", -1] : ["connected", offsets.applied];
    return array([bulkText("slave"), bulkText(host), integer(respPort), bulkText(state), integer(offset)]);
  }
  const replicas = replicasInRole(caller, sources, offsets).map(({ host, port, offset }) =>
    array([host, port, offset].map((value) => bulkText(String(value)))),
  );
  return array([bulkText("master"), integer(offsets.applied), array(replicas)]);
}

/** Returns the first fields of INFO's replication section. */
export function roleFields(caller: Port, sources: Sources, offsets: Offsets): Field[] {
  if (seesReplica(caller, sources)) {
    const master = sources.primary.elected?.addresses;
    const { host, respPort } = master ?? UNKNOWN_MASTER;
    return [
      ["role", "slave"],
      ["master_host", host],
      ["master_port", respPort],
      ["master_link_status", master === undefined ? "down" : "up"],
      ["master_sync_in_progress", 0],
      ["slave_repl_offset", offsets.applied],
      ["slave_read_only", sources.primary.isDemoted ? 1 : 0],
      ["connected_slaves", 0],
    ];
  }
  const replicas = seesOneMaster(caller, sources) ? connectedReplicas(sources, offsets) : [];
  return [
    ["role", "master"],
    ["connected_slaves", replicas.length],
    ...replicas.map(
      ({ host, port, offset }, at): Field => [`slave${at}`, `ip=${host},port=${port},state=online,offset=${offset}`],
    ),
  ];
}
