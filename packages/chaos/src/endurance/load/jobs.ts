import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeSpec } from "@sherd/testkit";
import { type Load, OUTAGE_MS_MAX } from "./load.ts";

const require = createRequire(import.meta.url);
const JOBS_PER_SECOND = 8;
/** The producer pauses at this backlog, so that a slow host does not have more live data. */
const WAITING_JOBS_MAX = 200;
const JOB_OPTIONS = { removeOnComplete: 100, removeOnFail: 100, attempts: 3 };
/** BullMQ reports these when it repeats a script whose reply was lost, or when a lock has expired during an outage. */
const REPEATED = /Missing lock|Missing key|could not renew lock|is not in the active state|Lock mismatch/;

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

/** Runs a BullMQ queue without a hash tag. Some jobs are delayed, and some fail once. Every job must run. */
export function startJobs(load: Load, producerNode: NodeSpec, workerNode: NodeSpec): void {
  const { Queue, Worker } = require("bullmq") as BullMQ;
  const at = ({ host, respPort }: NodeSpec) => ({ connection: { host, port: respPort, maxRetriesPerRequest: null } });
  const waiting = new Set<number>();
  const work = async ({ data, attemptsMade }: Job): Promise<void> => {
    if (data.number % 20 === 0 && attemptsMade === 0) throw new Error("the first attempt fails");
    if (!waiting.delete(data.number)) load.tolerate("repeated job");
  };
  const queue = new Queue("endurance", { ...at(producerNode), streams: { events: { maxLen: 1_000 } } });
  const worker = new Worker("endurance", work, {
    ...at(workerNode),
    concurrency: JOBS_PER_SECOND,
    maxStalledCount: 10,
  });
  load.count("completed jobs", 0);
  worker.on("completed", () => load.count("completed jobs"));
  for (const part of [queue, worker]) {
    part.on("error", (error: Error) => {
      if (REPEATED.test(error.message)) load.tolerate("lost job lock");
      else if (!load.excuses(error)) load.fail(`BullMQ: ${error.message}`);
    });
  }
  let added = 0;
  const add = (): Promise<unknown> => {
    const number = added++;
    waiting.add(number);
    const options = { ...JOB_OPTIONS, jobId: `job-${number}`, delay: number % 10 === 1 ? 2_000 : 0 };
    return load.retry(() => queue.add("job", { number, text: "x".repeat(200) }, options));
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
