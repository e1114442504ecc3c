import { keySlot } from "@sherd/client/protocol";
import { type GroupId, latin1, type NodeId, SLOT_COUNT, utf8 } from "../../base/index.ts";
import {
  array,
  bulkText,
  err,
  integer,
  mapOf,
  type NodeHandlers,
  noEffectError,
  OK,
  type Reply,
  verbatim,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { NodeInfo, ShardInfo, SlotRange } from "../../replication/cluster/index.ts";
import { memberHandlers, NODE_NAME_BYTES_MAX } from "./members.ts";
import type { AdminSources } from "./sources.ts";

/** The node that a topology names as the master of each shard. */
type Masters = ReadonlyMap<GroupId, NodeId>;

const NO_TOPOLOGY = noEffectError(
  "CLUSTERDOWN",
  "This node knows no leader of a shard, and its disk is slow or full. Ask another node for the topology",
);

function topologyReply(node: NodeApi, client: object, replyOf: (masters: Masters) => Reply): Reply {
  const masters = node.listingScope.nameMasters(client);
  return masters === undefined ? NO_TOPOLOGY : replyOf(masters);
}

/** Returns the nodes of a shard: first its master, then the reachable nodes, then the others. */
function membersOf(node: NodeApi, shard: ShardInfo, master: NodeId): NodeInfo[] {
  const rank = (id: NodeId): number => (id === master ? 0 : id === node.id || node.isUp(id) ? 1 : 2);
  const members: NodeInfo[] = [];
  for (const id of new Set([master, ...shard.replicas.map((replica) => replica.node)])) {
    const info = node.map.nodes.get(id);
    if (info !== undefined) members.push(info);
  }
  return members.sort((left, right) => rank(left.id) - rank(right.id));
}

const zoneFields = (zone: string | undefined): [string, Reply][] =>
  zone === undefined ? [] : [["availability-zone", bulkText(zone)]];

const isReachable = (node: NodeApi, id: NodeId): boolean => id === node.id || node.isUp(id);

/**
 * CLUSTER SLOTS. A node replies even if a shard has no leader, because clients need a slot map during elections.
 *
 * A sherd node leads some shards and follows others. A Redis node does only one of the two, and clients rely on that.
 * redis-py does not treat a node as a master if it first sees it as a replica, and omits its keys from SCAN, DBSIZE and
 * FLUSHALL. ioredis with `scaleReads` never sends READONLY to a master, and so keeps being redirected by it. A node
 * that leads any shard is therefore never listed as a replica.
 */
function slots(node: NodeApi, masters: Masters): Reply {
  const leaders = new Set(masters.values());
  const items: Reply[] = [];
  for (const shard of node.map.shards) {
    const members = membersOf(node, shard, masters.get(shard.group) as NodeId)
      .filter(({ id }, at) => at === 0 || !(leaders.has(id) || node.isVoteOnly(id, shard.group)))
      .map(({ id, addresses, zone }) =>
        array([
          bulkText(addresses.host),
          integer(addresses.clusterPort),
          bulkText(id),
          zone === undefined ? array([]) : mapOf(zoneFields(zone)),
        ]),
      );
    for (const { from, to } of shard.slots) items.push(array([integer(from), integer(to), ...members]));
  }
  return array(items);
}

const IP_ADDRESS = /^[\d.]+$|:/;

/** A node that is addressed by host name reports an empty `ip`, as Redis does while it does not know its address. */
const hostFields = (host: string): [string, Reply][] =>
  IP_ADDRESS.test(host)
    ? [["ip", bulkText(host)]]
    : [
        ["ip", bulkText("")],
        ["hostname", bulkText(host)],
      ];

function shards({ node, serverInfo }: AdminSources, masters: Masters): Reply {
  // Redis uses a different field name for a TLS port.
  const port = serverInfo.tls === true ? "tls-port" : "port";
  const offsets = new Map<GroupId, number>(node.inspect().replicas.map(({ group, applied }) => [group, applied]));
  return array(
    node.map.shards.map((shard) => {
      const leader = masters.get(shard.group) as NodeId;
      return mapOf([
        ["slots", array(shard.slots.flatMap(({ from, to }) => [integer(from), integer(to)]))],
        [
          "nodes",
          array(
            membersOf(node, shard, leader).map(({ id, addresses, zone }) =>
              mapOf([
                ["id", bulkText(id)],
                [port, integer(addresses.clusterPort)],
                ...hostFields(addresses.host),
                ["endpoint", bulkText(addresses.host)],
                ["role", bulkText(id === leader ? "master" : "replica")],
                // A node knows the applied index only of its own replicas.
                ["replication-offset", integer(id === node.id ? (offsets.get(shard.group) ?? 0) : 0)],
                ["health", bulkText(isReachable(node, id) && !node.isVoteOnly(id, shard.group) ? "online" : "fail")],
                ...zoneFields(zone),
              ]),
            ),
          ),
        ],
      ]);
    }),
  );
}

/** Returns the slot ranges of each master, in ascending order and with adjacent ranges merged. */
function slotsLed(node: NodeApi, masters: Masters): Map<NodeId, SlotRange[]> {
  const led = new Map<NodeId, SlotRange[]>();
  for (const shard of node.map.shards) {
    const leader = masters.get(shard.group) as NodeId;
    const ranges = led.get(leader) ?? [];
    ranges.push(...shard.slots);
    led.set(leader, ranges);
  }
  for (const [id, ranges] of led) led.set(id, joined(ranges));
  return led;
}

function joined(ranges: readonly SlotRange[]): SlotRange[] {
  const result: SlotRange[] = [];
  for (const range of [...ranges].sort((left, right) => left.from - right.from)) {
    const last = result.at(-1);
    if (last !== undefined && last.to + 1 === range.from) result[result.length - 1] = { from: last.from, to: range.to };
    else result.push(range);
  }
  return result;
}

const rangeText = ({ from, to }: SlotRange): string => (from === to ? String(from) : `${from}-${to}`);

/**
 * CLUSTER NODES. A Redis node leads or follows one shard, whereas a sherd node does both, for several. Each node is
 * shown as the master of the slots that it currently leads, which is what clients and redis-benchmark expect.
 *
 * With one shard, the other nodes are shown as replicas. Each of them reports all keys, so clients must not add them up.
 * They name no master, because Redisson would otherwise read stale values from them by default.
 */
function nodes(node: NodeApi, masters: Masters): string {
  const led = slotsLed(node, masters);
  const [onlyMaster] = masters.size === 1 ? masters.values() : [];
  let text = "";
  for (const { id, addresses } of node.map.nodes.values()) {
    const self = id === node.id;
    const up = isReachable(node, id);
    const role = onlyMaster === undefined || id === onlyMaster ? "master" : "slave";
    const flags = `${self ? "myself," : ""}${role}${up ? "" : ",fail?"}`;
    const epoch = Math.max(
      0,
      ...node.map.shards.filter((shard) => node.leaderOf(shard.group)?.node === id).map((shard) => shard.epoch),
    );
    const where = `${addresses.host}:${addresses.clusterPort}@${addresses.peerPort}`;
    const line = [id, where, flags, "-", 0, 0, epoch, up ? "connected" : "disconnected"];
    text += `${[...line, ...(led.get(id) ?? []).map(rangeText)].join(" ")}\n`;
  }
  return text;
}

function info(node: NodeApi): string {
  let assigned = 0;
  let served = 0;
  let epoch = 0;
  const leaders = new Set<NodeId>();
  for (const shard of node.map.shards) {
    const count = shard.slots.reduce((sum, { from, to }) => sum + to - from + 1, 0);
    const leader = node.leaderOf(shard.group)?.node;
    assigned += count;
    epoch = Math.max(epoch, shard.epoch);
    if (leader === undefined) continue;
    served += count;
    leaders.add(leader);
  }
  const fields: [string, string | number][] = [
    // `fail` makes ioredis drop all its connections and reconnect, so an election in one shard must not be shown as
    // `fail`.
    ["cluster_state", assigned === SLOT_COUNT && served > 0 ? "ok" : "fail"],
    ["cluster_slots_assigned", assigned],
    ["cluster_slots_ok", served],
    ["cluster_slots_pfail", assigned - served],
    ["cluster_slots_fail", 0],
    ["cluster_known_nodes", node.map.nodes.size],
    ["cluster_size", leaders.size],
    ["cluster_current_epoch", epoch],
    ["cluster_my_epoch", epoch],
  ];
  return fields.map(([name, value]) => `${name}:${value}\r\n`).join("");
}

/** CLUSTER LINKS. Lists one link for each peer that is connected in both directions. */
function links(node: NodeApi): Reply {
  return array(
    node
      .inspect()
      .peers.filter(({ up }) => up)
      .map(({ node: id }) =>
        mapOf([
          ["direction", bulkText("to")],
          ["node", bulkText(id)],
        ]),
      ),
  );
}

const unknownNode = (id: Uint8Array): Reply => err(`Unknown node ${latin1(id.subarray(0, NODE_ID_CHARACTERS))}`);
const NODE_ID_CHARACTERS = 40;

/** Returns the argument as a node id, or undefined if the map has no such node. */
function nodeNamed(name: Uint8Array, node: NodeApi): NodeId | undefined {
  const id = latin1(name) as NodeId;
  return node.map.nodes.has(id) ? id : undefined;
}

/** The list is always empty. Replication is per shard, so no node is the replica of another node. */
const replicas = (name: Uint8Array, node: NodeApi): Reply =>
  nodeNamed(name, node) === undefined ? unknownNode(name) : array([]);

function failureReports(name: Uint8Array, node: NodeApi): Reply {
  const id = nodeNamed(name, node);
  return id === undefined ? unknownNode(name) : integer(isReachable(node, id) ? 0 : 1);
}

function finishUpgrade(names: readonly Uint8Array[], node: NodeApi): Reply {
  const problem = node.finishUpgrade(names.map((name) => utf8(name.subarray(0, NODE_NAME_BYTES_MAX))));
  return problem === undefined ? OK : err(problem);
}

export function clusterHandlers(sources: AdminSources): NodeHandlers<object> {
  const { node } = sources;
  return {
    ...memberHandlers(sources),
    "cluster|count-failure-reports": ([name]) => failureReports(name as Uint8Array, node),
    "cluster|finish-upgrade": (names) => finishUpgrade(names, node),
    "cluster|info": () => verbatim(info(node)),
    "cluster|keyslot": ([key]) => integer(keySlot(key as Uint8Array)),
    "cluster|links": () => links(node),
    "cluster|myid": () => bulkText(node.id),
    "cluster|myshardid": () => bulkText(node.id),
    "cluster|nodes": (_, client) => topologyReply(node, client, (masters) => verbatim(nodes(node, masters))),
    "cluster|replicas": ([name]) => replicas(name as Uint8Array, node),
    "cluster|shards": (_, client) => topologyReply(node, client, (masters) => shards(sources, masters)),
    "cluster|slaves": ([name]) => replicas(name as Uint8Array, node),
    "cluster|slots": (_, client) => topologyReply(node, client, (masters) => slots(node, masters)),
  };
}
