/**
 * 100 simulated nodes bootstrap, grow, lose a zone and restart without losing a write. It prints what each phase costs.
 * `SHERD_TEST_NODES` sets the size.
 *
 * The nodes run in a process of their own, because the test runner's module loader would slow them down.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { TrafficCounts } from "../../packages/sim/src/large/traffic.ts";

const MAIN = fileURLToPath(new URL("../../packages/sim/dist/large/main.js", import.meta.url));
const NODES = Number(process.env["SHERD_TEST_NODES"] ?? 100);
/** All nodes share one heap. */
const HEAP_FLAGS = ["--max-semi-space-size=128", "--max-old-space-size=8000"];

interface Phase {
  readonly phase: string;
  readonly writes: number;
  readonly errors: readonly string[];
  readonly traffic: TrafficCounts;
}

test(`${NODES} simulated nodes grow, lose a zone and are restarted, and no acknowledged write is lost`, async () => {
  const child = spawn(process.execPath, [...HEAP_FLAGS, MAIN, `${NODES}`], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill());
  const closed = once(child, "close");
  const phases = new Map<string, Phase>();
  for await (const line of createInterface(child.stdout)) {
    console.log(line);
    const counts = JSON.parse(line) as Phase;
    phases.set(counts.phase, counts);
  }
  expect(await closed).toEqual([0, null]);
  expect(phases.get("idle")?.traffic).not.toHaveProperty("raft");
  for (const name of ["light load", "growth", "without the zone", "rolling restart"])
    expect(phases.get(name)?.writes, name).toBeGreaterThan(0);
  for (const name of ["light load", "growth", "rolling restart"]) expect(phases.get(name)?.errors, name).toEqual([]);
}, 1_800_000);
