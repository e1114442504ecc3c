import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpuSecondsOf, freePorts, memoryMib } from "@sherd/testkit";

const SAMPLE_MS = 20;

interface Cost {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMib: number;
}

const costOf = (pid: number, startedMs: number): Cost => ({
  seconds: (performance.now() - startedMs) / 1_000,
  cpuSeconds: cpuSecondsOf([pid]),
  peakMib: memoryMib(pid, "VmHWM"),
});

/** Runs a program to its end. Its CPU time is that of the last sample, at most SAMPLE_MS earlier. */
export async function measureProgram(program: string, args: readonly string[]): Promise<Cost> {
  const startedMs = performance.now();
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"] });
  let [cost, errors]: [Cost, string] = [{ seconds: 0, cpuSeconds: 0, peakMib: 0 }, ""];
  child.stderr.on("data", (bytes: Buffer) => (errors += bytes.toString()));
  const sampler = setInterval(() => {
    try {
      cost = costOf(child.pid as number, startedMs);
    } catch {
      // The process has just exited, so the previous sample is the last one.
    }
  }, SAMPLE_MS);
  const [code] = (await once(child, "close").finally(() => clearInterval(sampler))) as [number | null];
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} failed:\n${errors}`);
  return { ...cost, seconds: (performance.now() - startedMs) / 1_000 };
}

interface Redis {
  readonly port: number;
  /** Includes loading the directory's dump.rdb, if it has one. */
  readonly start: Cost;
}

export async function withRedis(directory: string, use: (redis: Redis) => Promise<void>): Promise<void> {
  const [port] = (await freePorts(1)) as [number];
  const options = ["--port", String(port), "--bind", "127.0.0.1", "--save", ""];
  const startedMs = performance.now();
  const server = spawn("redis-server", options, { cwd: directory, stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(server, "close");
  try {
    let log = "";
    const ready = new Promise<void>((resolve) =>
      server.stdout.on("data", (bytes: Buffer) => /ready to accept/i.test((log += bytes.toString())) && resolve()),
    );
    await Promise.race([ready, closed.then(() => Promise.reject(new Error(`redis-server has ended:\n${log}`)))]);
    await use({ port, start: costOf(server.pid as number, startedMs) });
  } finally {
    server.kill();
    await closed;
  }
}
