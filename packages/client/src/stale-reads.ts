import { textOf } from "./arguments.ts";
import { errorFromReply } from "./call-errors.ts";
import type { CommandResult, RespConnection } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { LAG_POLL_INTERVAL_MS } from "./limits.ts";
import { OptionNames } from "./options.ts";
import { keySlot, RespError, RespMap, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import type { Args } from "./routing/index.ts";
import { type Address, addressName, type SlotRange } from "./slot-map.ts";

/** Options of `Client.getStale`. */
export interface StaleOptions extends CallOptions {
  /**
   * The maximum staleness, in milliseconds. If no replica is known to be this fresh, the client reads from the leader.
   * By default any staleness is accepted, even an unknown one.
   */
  readonly ageMsMax?: number;
}

export const STALE_OPTIONS: OptionNames<StaleOptions> = new OptionNames<StaleOptions>("StaleOptions", {
  ageMsMax: true,
  timeoutMs: true,
  signal: true,
});

/** The result of `Client.getStale`. */
export interface StaleValue<V> {
  /** The value, or null if the key does not exist on the replica. */
  readonly value: V | null;
  /**
   * An upper bound on staleness: the value reflects every write that was acknowledged at least this many milliseconds
   * ago. It is undefined if the replica's lag is not known yet. The bound does not hold just after the key's slot has
   * moved to another shard.
   */
  readonly ageMs: number | undefined;
  /** `host:port` of the node that replied. */
  readonly node: string;
}

/** The client's view of a node that serves stale reads. */
interface ReplicaNode {
  readonly address: Address;
  readonly connection: RespConnection;
  /** The round-trip time of the last poll. */
  roundTripMs: number;
  /** For each shard, a time such that the node's replica has applied every write acknowledged before it. */
  readonly freshAtMs: Map<string, number>;
  /** The layout (see `AppliedIndexes`) that the node reported in the last poll. */
  layout: string;
}

/** What a node reports about its own replicas. */
interface AppliedIndexes {
  /**
   * The slots of all shards, in the order of the shards. CLUSTER SHARDS has no ids of shards, and a slot range can move
   * to another shard. The indexes of two nodes therefore refer to the same logs only if their layouts are equal.
   */
  readonly layout: string;
  readonly byRange: ReadonlyMap<string, number>;
}

/** A leader's applied index, which covers every write that was acknowledged before `atMs`. */
interface LeaderIndex {
  readonly layout: string;
  readonly applied: number;
  readonly atMs: number;
}

const nameOf = ({ from, to }: SlotRange): string => `${from}-${to}`;

const send = (connection: RespConnection, args: Args): Promise<CommandResult> =>
  new Promise((resolve) => connection.send(args, resolve));

/**
 * Serves reads from replicas (follower reads) with bounded staleness. While such reads are being made, the client polls
 * replica lag once a second: it fetches the leader's applied index, and then each replica's. A replica that has reached
 * the leader's index has every write that was acknowledged before the leader was polled. That stays true until the node
 * restarts, which the client detects as a closed connection.
 */
export class StaleReads {
  readonly #requests: Requests;
  readonly #replicas = new Map<string, ReplicaNode>();
  /** The nodes that have a replica of each shard, according to the latest poll. */
  #nodesByShard = new Map<string, readonly Address[]>();
  #poll: Promise<void> | undefined;
  #polledAtMs = Number.NEGATIVE_INFINITY;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async get(key: Uint8Array, options: StaleOptions): Promise<StaleValue<Uint8Array>> {
    const deadline = new Deadline(options.timeoutMs ?? this.#requests.timeoutMs, options.signal, "not-done");
    try {
      return await deadline.race(this.#get(key, options));
    } finally {
      deadline.end();
    }
  }

  async #get(key: Uint8Array, options: StaleOptions): Promise<StaleValue<Uint8Array>> {
    if (performance.now() - this.#polledAtMs > LAG_POLL_INTERVAL_MS) {
      this.#poll ??= this.#pollLag().finally(() => {
        this.#poll = undefined;
      });
      // Only the first read waits for the poll. Later reads use the previous poll's results.
      if (this.#nodesByShard.size === 0) await this.#poll;
    }
    const slot = keySlot(key);
    const range = this.#requests.router.nodes.ranges.find(({ from, to }) => from <= slot && slot <= to);
    const shard = range === undefined ? "" : nameOf(range);
    for (const replica of this.#nearest(shard)) {
      const freshAtMs = replica.freshAtMs.get(shard);
      if (options.ageMsMax !== undefined && !(performance.now() - (freshAtMs ?? 0) <= options.ageMsMax)) continue;
      const result = await send(replica.connection, ["GET", key]);
      if (result instanceof ClientError || (result instanceof RespError && result.kind !== "WRONGTYPE")) continue;
      if (result instanceof RespError) throw errorFromReply(result, { node: addressName(replica.address) });
      const ageMs = freshAtMs === undefined ? undefined : performance.now() - freshAtMs;
      if (options.ageMsMax !== undefined && !((ageMs ?? Number.POSITIVE_INFINITY) <= options.ageMsMax)) continue;
      return { value: result as Uint8Array | null, ageMs, node: addressName(replica.address) };
    }
    const value = await this.#requests.run(
      { key, args: ["GET", key], writes: false },
      (reply) => reply,
      options,
      STALE_OPTIONS,
    );
    const leader = this.#requests.router.leaderOf(slot);
    return { value: value as Uint8Array | null, ageMs: 0, node: addressName(leader) };
  }

  #nearest(shard: string): ReplicaNode[] {
    const replicas = (this.#nodesByShard.get(shard) ?? []).map((address) => this.#replicaNode(address));
    return replicas.filter(({ connection }) => connection.usable).sort((a, b) => a.roundTripMs - b.roundTripMs);
  }

  #replicaNode(address: Address): ReplicaNode {
    const name = addressName(address);
    const known = this.#replicas.get(name);
    if (known?.connection.usable) return known;
    // The node may have restarted with older replicas, so a new connection starts without any known freshness.
    const connection = this.#requests.router.routes.open(address, false, {});
    connection.send(["READONLY"], () => {});
    const replica = { address, connection, roundTripMs: Number.POSITIVE_INFINITY, freshAtMs: new Map(), layout: "" };
    this.#replicas.set(name, replica);
    return replica;
  }

  async #pollLag(): Promise<void> {
    const { nodes } = this.#requests.router;
    const leaders = await Promise.all(nodes.ranges.map((range) => this.#leaderAppliedIndex(range)));
    const leaderIndexes = new Map(leaders.flatMap((leader) => (leader === undefined ? [] : [leader])));
    const nodesByShard = new Map<string, Address[]>();
    await Promise.all(
      nodes.all.map(async (address) => {
        const replica = this.#replicaNode(address);
        const sentAtMs = performance.now();
        const { layout, byRange } = appliedIndexes(address, await send(replica.connection, ["CLUSTER", "SHARDS"]));
        replica.roundTripMs = performance.now() - sentAtMs;
        if (layout !== replica.layout) replica.freshAtMs.clear();
        replica.layout = layout;
        for (const [shard, appliedIndex] of byRange) {
          nodesByShard.set(shard, [...(nodesByShard.get(shard) ?? []), address]);
          const leader = leaderIndexes.get(shard);
          if (leader?.layout === layout && appliedIndex >= leader.applied) replica.freshAtMs.set(shard, leader.atMs);
        }
      }),
    );
    for (const [name, { connection }] of this.#replicas) if (!connection.usable) this.#replicas.delete(name);
    this.#nodesByShard = nodesByShard;
    this.#polledAtMs = performance.now();
  }

  async #leaderAppliedIndex(range: SlotRange): Promise<[string, LeaderIndex] | undefined> {
    const connection = this.#requests.router.nodes.connection(range.leader);
    const atMs = performance.now();
    // A linearizable read proves that the node is the leader, and waits until it has applied all acknowledged writes.
    const proof = await send(connection, ["EXISTS", keyInSlot(range.from)]);
    if (typeof proof !== "number") return undefined;
    const shard = nameOf(range);
    const { layout, byRange } = appliedIndexes(range.leader, await send(connection, ["CLUSTER", "SHARDS"]));
    const applied = byRange.get(shard);
    return applied === undefined ? undefined : [shard, { layout, applied, atMs }];
  }
}

