import { performance } from "node:perf_hooks";
import { ClientError, type CommandResult, RespConnection, RespError } from "@sherd/client";
import { type LatencySummary, summarizeLatencies } from "@sherd/testkit";

const PAUSE_MS = 2;
/** The number of keys that the bystander uses. They are spread over all shards. */
export const KEYS = 64;

/** Background clients that write and read keys without a TTL, one request at a time each, and record the latencies. */
export class Bystander {
  readonly #host: string;
  readonly #port: number;
  readonly #latenciesMs: number[] = [];
  #longestMs = 0;
  #stopped = false;
  readonly #ended: Promise<unknown>;

  constructor(host: string, port: number, clients = 1) {
    this.#host = host;
    this.#port = port;
    this.#ended = Promise.all(Array.from({ length: clients }, () => this.#run()));
  }

  /** Returns the latencies since the last call. */
  take(): LatencySummary {
    return summarizeLatencies(this.#latenciesMs.splice(0), 2);
  }

  /** Returns the highest latency among the requests that completed since the last call of this method. */
  takeLongestMs(): number {
    const longestMs = this.#longestMs;
    this.#longestMs = 0;
    return Number(longestMs.toFixed(1));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#ended;
  }

  async #run(): Promise<void> {
    const connection = await RespConnection.open({ host: this.#host, port: this.#port });
    for (let at = 0; !this.#stopped; at += 1) {
      const key = `stays:${at % KEYS}`;
      await this.#timed(connection, ["SET", key, String(at)]);
      await this.#timed(connection, ["GET", key]);
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    connection.close();
  }

  async #timed(connection: RespConnection, args: readonly string[]): Promise<void> {
    const beganMs = performance.now();
    const reply: CommandResult = await connection.call(args);
    const waitedMs = performance.now() - beganMs;
    this.#latenciesMs.push(waitedMs);
    if (waitedMs > this.#longestMs) this.#longestMs = waitedMs;
    if (reply instanceof RespError || reply instanceof ClientError) throw reply;
  }
}
