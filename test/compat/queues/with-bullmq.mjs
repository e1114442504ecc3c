// Enqueues the jobs of the standard input with BullMQ, and runs them. See test/harness/network/queue-program.ts.
import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";

const { hostname: host, port } = new URL(process.env.REDIS_URL);
const connection = { host, port: Number(port) };
const tag = process.env.QUEUE_TAG ?? "";
const options = { connection, ...(tag && { prefix: tag }) };
const report = (error) => console.log(`error ${error}`);

const redis = new Redis(connection).on("error", report);
const queue = new Queue("jobs", options).on("error", report);
const work = async ({ data }) => {
  await redis.incr(`count:BullMQ${tag}`);
  console.log(`ran ${data}`);
};
new Worker("jobs", work, options)
  .on("error", report)
  .on("failed", (_, error) => report(error))
  .on("stalled", (id) => report(`job ${id} has stalled`));

process.stdin.on("end", () => process.exit());
createInterface({ input: process.stdin }).on("line", (job) => {
  queue.add("job", job).then(() => console.log(`pushed ${job}`), report);
});
