import { RespConnection } from "@sherd/client";
import type { TestCluster } from "./cluster.ts";
import { textOf } from "./counters.ts";

const COUNT = 1_500;
const FILLER = "0123456789abcdef".repeat(512);
/** The number of requests in flight. */
const AT_ONCE = 100;

/** A data set for the upgrade tests. It is large enough that rewriting it causes compactions in both versions. */
export class Rows {
  readonly #cluster: TestCluster;
  #generation = 0;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  #valueOf = (at: number): string => `${this.#generation}:${at}:${FILLER}`;

  /** Overwrites every key with a new value. */
  async write(): Promise<void> {
    this.#generation += 1;
    const clients = this.#cluster.connect();
    await this.#each(async (key, at) => {
      const reply = await clients.call(new TextEncoder().encode(key), ["SET", key, this.#valueOf(at)]);
      if (reply !== "OK") throw new Error(`SET ${key}: ${textOf(reply)}`);
    });
  }

  /** Reads every key from the node's local replicas, and describes each value that differs from the last write. */
  async differences(name: string): Promise<string[]> {
    const { host, clusterPort: port } = this.#cluster.node(name);
    const connection = await RespConnection.open({ host, port });
    const different: string[] = [];
    try {
      await connection.call(["READONLY"]);
      await this.#each(async (key, at) => {
        const value = await connection.call(["GET", key]);
        const text = textOf(value);
        if (text !== this.#valueOf(at)) different.push(`${key}: ${text.slice(0, 80)}`);
      });
    } finally {
      connection.destroy();
    }
    return different;
  }

  async #each(action: (key: string, at: number) => Promise<void>): Promise<void> {
    for (let from = 0; from < COUNT; from += AT_ONCE) {
      await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => action(`row-${from + at}`, from + at)));
    }
  }
}
