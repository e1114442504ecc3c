/** The BullMQ load. A caller adds a job, and waits until a worker has completed it. */
import { createRequire } from "node:module";
import { textSlot } from "@sherd/client/protocol";
import { Cluster, Redis } from "ioredis";
import { SLOT_COUNT } from "sherd/core/base";
import { type BullMQ, JOB_DATA, JOBS_KEPT } from "../published/bullmq.ts";
import { HOST } from "../redis/load.ts";
import type { OpenWorkload, Workload } from "./loads.ts";
import type { Row } from "./rows.ts";

const require = createRequire(import.meta.url);
const QUEUES = 12;
const JOBS_PER_NODE = 32;
/** ioredis' default of 1 s is too short for a host that runs twelve nodes. */
const SLOTS_TIMEOUT_MS = 30_000;

/** Returns a hash tag in the queue's twelfth of the slots, so that the shards have equally many queues. */
function tagOf(queue: number): string {
  let number = 0;
  while (Math.floor((textSlot(`queue-${number}`) * QUEUES) / SLOT_COUNT) !== queue) number += 1;
  return `{queue-${number}}`;
}

function openQueue({ name, route }: Row, prefix: string, port: number, callers: number): Workload {
  const { Queue, Worker } = require("bullmq") as BullMQ;
  const [address, redisOptions] = [{ host: HOST, port }, { maxRetriesPerRequest: null }];
  const connection =
    route === "cluster"
      ? new Cluster([address], { redisOptions, slotsRefreshTimeout: SLOTS_TIMEOUT_MS })
      : new Redis({ ...address, ...redisOptions });
  const waiting = new Set<string>();
  const unfinished = new Map<string, () => void>();
  const work = (job: { readonly name: string }): Promise<void> =>
    waiting.delete(job.name) ? Promise.resolve() : Promise.reject(new Error(`${prefix} has run ${job.name} twice`));
  const queue = new Queue(name, { connection, prefix });
  const worker = new Worker(name, work, { connection, prefix, concurrency: callers });
  let added = 0;
  let failure: Error | undefined;
  const fail = (error: Error): void => {
    failure ??= error;
    for (const finish of unfinished.values()) finish();
  };
  for (const part of [queue, worker]) part.on("error", fail);
  worker.on("failed", (_job, error: Error) => fail(error));
  worker.on("completed", (job: { readonly name: string }) => unfinished.get(job.name)?.());
  return {
    callers,
    async operate() {
      const job = `job-${added++}`;
      waiting.add(job);
      await new Promise<void>((resolve) => {
        unfinished.set(job, resolve);
        queue.add(job, JOB_DATA, { removeOnComplete: JOBS_KEPT }).catch(fail);
      });
      unfinished.delete(job);
      if (failure !== undefined) throw failure;
    },
    async close() {
      const isForced = failure !== undefined || unfinished.size > 0;
      await Promise.all([queue.close(), worker.close(isForced)]).finally(() => connection.disconnect());
    },
  };
}

export const openQueues: OpenWorkload = (row, nodes, ports) => {
  const callersEach = Math.ceil((nodes * JOBS_PER_NODE) / QUEUES);
  const queues = Array.from({ length: QUEUES }, (_, at) =>
    openQueue(row, tagOf(at), ports[at % ports.length] as number, callersEach),
  );
  return Promise.resolve({
    callers: callersEach * QUEUES,
    operate: (caller) => (queues[caller % QUEUES] as Workload).operate(caller),
    async close() {
      await Promise.all(queues.map(async (queue) => queue.close()));
    },
  });
};
