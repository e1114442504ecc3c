import { RespConnection, RespError } from "@sherd/client";
import type { NodeSpec } from "./process-cluster.ts";
import { type LatencySummary, summarizeLatencies } from "./statistics.ts";

/** The pause between a bystander's requests. Bystanders are light background traffic, not a benchmark. */
const PAUSE_MS = 4;
/**
 * How long to retry while a shard has no leader. One attempt fails after 3 s; the rest allows for an overloaded host.
 */
const LEADER_WAIT_MS_MAX = 30_000;
/** A bystander waits while a node applies a command of the maximum size. */
const REPLY_TIMEOUT_MS = 120_000;
/** Transient errors. They are not wrong results, and the request can be retried. */
const TRANSIENT_ERRORS = new Set(["CLUSTERDOWN", "TRYAGAIN", "INDETERMINATE"]);

type Target = Pick<NodeSpec, "host" | "respPort">;

/**
 * Well-behaved background clients, spread over the given nodes. Each writes increasing numbers to its own keys, reads
 * them back, and records the latencies.
 */
export class Bystanders {
  readonly #nodes: readonly Target[];
  readonly #loops: Promise<void>[] = [];
  readonly #connections: RespConnection[] = [];
  readonly #keysEach: number;
  /** The last acknowledged value of each key. */
  readonly #values: Map<string, number> = new Map();
  readonly #latenciesMs: number[] = [];
  #longestMs = 0;
  #stopped = false;
  /** Descriptions of incorrect replies. Any entry fails the run. */
  readonly wrong: string[] = [];
  /** Counts transient errors by message. They mean that a leader was lost or a node was overloaded. */
  readonly refused: Map<string, number> = new Map();
  acknowledged = 0;

  constructor(nodes: readonly Target[], count: number, keysEach = 1) {
    this.#nodes = nodes;
    this.#keysEach = keysEach;
    for (let id = 0; id < count; id += 1) this.#loops.push(this.#run(id));
  }

  /** Summarizes the latencies since the last call. */
  takeLatencies(): LatencySummary {
    return summarizeLatencies(this.#latenciesMs.splice(0), 2);
  }

  /** Returns the highest latency among the requests that completed since the last call of this method. */
  takeLongestMs(): number {
    const longestMs = this.#longestMs;
    this.#longestMs = 0;
    return Number(longestMs.toFixed(1));
  }

  /** Stops the clients, and throws if any of them has received an error or an incorrect reply. */
  async stopAndCheck(): Promise<void> {
    await this.stop();
    const failures = [...this.wrong, ...this.refused.keys()];
    if (failures.length > 0) throw new Error(`the bystanders were disturbed:\n${failures.join("\n")}`);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#loops);
    for (const connection of this.#connections) connection.destroy();
  }

  /** Reads every key through `node`, and adds missing or stale values to `wrong`. */
  async verify(node: NodeSpec): Promise<void> {
    const connection = new RespConnection({ host: node.host, port: node.respPort, replyTimeoutMs: REPLY_TIMEOUT_MS });
    for (const [key, value] of this.#values) {
      const found = await this.#read(connection, key);
      if (!(Number(found) >= value)) this.wrong.push(`${key} is ${found}; ${value} was acknowledged`);
    }
    connection.destroy();
  }

  /** Reads a key. A transient error says nothing about the key, so the read is retried until there is a leader. */
  async #read(connection: RespConnection, key: string): Promise<string> {
    const untilMs = performance.now() + LEADER_WAIT_MS_MAX;
    for (;;) {
      const reply = await connection.call(["GET", key]).catch(describeError);
      if (!(reply instanceof RespError)) return text(reply);
      if (!TRANSIENT_ERRORS.has(reply.kind) || performance.now() > untilMs) return reply.message;
      this.refused.set(reply.message, (this.refused.get(reply.message) ?? 0) + 1);
    }
  }

  async #run(id: number): Promise<void> {
    const node = this.#nodes[id % this.#nodes.length] as Target;
    const connection = new RespConnection({ host: node.host, port: node.respPort, replyTimeoutMs: REPLY_TIMEOUT_MS });
    this.#connections.push(connection);
    for (let value = 1; !this.#stopped; value += 1) {
      const key = `bystander:${id * this.#keysEach + (value % this.#keysEach)}`;
      await this.#request(connection, ["SET", key, String(value)], "OK");
      this.acknowledged += 1;
      this.#values.set(key, value);
      await this.#request(connection, ["GET", key], String(value));
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  async #request(connection: RespConnection, args: string[], expected: string): Promise<void> {
    const startedMs = performance.now();
    const reply = await connection.call(args).catch(describeError);
    const tookMs = performance.now() - startedMs;
    this.#latenciesMs.push(tookMs);
    this.#longestMs = Math.max(this.#longestMs, tookMs);
    if (reply instanceof RespError && TRANSIENT_ERRORS.has(reply.kind)) {
      this.refused.set(reply.message, (this.refused.get(reply.message) ?? 0) + 1);
      return this.#request(connection, args, expected);
    }
    const answer = text(reply);
    if (answer === expected) return;
    this.wrong.push(`${args.join(" ")} through ${connection.port}: ${answer} instead of ${expected}`);
    this.#stopped = true;
  }
}

const describeError = (error: Error): string => `(${error.message})`;
const text = (value: unknown): string => (value instanceof Uint8Array ? Buffer.from(value).toString() : String(value));
