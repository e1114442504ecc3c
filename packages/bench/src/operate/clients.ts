import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { ClientError, type CommandResult, RespConnection, RespError } from "@sherd/client";
import { type LatencySummary, summarizeLatencies } from "@sherd/testkit";
import { pipeline } from "../pipeline.ts";
import { BULK_VALUE_BYTES, bulkKeyAt, isValueOf, KEPT_EVERY, keyAt, newValueOf, noise, textOf } from "./keys.ts";

const WRITES_PER_TICK = 20;
const READS_PER_TICK = 5;
/** A stall should count as latency, so the connections must not refuse the requests that pile up. */
const LIMITS = { replyTimeoutMs: 60_000, inflightMax: 100_000, unsentBytesMax: 2 ** 30 };
/** The newest acknowledged writes of this many keys are read back. */
const CHECKED_WRITES_MAX = 100_000;

export interface ClientLoad {
  /** The number of keys that have been loaded. */
  readonly keys: number;
  readonly writesPerSecond: number;
}

export interface ClientFigures extends LatencySummary {
  readonly writesPerSecond: number;
  /** The requests that got an error or lost their connection. */
  readonly failed: number;
}

/**
 * An open-loop load with a read for every four writes, on random keys that are never deleted. A latency counts
 * from the time at which the request was due.
 */
export class Clients {
  readonly #port: number;
  readonly #keys: number;
  readonly #writesPerSecond: number;
  readonly #tickMs: number;
  readonly #bulkPerTick: number;
  readonly #connections = new Map<string, RespConnection>();
  readonly #acknowledged = new Map<string, string>();
  readonly #latenciesMs: number[] = [];
  readonly #failures = new Map<string, number>();
  readonly #running: Promise<void>;
  #wrongKey: string | undefined;
  #bulkSent = 0;
  #inFlight = 0;
  #isStopped = false;

  /** `bulkMibPerSecond` adds large writes on a connection of their own. */
  constructor(port: number, { keys, writesPerSecond }: ClientLoad, bulkMibPerSecond: number) {
    this.#port = port;
    this.#keys = keys;
    this.#writesPerSecond = writesPerSecond;
    this.#tickMs = (1_000 * WRITES_PER_TICK) / writesPerSecond;
    this.#bulkPerTick = (bulkMibPerSecond * 2 ** 20 * this.#tickMs) / 1_000 / BULK_VALUE_BYTES;
    this.#running = this.#run();
  }

  async stop(): Promise<ClientFigures> {
    this.#isStopped = true;
    await this.#running;
    for (const [message, count] of this.#failures) process.stderr.write(`${count} requests failed: ${message}\n`);
    const failed = [...this.#failures.values()].reduce((sum, count) => sum + count, 0);
    return { ...summarizeLatencies(this.#latenciesMs, 1), writesPerSecond: this.#writesPerSecond, failed };
  }

  /** Throws if a read was wrong or an acknowledged write is lost. Call it after `stop`. */
  async check(): Promise<void> {
    if (this.#wrongKey !== undefined) throw new Error(`a client has read a wrong value of ${this.#wrongKey}`);
    const all = [...this.#acknowledged];
    const writes = all.filter((_, at) => at % Math.ceil(all.length / CHECKED_WRITES_MAX) === 0);
    await pipeline(
      this.#port,
      writes.length,
      (at) => ["GET", writes[at]?.[0] as string],
      (reply, at) => textOf(reply) === writes[at]?.[1],
    );
  }

  async #run(): Promise<void> {
    const startedMs = performance.now();
    for (let tick = 0; !this.#isStopped; tick += 1) {
      const dueMs = startedMs + tick * this.#tickMs;
      await delay(Math.max(0, dueMs - performance.now()));
      for (let at = 0; at < WRITES_PER_TICK; at += 1) this.#write(dueMs);
      for (let at = 0; at < READS_PER_TICK; at += 1) this.#read(dueMs);
      for (; this.#bulkSent < tick * this.#bulkPerTick; this.#bulkSent += 1)
        this.#send("bulk", ["SET", bulkKeyAt(this.#bulkSent), noise(BULK_VALUE_BYTES)], dueMs, () => {});
    }
    while (this.#inFlight > 0) await delay(this.#tickMs);
    for (const connection of this.#connections.values()) connection.destroy();
  }

  #randomKey(): string {
    return keyAt(randomInt(this.#keys / KEPT_EVERY) * KEPT_EVERY);
  }

  #write(dueMs: number): void {
    const key = this.#randomKey();
    const value = newValueOf(key);
    this.#send("writes", ["SET", key, value], dueMs, (reply) => {
      if (reply === "OK") this.#acknowledged.set(key, value);
      // A failed write may have taken effect.
      else this.#acknowledged.delete(key);
    });
  }

  #read(dueMs: number): void {
    const key = this.#randomKey();
    this.#send("reads", ["GET", key], dueMs, (reply) => {
      if (!isFailure(reply) && !isValueOf(key, textOf(reply))) this.#wrongKey = key;
    });
  }

  #send(client: string, command: readonly string[], dueMs: number, done: (reply: CommandResult) => void): void {
    let connection = this.#connections.get(client);
    if (connection?.usable !== true) {
      connection = new RespConnection({ host: "127.0.0.1", port: this.#port, ...LIMITS });
      this.#connections.set(client, connection);
    }
    this.#inFlight += 1;
    connection.send(command, (reply) => {
      this.#inFlight -= 1;
      if (isFailure(reply)) this.#failures.set(reply.message, (this.#failures.get(reply.message) ?? 0) + 1);
      else this.#latenciesMs.push(performance.now() - dueMs);
      done(reply);
    });
  }
}

const isFailure = (reply: CommandResult): reply is ClientError | RespError =>
  reply instanceof ClientError || reply instanceof RespError;
