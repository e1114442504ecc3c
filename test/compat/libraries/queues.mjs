// Uses of Bull and BullMQ whose scripts and transactions touch many keys.
import assert from "node:assert/strict";
import Bull from "bull";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";

const range = (length) => Array.from({ length }, (_, at) => at);
const jobsOf = (count) => range(count).map((number) => ({ name: "job", data: { number } }));

/** Runs a parent job after its children, which are in another queue. */
export async function useBullMQFlow(options) {
  const events = new QueueEvents("totals", options);
  await events.waitUntilReady();
  const total = async (job) => Object.values(await job.getChildrenValues()).reduce((sum, part) => sum + part);
  const workers = [new Worker("parts", async ({ data }) => data.number, options), new Worker("totals", total, options)];
  const flows = new FlowProducer(options);
  const children = jobsOf(5).map((job) => ({ ...job, queueName: "parts" }));
  const { job } = await flows.add({ name: "total", queueName: "totals", children });
  assert.equal(await job.waitUntilFinished(events, 60_000), 10);
  await Promise.all([...workers, flows, events].map((part) => part.close()));
}

/** Checks that competing workers run every job exactly once. */
export async function shareBullMQ(options) {
  const count = 300;
  const queue = new Queue("shared", options);
  const seen = [];
  const work = async ({ data }) => void seen.push(data.number);
  const workers = range(3).map(() => new Worker("shared", work, { ...options, concurrency: 8 }));
  let completed = 0;
  const done = new Promise((resolve, reject) => {
    for (const worker of workers) worker.on("error", reject).on("completed", () => ++completed === count && resolve());
  });
  await Promise.all([done, ...jobsOf(count).map(({ name, data }) => queue.add(name, data))]);
  assert.deepEqual(
    seen.sort((one, other) => one - other),
    range(count),
  );
  assert.equal(await queue.getCompletedCount(), count);
  assert.equal((await queue.clean(0, 100, "completed")).length, 100);
  await Promise.all(workers.map((worker) => worker.close()));
  await queue.obliterate();
  assert.equal(await queue.getCompletedCount(), 0);
  await queue.close();
}

/** `drain()` deletes all waiting jobs in one script, and each job is a key. */
export async function drainBullMQ(options) {
  const queue = new Queue("backlog", options);
  for (const _ of range(100)) await queue.addBulk(jobsOf(200));
  assert.equal(await queue.getWaitingCount(), 20_000);
  await queue.drain();
  assert.equal(await queue.getWaitingCount(), 0);
  for (const id of ["1", "10000", "20000"]) assert.equal(await queue.getJob(id), undefined);
  await queue.close();
}

/** `empty()` sends KEYS inside a transaction. */
export async function emptyBull(options) {
  const queue = new Bull("unwanted", options);
  const jobs = await queue.addBulk(
    range(50).map((number) => ({ data: number, opts: { delay: (number % 2) * 600_000 } })),
  );
  assert.equal(await queue.count(), 50);
  await queue.empty();
  assert.equal(await queue.count(), 0);
  // Bull keeps the data of delayed jobs.
  for (const { id } of jobs.filter(({ opts }) => opts.delay === 0)) assert.equal(await queue.getJob(id), null);
  await queue.close();
}
