// Adds and processes jobs until the standard input ends. Fails on any error, and unless each job has run once.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const BACKLOG_MAX = 20;
const [, , host, port, given = "{}"] = process.argv;
const { workMs, ...workerOptions } = JSON.parse(given);
const options = { connection: { host, port: Number(port) } };
const runs = [];
let completed = 0;
let isStopped = false;

const queue = new Queue("moves", options);
const work = async ({ data }) => {
  runs[data] += 1;
  if (workMs !== undefined) await sleep(workMs);
};
const worker = new Worker("moves", work, { ...options, concurrency: 4, ...workerOptions });
// BullMQ catches what a listener throws.
const fail = (reason) => {
  console.error(reason);
  process.exit(1);
};
for (const emitter of [queue, worker]) emitter.on("error", fail);
worker.on("stalled", (id) => fail(`job ${id} has lost its lock`));
worker.on("completed", () => {
  completed += 1;
  if (completed === 1) console.log("running");
});
void once(process.stdin.resume(), "end").then(() => {
  isStopped = true;
});

const kinds = [{}, {}, { delay: 100 }, { priority: 5 }];
while (!isStopped) {
  if (runs.length - completed < BACKLOG_MAX) {
    const number = runs.push(0) - 1;
    await queue.add("job", number, kinds[number % kinds.length]);
  }
  await sleep(25);
}
while (completed < runs.length) await sleep(25);
assert.deepEqual(new Set(runs), new Set([1]));
assert.equal(await queue.getCompletedCount(), runs.length);
await Promise.all([worker.close(), queue.close()]);
console.log(`BullMQ: ${runs.length} jobs`);
