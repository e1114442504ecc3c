import { ClientError, type ClusterConnections, keySlot, RespError } from "@sherd/client";
import type { ClusterFile } from "../../packages/server/src/planning/index.ts";
import { bootstrapPlan } from "../../packages/server/src/planning/plan.ts";
import type { TestCluster } from "./cluster.ts";
import type { Forwarders } from "./forwarders.ts";

const VALUE_FILLER = "x".repeat(60);
/**
 * The server errors after which a write may still take effect. All other errors mean that the write was not applied.
 */
const UNKNOWN_KINDS = new Set(["INDETERMINATE"]);

/** The history of one key. A single loop writes and reads the key, so the valid results of a read are known exactly. */
interface KeyHistory {
  readonly key: string;
  readonly shard: number;
  attempted: number;
  acknowledged: number;
  /** The writes with an unknown outcome. Each may take effect at any time, so a read may always return its value. */
  readonly unknown: Set<number>;
  acknowledgedAtMs: number;
}

/** Returns `perShard` keys for each shard, based on the slot assignment at bootstrap. */
export function keysOfShards(file: ClusterFile, perShard: number): { key: string; shard: number }[] {
  const { shards } = bootstrapPlan(file);
  const keys: { key: string; shard: number }[] = [];
  for (const shard of shards) {
    let found = 0;
    for (let n = 0; found < perShard; n += 1) {
      const key = `key-${n}`;
      const slot = keySlot(new TextEncoder().encode(key));
      if (!shard.slots.some((range) => slot >= range.from && slot <= range.to)) continue;
      keys.push({ key, shard: shard.group });
      found += 1;
    }
  }
  return keys;
}

/**
 * A workload that writes sequence numbers to its keys and reads each back until it is stopped. Writes follow
 * redirections to the leader. Every second read goes to an arbitrary node, which forwards it.
 *
 * A read must return the last acknowledged write or a write with an unknown outcome. An older value means a lost write
 * or a stale read. Any other value comes from a write that was reported as definitely failed.
 */
export class Load {
  readonly #connections: ClusterConnections;
  readonly #forwarders: Forwarders;
  readonly #keys: KeyHistory[];
  readonly #pauseMs: number;
  readonly #listeners = new Set<(history: KeyHistory, invokedAtMs: number) => void>();
  #loops: Promise<void>[] = [];
  #stopped = false;
  /** Descriptions of invalid reads, each with its key and values. The test must check that there are none. */
  readonly violations: string[] = [];
  /** The number of errors that the clients received, by error code. */
  readonly errors: Map<string, number> = new Map();

  /** `pauseMs` is the pause after each write and read of a key. It limits the load in tests that run for minutes. */
  constructor(cluster: Pick<TestCluster, "file" | "connect" | "forwarders">, perShard = 4, pauseMs = 0) {
    this.#pauseMs = pauseMs;
    this.#connections = cluster.connect();
    this.#forwarders = cluster.forwarders();
    this.#keys = keysOfShards(cluster.file, perShard).map((key) => ({
      ...key,
      attempted: 0,
      acknowledged: 0,
      unknown: new Set(),
      acknowledgedAtMs: 0,
    }));
  }

  get acknowledged(): number {
    return this.#keys.reduce((sum, history) => sum + history.acknowledged, 0);
  }

  start(): void {
    this.#loops = this.#keys.map((history) => this.#run(history));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#loops);
  }

  /** Stops the workload without waiting for replies. Use it instead of `stop` when nodes are down. */
  async abandon(): Promise<void> {
    this.#stopped = true;
    this.#connections.destroy();
    this.#forwarders.destroy();
    await Promise.all(this.#loops);
  }

  /** Resolves when `count` more writes have been acknowledged. */
  async acknowledge(count: number): Promise<void> {
    let left = count;
    await this.#until(() => {
      left -= 1;
      return left <= 0;
    });
  }

  /** Resolves when each of the shards has acknowledged a write that was sent after this call. */
  async everyShardWrites(shards: readonly number[]): Promise<void> {
    const since = performance.now();
    const waiting = new Set(shards);
    if (waiting.size === 0) return;
    await this.#until((history, invokedAtMs) => {
      if (invokedAtMs >= since) waiting.delete(history.shard);
      return waiting.size === 0;
    });
  }

  /** Reads every key through `connections`, and adds errors and invalid values to `violations`. */
  async verify(connections: ClusterConnections): Promise<void> {
    await Promise.all(
      this.#keys.map(async (history) => {
        const value = await connections.call(new TextEncoder().encode(history.key), ["GET", history.key]);
        if (value instanceof RespError) this.violations.push(`GET ${history.key}: ${value.message}`);
        else this.#checkRead(history, history.acknowledged, value);
      }),
    );
  }

  #until(done: (history: KeyHistory, invokedAtMs: number) => boolean): Promise<void> {
    return new Promise((resolve) => {
      const listener = (history: KeyHistory, invokedAtMs: number): void => {
        if (!done(history, invokedAtMs)) return;
        this.#listeners.delete(listener);
        resolve();
      };
      this.#listeners.add(listener);
    });
  }

  async #run(history: KeyHistory): Promise<void> {
    const key = new TextEncoder().encode(history.key);
    while (!this.#stopped) {
      await this.#write(key, history);
      await this.#read(key, history);
      if (this.#pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, this.#pauseMs));
    }
  }

  async #write(key: Uint8Array, history: KeyHistory): Promise<void> {
    history.attempted += 1;
    const sequence = history.attempted;
    const invokedAtMs = performance.now();
    try {
      const reply = await this.#connections.call(key, ["SET", key, `${sequence}:${VALUE_FILLER}`]);
      if (reply instanceof RespError) {
        this.#count(reply.kind);
        if (UNKNOWN_KINDS.has(reply.kind)) history.unknown.add(sequence);
        return;
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#count(error.code);
      if (error.outcome === "unknown") history.unknown.add(sequence);
      return;
    }
    history.acknowledged = sequence;
    history.acknowledgedAtMs = performance.now();
    for (const listener of this.#listeners) listener(history, invokedAtMs);
  }

  async #read(key: Uint8Array, history: KeyHistory): Promise<void> {
    const acknowledged = history.acknowledged;
    const forwarded = history.attempted % 2 === 0;
    try {
      const value = await (forwarded ? this.#forwarders.call(["GET", key]) : this.#connections.call(key, ["GET", key]));
      if (value instanceof RespError) this.#count(value.kind);
      else this.#checkRead(history, acknowledged, value);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // A forwarded read is expected to fail if its node is down. Only the errors of the routing client are counted.
      if (!forwarded) this.#count(error.code);
    }
  }

  #checkRead(history: KeyHistory, acknowledged: number, value: unknown): void {
    const text = value instanceof Uint8Array ? new TextDecoder().decode(value) : undefined;
    const sequence = text === undefined ? 0 : Number(text.split(":")[0]);
    if (sequence === acknowledged || history.unknown.has(sequence)) return;
    this.violations.push(
      `${history.key} of shard ${history.shard}: read ${text === undefined ? "nothing" : sequence} after write ${acknowledged} was acknowledged (${history.attempted} tried, unknown: ${[...history.unknown].slice(-5).join(" ")})`,
    );
  }

  #count(kind: string): void {
    this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1);
  }
}
