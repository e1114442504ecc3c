import { type GroupId, SLOT_COUNT, type Slot, type SlotRange } from "sherd/core/base";
import { OK, type Reply } from "sherd/core/execution/commands";
import { IMPORT_ROWS_DENY_OOM, Opcode } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import {
  allShardsOf,
  type ClusterMap,
  coordinatorOf,
  layoutOf,
  type ReshardOrder,
  type SlotAssignment,
} from "sherd/core/replication/cluster";
import type { Replica } from "sherd/core/replication/replica";
import type { Handovers } from "./checkers/index.ts";
import type { SimHost, SimProcess } from "./node/index.ts";
import { type Random, Violation, type World } from "./world/index.ts";

const STEP_MS = [10, 100] as const;
const SHARDS_MAX = 4;
/** A range reaches this many slots beyond a slot in use, on each side. */
const RANGE_MARGINS = [0, 40, 40, 1_000] as const;
const FAVOURITE_PROBABILITY = 0.75;
const RESIZE_PROBABILITY = 0.1;
const BYTES_PER_SECOND = [50_000, 10_000_000, 10_000_000, 10_000_000] as const;
/** Small ranges are copied within milliseconds. Delays give the clients time to change rows that have been copied. */
const CHUNK_DELAY_MS = [20, 200] as const;
const CHUNK_DELAY_PROBABILITY = 0.3;
/**
 * A leader collects garbage within a tick. So that handovers meet garbage, most steps are skipped, and all of them while
 * the queue has a single item.
 */
const COLLECTION_PROBABILITY = 0.05;
const POLL_MS = 100;
/** After the faults, an order must end or have its next handover within this time. */
const PROGRESS_MS = 60_000;

/**
 * A simulated operator that changes the number of shards and moves ranges with keys in use. It sometimes cancels an order
 * that is being carried out, or replaces it.
 */
export class Resharding {
  readonly #world: World;
  readonly #random: Random;
  readonly #handovers: Handovers;
  readonly #hosts: () => readonly SimHost[];
  /** The requests that have no reply yet. */
  readonly #open: Set<{ readonly host: SimHost; readonly process: SimProcess }> = new Set();
  readonly #delayed: WeakSet<Node | Replica> = new WeakSet();
  readonly #favourite: Slot | undefined;
  /** Orders add a shard until the cluster has this many. */
  #shardsWanted = 0;
  #isOver = false;

  /** Most ranges contain the slot `favourite`, if there is one. */
  constructor(world: World, handovers: Handovers, hosts: () => readonly SimHost[], favourite: Slot | undefined) {
    this.#favourite = favourite;
    this.#world = world;
    this.#random = world.random.stream("resharding");
    this.#handovers = handovers;
    this.#hosts = hosts;
  }

