import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { HOST } from "../redis/load.ts";
import { Backlog, payloadOf, RETRY_DELAY_MS } from "./backlog.ts";
import { ask, type Command, fillRange, type Load, type Meter, type Ports, requireEqual } from "./load.ts";

const QUEUE = "mail";
const WORKERS = 2;
const CONCURRENCY = 50;
const JOB_OPTIONS = { backoff: { type: "fixed", delay: RETRY_DELAY_MS }, attempts: 3, removeOnComplete: true };
const FAILURE = "the first attempt fails";
/** The score of a delayed job is its due time multiplied by this. */
const SCORES_PER_MS = 4_096;

interface Job {
  readonly id: string;
  readonly attemptsMade: number;
  readonly data: { readonly text?: string };
}

/** The part of BullMQ that the load uses. */
interface BullMQ {
  readonly Queue: new (
    name: string,
    options: object,
  ) => EventEmitter & { add(name: string, data: object, options: object): Promise<unknown>; close(): Promise<void> };
  readonly Worker: new (
    name: string,
    work: (job: Job) => Promise<void>,
    options: object,
  ) => EventEmitter & { close(force: boolean): Promise<void> };
}

const keyOf = (name: string | number): string => `bull:${QUEUE}:${name}`;

/** Writes the hash that `Queue.add` writes, with the changes in `fields`. */
function jobCommand(id: number, fields: Record<string, string | number> = {}): Command {
  const [data, opts] = [JSON.stringify({ text: payloadOf(id) }), JSON.stringify(JOB_OPTIONS)];
  const all = { name: "send", data, opts, timestamp: Date.now(), delay: 0, priority: 0, ...fields };
  return ["HSET", keyOf(id), ...Object.entries(all).flat().map(String)];
}

/** BullMQ's own workers and producer, on a backlog that is written directly. */
export class BullMqLoad implements Load {
  readonly title: string;
  readonly unit = "jobs";
  readonly #backlog: Backlog;

  constructor(scale: number) {
    this.#backlog = new Backlog(scale);
    this.title = `BullMQ, ${this.#backlog.title}`;
  }

  async fill(port: number): Promise<void> {
    const backlog = this.#backlog;
    // Every worker sends this. A server that refuses it, as Kvrocks 2.14 does, need not be filled first.
    await ask(port, ["XTRIM", keyOf("events"), "MAXLEN", "~", "10000"]);
    await fillRange(port, [1, backlog.waiting], (ids) => [
      ...ids.map((id) => jobCommand(id)),
      ["LPUSH", keyOf("wait"), ...ids.map(String)],
    ]);
    const nowMs = Date.now();
    const stacktrace = JSON.stringify([`Error: ${FAILURE}`]);
    const failed = { processedOn: nowMs, ats: 1, failedReason: FAILURE, stacktrace, atm: 1 };
    const scoreOf = (id: number): string => `${(nowMs + backlog.delayMsOf(id)) * SCORES_PER_MS}`;
    await fillRange(port, [backlog.waiting + 1, backlog.size], (ids) => [
      ...ids.map((id) => jobCommand(id, { ...failed, delay: backlog.delayMsOf(id) })),
      ["ZADD", keyOf("delayed"), ...ids.flatMap((id) => [scoreOf(id), `${id}`])],
    ]);
    await ask(port, ["SET", keyOf("id"), `${backlog.size}`]);
    await ask(port, ["ZADD", keyOf("marker"), "0", "0"]);
  }

  async run({ port }: Ports, meter: Meter): Promise<void> {
    await this.#work(port, meter);
    requireEqual("the number of active jobs", await ask(port, ["LLEN", keyOf("active")]), 0);
    const stored = [await ask(port, ["LLEN", keyOf("wait")]), await ask(port, ["ZCARD", keyOf("delayed")])];
    this.#backlog.check(Number(stored[0]) + Number(stored[1]));
  }

  async #work(port: number, meter: Meter): Promise<void> {
    const { Queue, Worker } = createRequire(import.meta.url)("bullmq") as BullMQ;
    let fail: (error: Error) => void = () => {};
    const failure = new Promise<never>((_, reject) => (fail = reject));
    // ioredis would hide a closed connection by reconnecting.
    const retryStrategy = (): null => {
      fail(new Error("a connection of BullMQ was closed"));
      return null;
    };
    const connection = { host: HOST, port, maxRetriesPerRequest: null, retryStrategy };
    // Kvrocks reports a version of Redis that BullMQ would refuse without trying.
    const options = { connection, skipVersionCheck: true };
    const work = async ({ id, attemptsMade, data }: Job): Promise<void> => {
      if (data.text === undefined) throw new Error(`job ${id} has no data`);
      if (!this.#backlog.attempt(Number(id), attemptsMade)) throw new Error(FAILURE);
    };
    const queue = new Queue(QUEUE, options).on("error", fail);
    const additions: Promise<unknown>[] = [];
    const workers = Array.from({ length: WORKERS }, () =>
      new Worker(QUEUE, work, { ...options, concurrency: CONCURRENCY })
        .on("error", fail)
        .on("stalled", (id: string) => fail(new Error(`job ${id} has stalled`)))
        .on("failed", (_job, error: Error) => error.message === FAILURE || fail(error))
        .on("completed", ({ id }: Job) => {
          meter.count();
          additions.push(queue.add("send", { text: payloadOf(Number(id)) }, JOB_OPTIONS).catch(fail));
        }),
    );
    const finish = async (): Promise<void> => {
      await meter.ended;
      await Promise.all(workers.map((worker) => worker.close(false)));
      await Promise.all(additions);
    };
    try {
      meter.start();
      await Promise.race([failure, finish()]);
    } finally {
      await Promise.all([queue.close(), ...workers.map((worker) => worker.close(true))]);
    }
  }
}
