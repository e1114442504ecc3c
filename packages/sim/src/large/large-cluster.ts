import { META_GROUP, type NodeId, replicaId } from "sherd/core/base";
import {
  admitNode,
  allShardsOf,
  type ClusterMap,
  emptyMap,
  membersOf,
  metaGroupSize,
  placeGroups,
} from "sherd/core/replication/cluster";
import { Harness, KIB, NO_COMPARISON, RECOVERS, type Setup } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import { Operator } from "../operator.ts";
import { makePlan } from "../plan.ts";
import { World } from "../world/index.ts";
import { Traffic } from "./traffic.ts";

const ZONES = 3;
const COPIES = 3;
const PATIENCE = { invariant: RECOVERS, msMax: 120_000, pollMs: 250 };
/** Balancing is over when the map has not changed for this long. */
const SETTLED_MS = 4_000;
const CLAIM = { certified: true, tokenHash: undefined, nowMs: 0 };

export interface Shape {
  readonly nodes: number;
  readonly shards: number;
  readonly nodesPerMachine: number;
  /** The nodes that `grow` adds. */
  readonly spares: number;
}

function planOf({ nodes: count, shards }: Shape, machines: readonly string[], zones: readonly string[]): ClusterMap {
  const plan = makePlan(count, shards, COPIES);
  const nodes = new Map(
    [...plan.nodes].map(([id, info], at) => [id, { ...info, machine: machines[at], zone: zones[at] }]),
  );
  const groups = placeGroups({ nodes }, [...plan.shards.map(() => COPIES), metaGroupSize({ nodes })]);
  const replicasOf = (at: number) =>
    (groups[at] as NodeId[]).map((node, rank) => ({ node, replica: replicaId(at * COPIES + rank + 1) }));
  const placed = plan.shards.map((shard, at) => ({ ...shard, replicas: replicasOf(at) }));
  return { ...plan, nodes, shards: placed, metaReplicas: replicasOf(shards) };
}

/** A cluster of many nodes in three zones, with the operator's procedures. It has no random faults. */
export class LargeCluster extends Harness {
  readonly traffic: Traffic;

  constructor(seed: bigint, shape: Shape) {
    const numbers = Array.from({ length: shape.nodes + shape.spares }, (_, at) =>
      Math.floor(at / shape.nodesPerMachine),
    );
    const machines = numbers.map((machine) => `machine-${machine + 1}`);
    const zones = numbers.map((machine) => `zone-${(machine % ZONES) + 1}`);
    const traffic = new Traffic();
    const setup: Setup = {
      ...shape,
      plan: planOf(shape, machines, zones),
      machines,
      zones,
      sabotage: { links: (links) => traffic.watch(links) },
      comparison: NO_COMPARISON,
      network: reliableNetwork(0.1, 1),
      // A change of the membership lists all replicas, and several changes can share an entry.
      log: { segmentBytes: 4096 * KIB, frameBytesMax: 2048 * KIB },
      diskWriteMs: [0.1, 1],
    };
    super(new World(seed), setup, PATIENCE);
    this.traffic = traffic;
    this.world.eventsMax *= shape.nodes;
    for (const host of [...this.hosts, ...this.cluster.spares]) host.setClockRate(1);
  }

  get running(): SimHost[] {
    return this.hosts.filter(({ alive }) => alive);
  }

  /** The newest map on a running node. */
  get map(): ClusterMap {
    const maps = this.hosts.flatMap(({ node }) => node?.map ?? []);
    return maps.reduce((one, other) => (other.version > one.version ? other : one), this.cluster.plan);
  }

  bootstrap(): void {
    this.start(this.hosts);
    this.waitUntil("a coordinator", () => this.hosts.every(({ node }) => node?.map.coordinator !== undefined));
  }

  start(hosts: readonly SimHost[]): void {
    for (const host of hosts) host.start();
    this.waitUntil("ready nodes", () => hosts.every(({ node }) => node?.status().ready === true));
  }

  /** Adds the spares, and waits until they have their share of the replicas. */
  grow(): void {
    const { spares } = this.cluster;
    const operator = new Operator(this.world, this.world.random.stream("operator"), () => this.hosts);
    for (const { name, info } of spares)
      operator.say(
        `admit ${name}`,
        (draft) => admitNode(draft, info, CLAIM),
        () => {},
      );
    this.waitUntil("the admissions", () => operator.open === 0);
    for (const spare of spares) spare.plan = emptyMap(this.map.clusterId);
    this.hosts = [...this.hosts, ...spares];
    this.start(spares);
    let [version, changedMs] = [0, 0];
    this.waitUntil("balanced replicas", () => {
      if (this.map.version !== version) [version, changedMs] = [this.map.version, this.world.nowMs];
      return this.world.nowMs - changedMs >= SETTLED_MS && this.#isBalanced();
    });
  }

  /** Cuts the power of the hosts, and waits until all other nodes know a running leader of every group. */
  lose(hosts: readonly SimHost[]): void {
    for (const { process } of hosts) process?.crash("power");
    const ids = new Set<NodeId | undefined>(this.running.map(({ info }) => info.id));
    const groups = [META_GROUP, ...allShardsOf(this.map).map(({ group }) => group)];
    this.waitUntil("new leaders", () =>
      this.running.every(({ node }) => groups.every((group) => ids.has(node?.components.hints.reachableLeader(group)))),
    );
  }

  /** Stops the hosts as SIGTERM does, and starts them again. */
  restart(hosts: readonly SimHost[]): void {
    this.waitUntil("the transfer of the leaders", () => {
      let led = 0;
      for (const { process, node } of hosts)
        process?.run(() => {
          led += node?.beginShutdown() ?? 0;
        });
      return led === 0;
    });
    for (const { process } of hosts) process?.crash("process");
    this.start(hosts);
  }

  /** Every shard has one replica in each zone, and the nodes of a zone differ by at most one shard or one replica. */
  #isBalanced(): boolean {
    const { map } = this;
    const isSpread = map.shards.every(({ group }) => {
      const zones = membersOf(map, group).map(({ node }) => map.nodes.get(node)?.zone);
      return zones.length === COPIES && new Set(zones).size === ZONES;
    });
    const counts = this.hosts.map(({ info, store }) => ({
      zone: info.zone,
      all: store?.keyspaces.length ?? 0,
      shards: map.shards.filter(({ replicas }) => replicas.some(({ node }) => node === info.id)).length,
    }));
    const isEven = counts.every((one) =>
      counts.every((other) => one.zone !== other.zone || one.all - other.all <= 1 || one.shards - other.shards <= 1),
    );
    return isSpread && isEven;
  }
}