  /** `stepMs` is the range of the time between two actions of the operator. */
  start(stepMs: readonly [number, number] = STEP_MS): void {
    this.#world.after(this.#random.between(...stepMs), () => {
      if (this.#isOver) return;
      for (const host of this.#hosts()) {
        this.#delayChunks(host);
        for (const replica of host.node?.replicas() ?? []) this.#delayCollection(host, replica);
      }
      this.#step(this.#random.pick(this.#hosts()));
      this.start(stepMs);
    });
  }

  /** Makes the next orders add a shard to those that the cluster has now. */
  addShard(): void {
    const counts = this.#hosts().map(({ node }) => node?.map.shards.length ?? 0);
    this.#shardsWanted = Math.min(Math.max(...counts) + 1, SHARDS_MAX);
  }

  end(): void {
    this.#isOver = true;
  }

  /** Wraps the router of the host's process, once. */
  #delayChunks({ node, process }: SimHost): void {
    if (node === undefined || this.#delayed.has(node)) return;
    this.#delayed.add(node);
    const { routing } = node.components;
    const route = routing.route.bind(routing);
    routing.route = (...args) => {
      const isChunk = args[1].spec === IMPORT_ROWS_DENY_OOM && node.components.coordinator.transfer !== undefined;
      if (!isChunk || this.#isOver || !this.#random.chance(CHUNK_DELAY_PROBABILITY)) return route(...args);
      const send = (): void => {
        route(...args);
        node.requestIteration();
      };
      this.#world.after(this.#random.between(...CHUNK_DELAY_MS), () => process?.run(send));
    };
  }

  /** Wraps the replica's writes, once. The leader repeats a step of garbage collection that has had no effect. */
  #delayCollection({ process }: SimHost, replica: Replica): void {
    if (this.#delayed.has(replica)) return;
    this.#delayed.add(replica);
    const { requests } = replica;
    const submitWrite = requests.submitWrite.bind(requests);
    requests.submitWrite = (request, args) => {
      const isCollection = request.spec.opcode === Opcode.collectPages;
      const isDue = (): boolean =>
        replica.stateMachine.slotSource?.gcItemCount !== 1 && this.#random.chance(COLLECTION_PROBABILITY);
      if (!isCollection || this.#isOver || isDue()) submitWrite(request, args);
      else this.#world.after(0, () => process?.run(() => request.complete(OK)));
    };
  }

  #step(host: SimHost): void {
    const map = host.node?.map;
    if (map === undefined || coordinatorOf(map) === undefined) return;
    if (map.reshard === undefined) return this.#order(host, map);
    const choice = this.#random.fraction();
    if (choice < 0.02) this.#send(host, "cancel", "", (node, done) => node.cancelReshard(done));
    else if (choice < 0.05) {
      const { range, to } = this.#drawMove(map);
      const edit = { expected: map.version, reshard: { ...map.reshard, target: [{ ...range, group: to }] } };
      this.#send(host, "replace", edit, (node, done) => node.components.mapChanges.proposeEdit(edit, done));
    }
  }

  #order(host: SimHost, map: ClusterMap): void {
    const order = this.#drawOrder(map);
    const request = { order, bytesPerSecond: this.#random.pick(BYTES_PER_SECOND) };
    this.#send(host, order.kind, request, (node, done) => node.reshard(request, done));
  }

  #drawOrder(map: ClusterMap): ReshardOrder {
    if (map.shards.length < this.#shardsWanted) return { kind: "shards", count: this.#shardsWanted };
    this.#shardsWanted = 0;
    return map.shards.length === 1 || this.#random.chance(RESIZE_PROBABILITY)
      ? { kind: "shards", count: 1 + this.#random.below(SHARDS_MAX) }
      : { kind: "range", ...this.#drawMove(map) };
  }

  /** Slot 0 is special, because the garbage collection queues are stored in it. */
  #drawMove(map: ClusterMap): { readonly range: SlotRange; readonly to: GroupId } {
    const [random, { recentSlots }] = [this.#random, this.#handovers];
    const recent = recentSlots.length === 0 || random.chance(0.15) ? 0 : random.pick(recentSlots);
    const slot = random.chance(FAVOURITE_PROBABILITY) ? (this.#favourite ?? recent) : recent;
    const margin = random.pick(RANGE_MARGINS);
    const owner = layoutOf(map).find(({ to }) => to >= slot)?.group as GroupId;
    const others = allShardsOf(map).filter(({ group }) => group !== owner && group !== coordinatorOf(map));
    return {
      range: { from: Math.max(0, slot - margin), to: Math.min(SLOT_COUNT - 1, slot + margin) },
      to: others.length === 0 ? owner : random.pick(others).group,
    };
  }

  #send(host: SimHost, kind: string, detail: unknown, send: (node: Node, done: (reply: Reply) => void) => void): void {
    const { process, node } = host;
    if (process === undefined || node === undefined) return;
    const request = { host, process };
    this.#open.add(request);
    this.#world.trace.event(`operator at ${host.name}: reshard ${kind} ${JSON.stringify(detail)}`);
    process.run(() => {
      send(node, (reply) => {
        this.#open.delete(request);
        this.#world.trace.event(`operator hears ${reply.type === "error" ? reply.text : "OK"}`);
        this.#world.coverage.count(`reshard: ${kind} ${reply.type === "error" ? "refused" : "accepted"}`);
      });
      node.requestIteration();
    });
  }

  /**
   * Waits until the last order is carried out, and checks the result. Call it once the cluster has recovered. If no slot
   * has moved so far, it gives one more order.
   */
  finish(hosts: readonly SimHost[]): void {
    const newestMap = (): ClusterMap | undefined =>
      hosts.flatMap(({ node }) => node?.map ?? []).sort((one, other) => other.version - one.version)[0];
    const isQuiet = (): boolean => [...this.#open].every(({ host, process }) => host.process !== process);
    let target: readonly SlotAssignment[] = [];
    this.#await(hosts, () => {
      const [map, host] = [newestMap(), this.#random.pick(hosts)];
      if (map === undefined || !isQuiet()) return "the operator has no reply";
      target = map.reshard?.target ?? target;
      if (map.reshard !== undefined) return `the map still has the order ${JSON.stringify(map.reshard)}`;
      if (this.#handovers.all.length > 0) return this.#disagreement(hosts);
      this.#order(host, map);
      return "no slot has moved";
    });
    const { owners } = this.#handovers;
    const missed = target.find(({ from, to, group }) => owners.slice(from, to + 1).some((owner) => owner !== group));
    if (missed !== undefined) throw unfinished(`the order has ended without ${JSON.stringify(missed)}`);
  }

  /** Describes a map or a replica that has not caught up with the handovers. */
  #disagreement(hosts: readonly SimHost[]): string | undefined {
    const { owners } = this.#handovers;
    for (const { name, node } of hosts) {
      if (node === undefined) return `${name} is not running`;
      const wrong = layoutOf(node.map).find(({ from, to, group }) =>
        owners.slice(from, to + 1).some((one) => one !== group),
      );
      if (wrong !== undefined) return `the map of ${name} has ${JSON.stringify(wrong)}`;
      for (const { group, stateMachine } of node.replicas()) {
        const ownership = stateMachine.slotSource?.ownership;
        const foreign = ownership?.hasTakenPartInMove === true ? ownership.report.foreign : [];
        if (foreign.length > 0) return `shard ${group} on ${name} has not cleaned up ${JSON.stringify(foreign)}`;
      }
    }
    return undefined;
  }

  #await(hosts: readonly SimHost[], problem: () => string | undefined): void {
    const world = this.#world;
    let [handovers, sinceMs] = [this.#handovers.all.length, world.nowMs];
    for (let left = problem(); left !== undefined; left = problem()) {
      if (this.#handovers.all.length > handovers) [handovers, sinceMs] = [this.#handovers.all.length, world.nowMs];
      if (world.nowMs > sinceMs + PROGRESS_MS) {
        const counts = hosts.map(({ node }) => JSON.stringify(node?.components.coordinator.counts));
        throw unfinished(`after ${PROGRESS_MS} ms without a handover, ${left}. ${counts.join(" ")}`);
      }
      world.runFor(POLL_MS);
    }
  }
}

const unfinished = (detail: string): Violation => new Violation("an order to move slots is carried out", detail);
