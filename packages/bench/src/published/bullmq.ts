import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { performance } from "node:perf_hooks";
import { HOST } from "../redis/load.ts";

const require = createRequire(import.meta.url);
const WORKERS = 4;
export const JOB_DATA: object = { text: "x".repeat(200) };
/** The number of completed jobs that the queue keeps. */
export const JOBS_KEPT = 100;

/** The part of BullMQ that the benchmark uses. */
export interface BullMQ {
  readonly Queue: new (
    name: string,
    options: object,
  ) => EventEmitter & { add(name: string, data: object, options: object): Promise<unknown>; close(): Promise<void> };
  readonly Worker: new (
    name: string,
    work: (job: { readonly name: string }) => Promise<void>,
    options: object,
  ) => EventEmitter & { waitUntilReady(): Promise<unknown>; close(force: boolean): Promise<void> };
}

/** Measures jobs that are added, run and removed. Each completed job adds the next, so `inFlight` jobs always exist. */
export async function measureJobs(
  port: number,
  prefix: string,
  inFlight: number,
  seconds: number,
): Promise<{ perSecond: number; operations: number }> {
  const { Queue, Worker } = require("bullmq") as BullMQ;
  // Kvrocks reports a version of Redis that BullMQ would refuse without trying.
  const options = { connection: { host: HOST, port, maxRetriesPerRequest: null }, prefix, skipVersionCheck: true };
  const concurrency = Math.ceil(inFlight / WORKERS);
  const queue = new Queue("bench", options);
  const workers = Array.from(
    { length: WORKERS },
    () => new Worker("bench", async () => {}, { ...options, concurrency }),
  );
  const failure = new Promise<never>((_, reject) => {
    for (const part of [queue, ...workers]) part.on("error", reject);
    for (const worker of workers) worker.on("failed", (_job, error: Error) => reject(error));
  });
  let hasSucceeded = false;
  try {
    await Promise.race([failure, Promise.all(workers.map((worker) => worker.waitUntilReady()))]);
    const fromMs = performance.now();
    let [added, completed] = [0, 0];
    const finished = new Promise<void>((resolve, reject) => {
      const add = (): void => {
        added += 1;
        queue.add("job", JOB_DATA, { removeOnComplete: JOBS_KEPT }).catch(reject);
      };
      const onCompleted = (): void => {
        completed += 1;
        if (performance.now() < fromMs + seconds * 1_000) add();
        else if (completed === added) resolve();
      };
      for (const worker of workers) worker.on("completed", onCompleted);
      while (added < inFlight) add();
    });
    await Promise.race([failure, finished]);
    hasSucceeded = true;
    return { perSecond: completed / ((performance.now() - fromMs) / 1_000), operations: completed };
  } finally {
    // A worker that is closed gently would first finish its jobs, which it may be unable to do.
    await Promise.all([queue.close(), ...workers.map((worker) => worker.close(!hasSucceeded))]);
  }
}
