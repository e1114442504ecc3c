import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeSpec } from "@sherd/testkit";
import { WAIT_MS_MAX } from "../../limits.ts";
import { type Load, type Monitor, OUTAGE_MS_MAX } from "./load.ts";

const require = createRequire(import.meta.url);
const JOBS_PER_SECOND = 8;
/** The producer pauses at this backlog, so that a slow host does not have more live data. */
const WAITING_JOBS_MAX = 200;
const JOB_OPTIONS = { removeOnComplete: 100, removeOnFail: 100, attempts: 3 };
/** BullMQ reports these when it repeats a script whose reply was lost, or when a lock has expired during an outage. */
const LOST_LOCK =
  /(?:Missing lock|Missing key|could not renew lock|Lock mismatch) for job job-(\d+)|job-(\d+) is not in the active state/;
/** A fault can hit the jobs that the worker runs, and those that the producer is adding. */
const JOBS_PER_FAULT_MAX = 2 * JOBS_PER_SECOND;
/** These are the jobs of ten minutes. BullMQ repeats a job whose lock has expired after about one. */
const REMEMBERED_JOBS_MAX = 600 * JOBS_PER_SECOND;

interface Job {
  readonly data: { readonly number: number };
  readonly attemptsMade: number;
}

/** The part of BullMQ that this workload uses. */
interface BullMQ {
  readonly Queue: new (
    name: string,
    options: object,
  ) => EventEmitter & { add(name: string, data: object, options: object): Promise<unknown> };
  readonly Worker: new (name: string, work: (job: Job) => Promise<void>, options: object) => EventEmitter;
}

/** Has repeated jobs and lost locks judged. Either needs a fault around the job's previous run, and counts once for it. */
export class JobRuns {
  readonly #monitor: Monitor;
  readonly #host: string;
  readonly #runs: Map<number, { readonly atMs: number; hasLostLock: boolean }> = new Map();

  constructor(monitor: Monitor, workerHost: string) {
    this.#monitor = monitor;
    this.#host = workerHost;
  }

  onRun(number: number, isRepeated: boolean): void {
    if (isRepeated) this.#note("repeated job", number);
    this.#runs.set(number, { atMs: this.#monitor.nowMs(), hasLostLock: false });
    this.#runs.delete(number - REMEMBERED_JOBS_MAX);
  }

  /** Returns false if the error is not that of a lost lock. */
  onError({ message }: Error): boolean {
    const found = LOST_LOCK.exec(message);
    if (found === null) return false;
    const number = Number(found[1] ?? found[2]);
    const run = this.#runs.get(number);
    if (run?.hasLostLock !== true) this.#note("lost lock", number);
    if (run !== undefined) run.hasLostLock = true;
    return true;
  }

  #note(anomaly: "repeated job" | "lost lock", number: number): void {
    const fromMs = this.#runs.get(number)?.atMs;
    if (fromMs === undefined) return this.#monitor.fail(`BullMQ: ${anomaly}, but job-${number} has not run recently`);
    // The worker reports a job's end at once, and a working cluster accepts that within this time.
    const untilMs = Math.min(this.#monitor.nowMs(), fromMs + WAIT_MS_MAX);
    const circumstances = { key: `job-${number}`, host: this.#host, fromMs, untilMs };
    this.#monitor.note({ anomaly, ...circumstances, perCauseMax: JOBS_PER_FAULT_MAX });
  }
}

/** Runs a BullMQ queue without a hash tag. Some jobs are delayed, and some fail once. Every job must run. */
export function startJobs(load: Load, producerNode: NodeSpec, workerNode: NodeSpec): void {
  const { Queue, Worker } = require("bullmq") as BullMQ;
  const at = ({ host, respPort }: NodeSpec) => ({ connection: { host, port: respPort, maxRetriesPerRequest: null } });
  const waiting = new Set<number>();
  const runs = new JobRuns(load.monitor, workerNode.name);
  const work = async ({ data, attemptsMade }: Job): Promise<void> => {
    const fails = data.number % 20 === 0 && attemptsMade === 0;
    runs.onRun(data.number, !fails && !waiting.delete(data.number));
    if (fails) throw new Error("the first attempt fails");
  };
  const queue = new Queue("endurance", { ...at(producerNode), streams: { events: { maxLen: 1_000 } } });
  const worker = new Worker("endurance", work, {
    ...at(workerNode),
    concurrency: JOBS_PER_SECOND,
    maxStalledCount: 10,
  });
  load.count("completed jobs", 0);
  worker.on("completed", () => load.count("completed jobs"));
  const onErrorAt = (node: NodeSpec) => (error: Error) => {
    if (!runs.onError(error) && !load.note(error, node, load.monitor.nowMs())) load.fail(`BullMQ: ${error.message}`);
  };
  queue.on("error", onErrorAt(producerNode));
  worker.on("error", onErrorAt(workerNode));
  let added = 0;
  const add = (): Promise<unknown> => {
    const number = added++;
    waiting.add(number);
    const options = { ...JOB_OPTIONS, jobId: `job-${number}`, delay: number % 10 === 1 ? 2_000 : 0 };
    return load.retry(producerNode, () => queue.add("job", { number, text: "x".repeat(200) }, options));
  };
  load.repeat("job producer", 1_000, async () => {
    if (waiting.size < WAITING_JOBS_MAX) await Promise.all(Array.from({ length: JOBS_PER_SECOND }, add));
  });
  load.atEnd(async () => {
    const deadlineMs = performance.now() + OUTAGE_MS_MAX;
    while (waiting.size > 0 && performance.now() < deadlineMs) await sleep(100);
    if (waiting.size > 0) load.fail(`${waiting.size} jobs never ran, such as job-${[...waiting][0]}`);
  });
}
