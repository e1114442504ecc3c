// Runs jobs through a list with ioredis and its default settings, and halfway kills the node that serves them.
// Usage, beside `npm start`: node examples/queue/main.mjs [PORT [DATA-DIRECTORY]]
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { Redis } from "ioredis";

const JOBS = 10_000;
const PRODUCERS = 16;
const WORKERS = 16;
const [port = "6379", data = "data"] = process.argv.slice(2);
const queue = `example-jobs:${Date.now()}`;

/** The number of times that a worker has received each job. */
const runs = new Array(JOBS).fill(0);
let sent = 0;
let acknowledged = 0;

async function produce(redis) {
  while (sent < JOBS) {
    await redis.lpush(queue, sent++);
    if (++acknowledged === JOBS / 2) await killNodeOf(redis);
  }
}

async function work(redis) {
  for (;;) {
    const isAllPushed = acknowledged === JOBS;
    const popped = await redis.brpop(queue, 1);
    if (popped !== null) runs[Number(popped[1])] += 1;
    else if (isAllPushed) return;
  }
}

/** Kills the node that answers this client, but only if it is one of those in the data directory. */
async function killNodeOf(redis) {
  const pid = Number(/process_id:(\d+)/.exec(await redis.info("server"))?.[1]);
  const name = readdirSync(data).find((entry) => {
    const file = join(data, entry, "run.json");
    return existsSync(file) && JSON.parse(readFileSync(file, "utf8")).pid === pid;
  });
  if (name === undefined) throw new Error(`Port ${port} is not served by a node in ${data}.`);
  process.kill(pid, "SIGKILL");
  console.log(`kill -9 ${name}, which serves the queue`);
}

async function withClient(task) {
  // The event reports a lost connection, which ioredis replaces. A failed command ends the program.
  const redis = new Redis(Number(port), "127.0.0.1").on("error", () => {});
  await task(redis);
  redis.disconnect();
}

/** Without this check, ioredis would keep reconnecting for over a minute. */
async function requireServer() {
  const socket = connect(Number(port), "127.0.0.1");
  try {
    await once(socket, "connect");
    socket.destroy();
  } catch (error) {
    console.error(`Nothing answers on port ${port} (${error.code}). Run \`npm start\` in another terminal.`);
    process.exit(2);
  }
}

await requireServer();
console.log(`${PRODUCERS} producers (LPUSH) and ${WORKERS} workers (BRPOP) on port ${port}`);
await Promise.all([
  ...Array.from({ length: PRODUCERS }, () => withClient(produce)),
  ...Array.from({ length: WORKERS }, () => withClient(work)),
]);
const lost = runs.filter((count) => count === 0).length;
const doubled = runs.filter((count) => count > 1).length;
console.log(`${acknowledged} jobs: ${lost} lost, ${doubled} doubled`);
if (lost + doubled > 0) process.exitCode = 1;
