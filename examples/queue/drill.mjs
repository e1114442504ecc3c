// Runs jobs through a list for a minute while you kill nodes, and then counts those that were lost or doubled.
// Usage: REDIS_URL=redis://app:PASSWORD@127.0.0.1:6379 node drill.mjs
// Its plain Redis connections never reconnect or repeat a command, so any error ends it.
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError } from "sherd/client";

const DURATION_MS = 60_000;
const PRODUCERS = 8;
const WORKERS = 8;
/** Each producer waits this long between two jobs. */
const INTERVAL_MS = 20;
const QUEUE = "drill:jobs";
const DONE = "drill:done";

if (!URL.canParse(process.env.REDIS_URL)) {
  console.error("Set REDIS_URL to the proxy's URL, for example with `node --env-file=app/app.env`.");
  process.exit(2);
}
const url = new URL(process.env.REDIS_URL);

async function withClient(task) {
  const connection = await RespConnection.open({
    host: url.hostname,
    port: Number(url.port || 6379),
    username: decodeURIComponent(url.username) || undefined,
    password: decodeURIComponent(url.password) || undefined,
  });
  const result = await task(async (...command) => {
    const reply = await connection.call(command);
    if (reply instanceof RespError) throw new Error(`${command[0]} failed: ${reply.message}`);
    return reply;
  });
  connection.close();
  return result;
}

const endMs = performance.now() + DURATION_MS;
let jobs = 0;
let producing = PRODUCERS;
let pauseMs = 0;

async function produce(redis) {
  while (performance.now() < endMs) {
    const sentMs = performance.now();
    await redis("LPUSH", QUEUE, `${jobs++}`);
    pauseMs = Math.max(pauseMs, performance.now() - sentMs);
    await sleep(INTERVAL_MS);
  }
  producing -= 1;
}

async function work(redis) {
  for (;;) {
    const isAllPushed = producing === 0;
    const popped = await redis("BRPOP", QUEUE, "1");
    if (popped !== null) await redis("LPUSH", DONE, popped[1]);
    else if (isAllPushed) return;
  }
}

await withClient((redis) => redis("DEL", QUEUE, DONE));
await Promise.all([
  ...Array.from({ length: PRODUCERS }, () => withClient(produce)),
  ...Array.from({ length: WORKERS }, () => withClient(work)),
]);

const runs = new Array(jobs).fill(0);
for (const job of await withClient((redis) => redis("LRANGE", DONE, "0", "-1"))) runs[Number(Buffer.from(job))] += 1;
const lost = runs.filter((count) => count === 0).length;
const doubled = runs.filter((count) => count > 1).length;
console.log(`${jobs} jobs: ${lost} lost, ${doubled} doubled, longest pause ${(pauseMs / 1000).toFixed(1)} s`);
if (lost + doubled > 0) process.exitCode = 1;
