import { execFileSync } from "node:child_process";
import type { EventEmitter } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import { HOST, type Rate } from "./loads.ts";

const PACKAGES = ["bullmq@6.7.12", "ioredis@6.2.0"];
const CACHE = fileURLToPath(new URL("../../../../node_modules/.cache/bench-bullmq", import.meta.url));
const WORKERS = 4;

/** The part of BullMQ that the benchmark uses. */
export interface BullMQ {
  readonly Queue: new (
    name: string,
    options: object,
  ) => { add(name: string, data: object, options: object): Promise<unknown>; close(): Promise<void> };
  readonly Worker: new (
    name: string,
    work: () => Promise<void>,
    options: object,
  ) => EventEmitter & { waitUntilReady(): Promise<unknown>; close(): Promise<void> };
}

/** Installs BullMQ into a cache on first use, so that the repository does not depend on it. */
export function loadBullMQ(): BullMQ {
  if (!existsSync(join(CACHE, "package-lock.json"))) {
    mkdirSync(CACHE, { recursive: true });
    const args = ["install", "--prefix", CACHE, "--no-audit", "--no-fund", "--prefer-offline", ...PACKAGES];
    execFileSync("npm", args, { stdio: ["ignore", "ignore", "inherit"] });
  }
  return createRequire(join(CACHE, "package.json"))("bullmq") as BullMQ;
}

/** Measures jobs that are added, run and removed. Each completed job adds the next, so `inFlight` jobs always exist. */
export async function measureJobs(
  { Queue, Worker }: BullMQ,
  port: number,
  prefix: string,
  inFlight: number,
  seconds: number,
): Promise<Rate> {
  const options = { connection: { host: HOST, port, maxRetriesPerRequest: null }, prefix };
  const concurrency = Math.ceil(inFlight / WORKERS);
  const queue = new Queue("bench", options);
  const workers = Array.from(
    { length: WORKERS },
    () => new Worker("bench", async () => {}, { ...options, concurrency }),
  );
  try {
    await Promise.all(workers.map((worker) => worker.waitUntilReady()));
    const fromMs = performance.now();
    let [added, completed] = [0, 0];
    await new Promise<void>((resolve, reject) => {
      const add = (): void => {
        added += 1;
        queue.add("job", { added }, { removeOnComplete: true }).catch(reject);
      };
      const onCompleted = (): void => {
        completed += 1;
        if (performance.now() < fromMs + seconds * 1_000) add();
        else if (completed === added) resolve();
      };
      for (const worker of workers) worker.on("completed", onCompleted).on("error", reject);
      while (added < inFlight) add();
    });
    return { perSecond: completed / ((performance.now() - fromMs) / 1_000) };
  } finally {
    await Promise.all([queue, ...workers].map((part) => part.close()));
  }
}
