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
  PRIMARY_NAME,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { NamedNode } from "./sentinel-guesses.ts";
import type { SentinelPrimary } from "./sentinel-primary.ts";
import type { AdminSources, Caller } from "./sources.ts";

const NO_SUCH_PRIMARY = err(`No such master with that name. The name of a sherd cluster is ${PRIMARY_NAME}.`);
const DEMOTED = err("No such master with that name. This cluster is demoted, so ask the sentinels of the other site.");
const NO_QUORUM = errorReply("NOQUORUM", "This node knows no elected primary. It may be cut off from the other nodes.");
/** Predis asks the next sentinel only after this kind of error. */
const OTHER_SITE_KNOWS = errorReply("IDONTKNOW", "This cluster is demoted. Ask the sentinels of the other site.");
const OTHER_NODES_KNOW = errorReply("IDONTKNOW", "This node knows no elected master. Ask another sentinel.");

/**
 * The clients that ask the next sentinel after an error, by their names in CLIENT SETINFO. A guess would harm them:
 * node-redis and go-redis keep asking the same sentinel and reconnect whenever its answer changes, and Jedis stays with
 * a dead node until the real master changes.
 */
const ASKS_NEXT_SENTINEL = /^(ioredis|node-redis|go-redis|jedis)\b/;
/** Jedis adopts the answer of any sentinel to which it reconnects, and does not ask again when that master fails. */
const KEEPS_ANSWER = /^jedis\b/;

const isPrimaryName = (name: Uint8Array): boolean =>
  name.length === PRIMARY_NAME.length && latin1(name) === PRIMARY_NAME;

const socketOf = ({ addresses }: NamedNode): string => `${addresses.host}:${addresses.respPort}`;

/** Sentinel gives all values as strings. */
function describe({ id, addresses }: NamedNode, name: string, more: Readonly<Record<string, string | number>>): Reply {
  const fields = { name, ip: addresses.host, port: addresses.respPort, runid: id ?? "", ...more };
  return mapOf(Object.entries(fields).map(([field, value]) => [field, bulkText(String(value))]));
}

function describePrimary({ node, primary }: AdminSources, shown: NamedNode, flags: string): Reply {
  const { nodes, metaReplicas } = node.map;
  return describe(shown, PRIMARY_NAME, {
    flags,
    "role-reported": "master",
    "config-epoch": node.leaderOf(META_GROUP)?.term ?? 0,
    "num-slaves": primary.isOnlyMaster ? nodes.size - 1 : 0,
    "num-other-sentinels": nodes.size - 1,
    quorum: Math.floor(metaReplicas.length / 2) + 1,
  });
}

function describeReplicas(node: NodeApi, primary: SentinelPrimary): Reply[] {
  const { elected } = primary;
  if (elected === undefined || !primary.isOnlyMaster) return [];
  const replicas = [...node.map.nodes.values()].filter(({ id }) => id !== elected.id);
  return replicas.map((replica) => {
    const isUp = primary.isReachable(replica.id);
    return describe(replica, socketOf(replica), {
      flags: isUp ? "slave" : "s_down,slave,disconnected",
      "role-reported": "slave",
      "master-link-status": isUp ? "ok" : "err",
      "master-host": elected.addresses.host,
      "master-port": elected.addresses.respPort,
    });
  });
}

/**
 * Redisson replaces its list of sentinels by those that are up in this reply. A demoted cluster therefore lists the
 * other site, and a node without a leader, which may itself be the one that is cut off, reports no other as down.
 */
function describeSentinels(node: NodeApi, primary: SentinelPrimary): Reply[] {
  const { nodes, otherSite = [] } = node.map;
  if (otherSite.length > 0)
    return otherSite.map((addresses) => describe({ addresses }, socketOf({ addresses }), { flags: "sentinel" }));
  const canJudge = primary.elected !== undefined;
  return [...nodes.values()]
    .filter(({ id }) => id !== node.id)
    .map((other) => {
      const isDown = canJudge && !primary.isReachable(other.id);
      return describe(other, other.id, { flags: isDown ? "s_down,sentinel,disconnected" : "sentinel" });
    });
}

/** Returns the handlers of SENTINEL. Every node acts as a sentinel, on both ports, and names RESP ports. */
export function sentinelHandlers(sources: AdminSources): NodeHandlers<Caller> {
  const { node, primary } = sources;
  const named =
    (reply: (caller: Caller) => Reply, otherwise: Reply = NO_SUCH_PRIMARY): NodeHandler<Caller> =>
    ([name], caller) =>
      isPrimaryName(name as Uint8Array) ? reply(caller) : otherwise;
  const lookUp = (caller: Caller, show: (shown: NamedNode) => Reply): Reply => {
    const chosen = primary.choose(KEEPS_ANSWER.test(caller.libraryName));
    const shown = chosen ?? (ASKS_NEXT_SENTINEL.test(caller.libraryName) ? undefined : primary.guess());
    if (shown !== undefined) return show(shown);
    return primary.isDemoted ? OTHER_SITE_KNOWS : OTHER_NODES_KNOW;
  };
  const showAddress = ({ addresses }: NamedNode): Reply =>
    array([bulkText(addresses.host), bulkText(String(addresses.respPort))]);
  const address = named((caller) => lookUp(caller, showAddress), NIL_ARRAY);
  // A guess is not flagged here, because node-redis would wait for it instead of asking the next sentinel.
  const one = named((caller) => lookUp(caller, (shown) => describePrimary(sources, shown, "master")));
  // redis-py uses this command. It fails at an error, but asks the next sentinel if the master is down.
  const all = (): Reply => {
    const chosen = primary.choose();
    const shown = chosen ?? primary.guess();
    const flags = chosen === undefined ? "s_down,master,disconnected" : "master";
    return array(shown === undefined ? [] : [describePrimary(sources, shown, flags)]);
  };
  const replicas = named(() => array(describeReplicas(node, primary)));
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
    "sentinel|sentinels": named(() => array(describeSentinels(node, primary))),
    "sentinel|slaves": replicas,
  };
}
