import { type GroupId, slot } from "sherd/core/base";
import type { ClusterMap } from "sherd/core/replication/cluster";
import type { Cluster } from "../cluster.ts";
import type { FaultStep } from "../faults/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { type Pause, pausesOf } from "./pauses.ts";
import { ShardWatch } from "./shard-watch.ts";
import { WAIT_MS_MAX } from "./verdict.ts";

/** Each shard gets a new write at this interval, which is also the resolution of the measured pauses. */
const PROBE_MS = 100;
const PROBES_PER_SECOND = 1_000 / PROBE_MS;

/** Writes to every shard throughout a run, and throws a `Violation` if a write waits for 5 s without an excuse. */
export class AvailabilityCheck {
  readonly #cluster: Cluster;
  readonly #members: () => readonly SimHost[];
  readonly #random: Random;
  readonly #shards: Map<GroupId, ShardWatch> = new Map();
  /** The newest map of any node. */
  #map: ClusterMap;
  #rounds = 0;
  #isStopped = false;

  /** `members` returns the hosts that must serve while their nodes run. */
  constructor(cluster: Cluster, members: () => readonly SimHost[]) {
    this.#cluster = cluster;
    this.#members = members;
    this.#random = cluster.world.random.stream("availability");
    this.#map = cluster.plan;
  }

  start(): void {
    this.#cluster.world.after(PROBE_MS, () => this.#round());
  }

  /** While this is true, the run must neither inject nor heal faults, because either could hide a violation. */
  get isSuspect(): boolean {
    return [...this.#shards.values()].some(({ isSuspect }) => isSuspect);
  }

  /** Runs the cluster until a suspect wait has ended, has got an excuse, or is a violation. */
  awaitVerdict(): void {
    const { world } = this.#cluster;
    const untilMs = world.nowMs + WAIT_MS_MAX;
    while (this.isSuspect && world.nowMs < untilMs) world.runFor(PROBE_MS);
  }

  /** Runs the cluster until the writes that wait now have been served, for at most twice the bound. */
  awaitWrites(): void {
    const { world } = this.#cluster;
    const { nowMs } = world;
    const isWaiting = (): boolean => [...this.#shards.values()].some(({ waitingSinceMs }) => waitingSinceMs <= nowMs);
    while (isWaiting() && world.nowMs < nowMs + 2 * WAIT_MS_MAX) world.runFor(PROBE_MS);
  }

  stop(): void {
    this.#isStopped = true;
    for (const shard of this.#shards.values()) shard.stop();
  }

  /** Call this after `stop`. The last fault answers for the gaps that begin until `endMs`. */
  pausesOf(faults: readonly FaultStep[], endMs: number): Pause[] {
    const gaps = [...this.#shards.values()].flatMap((shard) => shard.gaps);
    return pausesOf(faults, endMs, gaps, this.#cluster.evidence);
  }

  #round(): void {
    if (this.#isStopped) return;
    const members = this.#members();
    for (const { node } of members)
      if (node !== undefined && node.map.version > this.#map.version) this.#map = node.map;
    const hosts = members.filter(({ node, info }) => node !== undefined && this.#map.nodes.has(info.id));
    for (const { group } of this.#map.shards)
      if (!this.#shards.has(group)) this.#shards.set(group, new ShardWatch(this.#cluster, this.#random, group));
    this.#rounds += 1;
    for (const [group, shard] of this.#shards) {
      const range = this.#map.shards.find((info) => info.group === group)?.slots[0];
      shard.begin(hosts, range && slot(range.from));
      shard.advance(hosts);
      if (range !== undefined && this.#rounds % PROBES_PER_SECOND === 0) shard.countSecond(hosts);
    }
    this.start();
  }
}