/** Returns the fields of a map reply, which RESP2 encodes as a flat array. */
function fieldsOf(value: RespValue | undefined): Map<string, RespValue> {
  if (value instanceof RespMap) return new Map(value.entries.map(([key, field]) => [textOf(key), field]));
  const items = Array.isArray(value) ? (value as readonly RespValue[]) : [];
  return new Map(items.flatMap((key, at) => (at % 2 === 0 ? [[textOf(key), items[at + 1] as RespValue]] : [])));
}

/** Extracts the queried node's applied index for each shard from CLUSTER SHARDS. A node reports only its own index. */
function appliedIndexes(queried: Address, reply: CommandResult): AppliedIndexes {
  const byRange = new Map<string, number>();
  let layout = "";
  for (const shard of Array.isArray(reply) ? (reply as readonly RespValue[]) : []) {
    const fields = fieldsOf(shard);
    const slots = (fields.get("slots") ?? []) as readonly number[];
    layout += `${slots.join()};`;
    for (const node of (fields.get("nodes") ?? []) as readonly RespValue[]) {
      const of = fieldsOf(node);
      const port = Number(of.get("port") ?? of.get("tls-port"));
      const appliedIndex = Number(of.get("replication-offset"));
      if (port !== queried.port || textOf(of.get("endpoint")) !== queried.host || appliedIndex === 0) continue;
      for (let at = 0; at + 1 < slots.length; at += 2) byRange.set(`${slots[at]}-${slots[at + 1]}`, appliedIndex);
    }
  }
  return { layout, byRange };
}

const keys = new Map<number, Uint8Array>();

/**
 * Finds a key that hashes to `slot` by brute force. The result is cached, because the search takes thousands of tries.
 */
function keyInSlot(slot: number): Uint8Array {
  let key = keys.get(slot);
  for (let n = 0; key === undefined; n += 1) {
    const candidate = Buffer.from(n.toString(36));
    if (keySlot(candidate) === slot) key = candidate;
  }
  keys.set(slot, key);
  return key;
}
