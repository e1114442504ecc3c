import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePortRange, SherdProcess } from "@sherd/testkit";
import { onTestFinished } from "vitest";
import { SleepMeter } from "./sleep-meter.ts";
import { eventually } from "./wait.ts";

const FLAGS = ["--resp-port", "--cluster-port", "--grpc-port", "--peer-port", "--http-port"];

interface Started {
  readonly launcher: SherdProcess;
  readonly ports: { resp: number; cluster: number; grpc: number; peer: number; http: number };
  readonly tookMs: number;
  /** The part of `tookMs` in which the launcher and all its nodes were asleep. */
  readonly asleepMs: number;
}

export function temporaryData(): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-start-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return join(directory, "data");
}

/** More than any of these tests starts: node i adds i to each base. */
const NODES_MAX = 6;

async function bases(): Promise<number[]> {
  const found: number[] = [];
  while (found.length < FLAGS.length) found.push(await freePortRange(NODES_MAX));
  return found;
}

export async function start(data: string, ...args: string[]): Promise<Started> {
  const ports = await bases();
  const flags = FLAGS.flatMap((flag, at) => [flag, `${ports[at]}`]);
  const beganMs = performance.now();
  const launcher = new SherdProcess(["start", "--data", data, ...flags, ...args]);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(launcher.output);
    // After SIGKILL, the nodes would still write to their directories while those are removed.
    await launcher.signal("SIGTERM");
  });
  const sleep = new SleepMeter(launcher.pid);
  await eventually("the launcher to be ready", 60_000, () => {
    if (!launcher.running) throw new Error(launcher.output);
    sleep.sample();
    return launcher.output.includes("Ready after") ? true : undefined;
  });
  const [resp, cluster, grpc, peer, http] = ports as [number, number, number, number, number];
  const tookMs = performance.now() - beganMs;
  return { launcher, ports: { resp, cluster, grpc, peer, http }, tookMs, asleepMs: sleep.asleepMs };
}
