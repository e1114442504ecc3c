import { type ClusterConnections, RespConnection, RespError, type RespValue } from "@sherd/client";
import type { TestCluster } from "./cluster.ts";
import { keysOfShards } from "./load.ts";

const PER_SHARD = 4;

/** Returns a stored value as text, and any other reply in a readable form. */
export function textOf(reply: RespValue): string {
  if (reply instanceof Uint8Array) return new TextDecoder().decode(reply);
  return reply instanceof RespError ? reply.message : JSON.stringify(reply);
}

/** A key that is incremented continuously. Each reply must be one more than the last acknowledged value. */
class Counter {
  readonly key: string;
  count = 0;
  /** The number of definite failures, after which the increment has not been applied and never will be. */
  refused = 0;
  readonly wrong: string[] = [];

  constructor(key: string) {
    this.key = key;
  }

  take(reply: RespValue): void {
    if (reply === this.count + 1) this.count += 1;
    else if (reply instanceof RespError && reply.kind === "CLUSTERDOWN") this.refused += 1;
    else {
      this.wrong.push(`${this.key} after ${this.count}: ${textOf(reply)}`);
    }
  }
}

/**
 * Increments keys of all shards through one node at a time. While that node runs, it must report the definite outcome
 * of each increment, whatever happens to the other nodes.
 */
export class Counters {
  readonly #cluster: TestCluster;
  readonly #counters: readonly Counter[];
  readonly #listeners: Set<() => void> = new Set();
  #connections: readonly RespConnection[] = [];
  #running: Promise<void>[] = [];
  #stopped = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#counters = keysOfShards(cluster.file, PER_SHARD).map(({ key }) => new Counter(`count ${key} {${key}}`));
  }

  get acknowledged(): number {
    return this.#counters.reduce((sum, { count }) => sum + count, 0);
  }

  get refused(): number {
    return this.#counters.reduce((sum, { refused }) => sum + refused, 0);
  }

  /** Descriptions of unexpected replies. The test must check that there are none. */
  get wrong(): string[] {
    return this.#counters.flatMap(({ wrong }) => wrong);
  }

  /** Waits for the replies to the increments in flight, and then continues through the named node. */
  async through(name: string): Promise<void> {
    await this.stop();
    const { host, respPort: port } = this.#cluster.node(name);
    this.#connections = Array.from({ length: PER_SHARD }, () => new RespConnection({ host, port }));
    this.#stopped = false;
    this.#running = this.#counters.map((counter, at) =>
      this.#run(counter, this.#connections[at % PER_SHARD] as RespConnection),
    );
  }

  async #run(counter: Counter, connection: RespConnection): Promise<void> {
    while (!this.#stopped) {
      counter.take(await connection.call(["INCR", counter.key]));
      for (const listener of this.#listeners) listener();
    }
  }

  /** Resolves when `count` more increments have been acknowledged. */
  more(count: number): Promise<void> {
    return new Promise((resolve) => {
      const target = this.acknowledged + count;
      const look = (): void => {
        if (this.acknowledged < target) return;
        this.#listeners.delete(look);
        resolve();
      };
      this.#listeners.add(look);
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    for (const connection of this.#connections) connection.destroy();
  }

  /** Describes each key whose stored value differs from the number of its acknowledged increments. */
  async differences(reader: ClusterConnections): Promise<string[]> {
    const found = await Promise.all(
      this.#counters.map(async ({ key, count }) => {
        const value = await reader.call(new TextEncoder().encode(key), ["GET", key]);
        const text = textOf(value);
        return text === String(count) ? [] : [`${key}: ${text} instead of ${count}`];
      }),
    );
    return found.flat();
  }
}
