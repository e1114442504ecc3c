/**
 * node packages/bench/dist/temporary.js measures a temporary node as a test suite uses it: the start in a new process,
 * and ioredis' awaited writes beside those to a redis-server without persistence. It prints medians.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@sherd/testkit";
import { Redis } from "ioredis";
import { type EmbeddedOptions, startNode } from "sherd";

const STARTS = 5;
const ROUNDS = 5;
const WRITES_PER_ROUND = 1_000;

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] as number;

const startProgram = (options: EmbeddedOptions): string => `
  const [beganMs, before] = [performance.now(), process.cpuUsage()];
  const node = await (await import("sherd")).startNode(${JSON.stringify(options)});
  await node.ready;
  const { user, system } = process.cpuUsage(before);
  console.log(JSON.stringify({ ms: performance.now() - beganMs, cpuMs: (user + system) / 1000 }));
  await node.close();`;

function measureStarts(name: string, options: (run: number) => EmbeddedOptions, env = process.env): void {
  const runs = Array.from({ length: STARTS }, (_, run) => {
    const args = ["--input-type=module", "--eval", startProgram(options(run))];
    return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8", env })) as { ms: number; cpuMs: number };
  });
  const [ms, cpuMs] = [median(runs.map((run) => run.ms)), median(runs.map((run) => run.cpuMs))];
  console.log(`start, ${name}: ${ms.toFixed(0)} ms, ${cpuMs.toFixed(0)} ms of CPU time`);
}

/** The servers take turns, so that a busy moment of the host affects them alike. */
async function measureWrites(urls: Readonly<Record<string, string>>): Promise<void> {
  const servers = Object.entries(urls).map(([name, url]) => ({ name, client: new Redis(url), ms: [] as number[] }));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const { client, ms } of servers) {
      await client.ping();
      const beganMs = performance.now();
      for (let at = 0; at < WRITES_PER_ROUND; at += 1) await client.set(`key:${round}:${at}`, "value");
      ms.push((performance.now() - beganMs) / WRITES_PER_ROUND);
    }
  }
  for (const { name, client, ms } of servers) {
    console.log(`SET, ${name}: ${median(ms).toFixed(3)} ms (rounds: ${ms.map((one) => one.toFixed(3)).join(", ")})`);
    await client.quit();
  }
}

const directory = mkdtempSync(join(tmpdir(), "sherd-bench-"));
const withData = (name: number | string): EmbeddedOptions => ({
  data: join(directory, `${name}`),
  preset: "redis",
  respPort: 0,
});
const [port] = await freePorts(1);
const redis = spawn("redis-server", ["--bind", "127.0.0.1", "--port", `${port}`, "--save", ""], { cwd: directory });
try {
  await once(redis, "spawn");
  measureStarts("with data", withData);
  measureStarts("temporary", () => ({ temporary: true }));
  const cached = { ...process.env, NODE_COMPILE_CACHE: join(directory, "cache") };
  measureStarts("temporary, with NODE_COMPILE_CACHE", () => ({ temporary: true }), cached);
  const durable = await startNode(withData("writes"));
  const temporary = await startNode({ temporary: true });
  await Promise.all([durable.ready, temporary.ready]);
  await measureWrites({
    "with data": durable.url,
    temporary: temporary.url,
    "redis-server": `redis://127.0.0.1:${port}`,
  });
  await Promise.all([durable.close(), temporary.close()]);
} finally {
  redis.kill();
  rmSync(directory, { recursive: true, force: true });
}
