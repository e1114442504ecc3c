import { latin1, META_GROUP } from "../../base/index.ts";
import {
  array,
  bulkText,
  err,
  errorReply,
  mapOf,
  NIL_ARRAY,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { NodeInfo } from "../../replication/cluster/index.ts";
import { UNKNOWN_MASTER } from "./roles.ts";
import { PRIMARY_NAME, type SentinelPrimary } from "./sentinel-primary.ts";
import type { AdminSources } from "./sources.ts";

const NO_SUCH_PRIMARY = err(`No such master with that name. The name of a sherd cluster is ${PRIMARY_NAME}.`);
const DEMOTED = err("No such master with that name. This cluster is demoted, so ask the sentinels of the other site.");
const NO_QUORUM = errorReply("NOQUORUM", "This node knows no elected primary. It may be cut off from the other nodes.");

const isPrimaryName = (name: Uint8Array): boolean =>
  name.length === PRIMARY_NAME.length && latin1(name) === PRIMARY_NAME;

/** Sentinel gives all values as strings. */
function describe({ id, addresses }: NodeInfo, name: string, more: Readonly<Record<string, string | number>>): Reply {
  const fields = { name, ip: addresses.host, port: addresses.respPort, runid: id, ...more };
  return mapOf(Object.entries(fields).map(([field, value]) => [field, bulkText(String(value))]));
}

/**
 * Without a primary, this node is shown as one that is down, and clients ask the next sentinel. A demoted cluster shows
 * nothing, because some clients ignore the flags.
 */
function describePrimary(node: NodeApi, primary: SentinelPrimary): Reply[] {
  if (primary.isDemoted) return [];
  const chosen = primary.choose();
  const { nodes, metaReplicas } = node.map;
  const shown = chosen ?? nodes.get(node.id);
  if (shown === undefined) return [];
  const fields = {
    flags: chosen === undefined ? "s_down,master,disconnected" : "master",
    "role-reported": chosen === undefined && primary.isOnlyMaster ? "slave" : "master",
    "config-epoch": node.leaderOf(META_GROUP)?.term ?? 0,
    "num-slaves": primary.isOnlyMaster ? nodes.size - 1 : 0,
    "num-other-sentinels": nodes.size - 1,
    quorum: Math.floor(metaReplicas.length / 2) + 1,
  };
  return [describe(shown, PRIMARY_NAME, fields)];
}

/** Describes all nodes but the one that `describePrimary` shows. */
function describeReplicas(node: NodeApi, primary: SentinelPrimary): Reply[] {
  const { elected } = primary;
  const { host, respPort } = elected?.addresses ?? UNKNOWN_MASTER;
  const replicas = [...node.map.nodes.values()].filter(({ id }) => id !== (elected ?? node).id);
  return replicas.map((replica) => {
    const isUp = primary.isReachable(replica.id);
    return describe(replica, `${replica.addresses.host}:${replica.addresses.respPort}`, {
      flags: isUp ? "slave" : "s_down,slave,disconnected",
      "role-reported": "slave",
      "master-link-status": isUp && elected !== undefined ? "ok" : "err",
      "master-host": host,
      "master-port": respPort,
    });
  });
}

/** Returns the handlers of SENTINEL. Every node acts as a sentinel, on both ports, and names RESP ports. */
export function sentinelHandlers({ node, primary }: AdminSources): NodeHandlers<unknown> {
  const named =
    (reply: () => Reply): NodeHandler<unknown> =>
    ([name]) =>
      isPrimaryName(name as Uint8Array) ? reply() : NO_SUCH_PRIMARY;
  const address: NodeHandler<unknown> = ([name]) => {
    const addresses = isPrimaryName(name as Uint8Array) ? primary.choose()?.addresses : undefined;
    return addresses === undefined
      ? NIL_ARRAY
      : array([bulkText(addresses.host), bulkText(String(addresses.respPort))]);
  };
  const one = named(() => describePrimary(node, primary)[0] ?? (primary.isDemoted ? DEMOTED : NO_SUCH_PRIMARY));
  const all = (): Reply => array(describePrimary(node, primary));
  const replicas = named(() =>
    array(primary.isOnlyMaster && !primary.isDemoted ? describeReplicas(node, primary) : []),
  );
  const describeOther = (other: NodeInfo): Reply =>
    describe(other, other.id, { flags: primary.isReachable(other.id) ? "sentinel" : "s_down,sentinel,disconnected" });
  const quorum = (): Reply => {
    if (primary.isDemoted) return DEMOTED;
    const usable = [...node.map.nodes.keys()].filter((id) => primary.isReachable(id)).length;
    const text = `OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`;
    return primary.elected === undefined ? NO_QUORUM : { type: "simple", text };
  };
  return {
    "sentinel|ckquorum": named(quorum),
    "sentinel|get-master-addr-by-name": address,
    "sentinel|get-primary-addr-by-name": address,
    "sentinel|master": one,
    "sentinel|masters": all,
    "sentinel|myid": () => bulkText(node.id),
    "sentinel|primaries": all,
    "sentinel|primary": one,
    "sentinel|replicas": replicas,
    "sentinel|sentinels": named(() =>
      array([...node.map.nodes.values()].filter(({ id }) => id !== node.id).map(describeOther)),
    ),
    "sentinel|slaves": replicas,
  };
}
