import type { Answer, RespConnection } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { refusal } from "./failures.ts";
import { SURVEY_MS } from "./limits.ts";
import { keySlot, RespError, RespMap, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import type { Args } from "./routing/index.ts";
import { type Address, addressName, type SlotRange } from "./slot-map.ts";
import { textOf } from "./strings.ts";

/** Options of `Client.getStale`. */
export interface StaleOptions extends CallOptions {
  /**
   * The maximum staleness, in milliseconds. If no replica is known to be this fresh, the client reads from the leader.
   * By default any staleness is accepted, even an unknown one.
   */
  readonly ageMsMax?: number;
}

/** The result of `Client.getStale`. */
export interface StaleValue<V> {
  /** The value, or null if the key does not exist on the replica. */
  readonly value: V | null;
  /**
   * An upper bound on staleness: the value reflects every write that was acknowledged at least this many milliseconds
   * ago. It is undefined if the replica's lag is not known yet.
   */
  readonly ageMs: number | undefined;
  /** `host:port` of the node that replied. */
  readonly node: string;
}

/** The client's view of a node that serves stale reads. */
interface Reader {
  readonly address: Address;
  readonly connection: RespConnection;
  /** The round-trip time of the last poll. */
  distanceMs: number;
  /** For each shard, a time such that the node's replica has applied every write acknowledged before it. */
  readonly freshAtMs: Map<string, number>;
}

const nameOf = ({ from, to }: SlotRange): string => `${from}-${to}`;

const ask = (connection: RespConnection, args: Args): Promise<Answer> =>
  new Promise((resolve) => connection.send(args, resolve));

/**
 * Serves reads from replicas (follower reads) with bounded staleness. While such reads are being made, the client polls
 * replica lag once a second: it fetches the leader's applied index, and then each replica's. A replica that has reached
 * the leader's index has every write that was acknowledged before the leader was polled. That stays true until the node
 * restarts, which the client detects as a closed connection.
 */
export class StaleReads {
  readonly #requests: Requests;
  readonly #readers = new Map<string, Reader>();
  /** The nodes that have a replica of each shard, according to the latest poll. */
  #members = new Map<string, readonly Address[]>();
  #survey: Promise<void> | undefined;
  #surveyedAtMs = Number.NEGATIVE_INFINITY;

  constructor(requests: Requests) {
    this.#requests = requests;
    requests.router.dependants.add(() => {
      for (const { connection } of this.#readers.values()) connection.destroy();
    });
  }

  async get(key: Uint8Array, options: StaleOptions): Promise<StaleValue<Uint8Array>> {
    const late = new Deadline(options.timeoutMs ?? this.#requests.timeoutMs, options.signal, "not-done");
    try {
      return await late.before(this.#get(key, options));
    } finally {
      late.end();
    }
  }

  async #get(key: Uint8Array, options: StaleOptions): Promise<StaleValue<Uint8Array>> {
    if (performance.now() - this.#surveyedAtMs > SURVEY_MS) {
      this.#survey ??= this.#look().finally(() => {
        this.#survey = undefined;
      });
      // Only the first read waits for the poll. Later reads use the previous poll's results.
      if (this.#members.size === 0) await this.#survey;
    }
    const slot = keySlot(key);
    const range = this.#requests.router.nodes.ranges.find(({ from, to }) => from <= slot && slot <= to);
    const shard = range === undefined ? "" : nameOf(range);
    for (const reader of this.#nearest(shard)) {
      const freshAtMs = reader.freshAtMs.get(shard);
      if (options.ageMsMax !== undefined && !(performance.now() - (freshAtMs ?? 0) <= options.ageMsMax)) continue;
      const answer = await ask(reader.connection, ["GET", key]);
      if (answer instanceof ClientError || (answer instanceof RespError && answer.kind !== "WRONGTYPE")) continue;
      if (answer instanceof RespError) throw refusal(answer, { node: addressName(reader.address) });
      const ageMs = freshAtMs === undefined ? undefined : performance.now() - freshAtMs;
      if (options.ageMsMax !== undefined && !((ageMs ?? Number.POSITIVE_INFINITY) <= options.ageMsMax)) continue;
      return { value: answer as Uint8Array | null, ageMs, node: addressName(reader.address) };
    }
    const value = await this.#requests.run({ key, args: ["GET", key], writes: false }, (reply) => reply, options);
    const leader = this.#requests.router.leaderOf(slot);
    return { value: value as Uint8Array | null, ageMs: 0, node: addressName(leader) };
  }

  #nearest(shard: string): Reader[] {
    const readers = (this.#members.get(shard) ?? []).map((address) => this.#reader(address));
    return readers.filter(({ connection }) => connection.usable).sort((a, b) => a.distanceMs - b.distanceMs);
  }

  #reader(address: Address): Reader {
    const name = addressName(address);
    const known = this.#readers.get(name);
    if (known?.connection.usable) return known;
    // The node may have restarted with older replicas, so a new connection starts without any known freshness.
    const connection = this.#requests.router.ways.open(address, false, {});
    connection.send(["READONLY"], () => {});
    const reader = { address, connection, distanceMs: Number.POSITIVE_INFINITY, freshAtMs: new Map() };
    this.#readers.set(name, reader);
    return reader;
  }

  async #look(): Promise<void> {
    const { nodes } = this.#requests.router;
    const leaders = await Promise.all(nodes.ranges.map((range) => this.#leaderPosition(range)));
    const positions = new Map(leaders.flatMap((leader) => (leader === undefined ? [] : [leader])));
    const members = new Map<string, Address[]>();
    await Promise.all(
      nodes.all.map(async (address) => {
        const reader = this.#reader(address);
        const askedAtMs = performance.now();
        const applied = appliedBy(address, await ask(reader.connection, ["CLUSTER", "SHARDS"]));
        reader.distanceMs = performance.now() - askedAtMs;
        for (const [shard, position] of applied) {
          members.set(shard, [...(members.get(shard) ?? []), address]);
          const leader = positions.get(shard);
          if (leader !== undefined && position >= leader.applied) reader.freshAtMs.set(shard, leader.atMs);
        }
      }),
    );
    this.#members = members;
    this.#surveyedAtMs = performance.now();
  }

  /** Fetches the leader's applied index, which covers every write that was acknowledged before `atMs`. */
  async #leaderPosition(range: SlotRange): Promise<[string, { applied: number; atMs: number }] | undefined> {
    const connection = this.#requests.router.nodes.connection(range.leader);
    const atMs = performance.now();
    // A linearizable read proves that the node is the leader, and waits until it has applied all acknowledged writes.
    const proof = await ask(connection, ["EXISTS", keyIn(range.from)]);
    if (typeof proof !== "number") return undefined;
    const shard = nameOf(range);
    const applied = appliedBy(range.leader, await ask(connection, ["CLUSTER", "SHARDS"])).get(shard);
    return applied === undefined ? undefined : [shard, { applied, atMs }];
  }
}

/** Returns the fields of a map reply, which RESP2 encodes as a flat array. */
function fieldsOf(value: RespValue | undefined): Map<string, RespValue> {
  if (value instanceof RespMap) return new Map(value.entries.map(([key, field]) => [textOf(key), field]));
  const items = Array.isArray(value) ? (value as readonly RespValue[]) : [];
  return new Map(items.flatMap((key, at) => (at % 2 === 0 ? [[textOf(key), items[at + 1] as RespValue]] : [])));
}

/** Extracts the queried node's applied index for each shard from CLUSTER SHARDS. A node reports only its own index. */
function appliedBy(asked: Address, reply: Answer): Map<string, number> {
  const applied = new Map<string, number>();
  if (!Array.isArray(reply)) return applied;
  for (const shard of reply as readonly RespValue[]) {
    const fields = fieldsOf(shard);
    const slots = (fields.get("slots") ?? []) as readonly number[];
    for (const node of (fields.get("nodes") ?? []) as readonly RespValue[]) {
      const of = fieldsOf(node);
      const port = Number(of.get("port") ?? of.get("tls-port"));
      const position = Number(of.get("replication-offset"));
      if (port !== asked.port || textOf(of.get("endpoint")) !== asked.host || position === 0) continue;
      for (let at = 0; at + 1 < slots.length; at += 2) applied.set(`${slots[at]}-${slots[at + 1]}`, position);
    }
  }
  return applied;
}

const keys = new Map<number, Uint8Array>();

/**
 * Finds a key that hashes to `slot` by brute force. The result is cached, because the search takes thousands of tries.
 */
function keyIn(slot: number): Uint8Array {
  let key = keys.get(slot);
  for (let n = 0; key === undefined; n += 1) {
    const candidate = Buffer.from(n.toString(36));
    if (keySlot(candidate) === slot) key = candidate;
  }
  keys.set(slot, key);
  return key;
}
