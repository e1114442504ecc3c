import { closeSync, fdatasync, openSync, rmSync, write } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { promisify } from "node:util";
import { summarizeLatencies } from "@sherd/testkit";

const SAMPLES = 300;
const BYTES = 160;

/** Measures the latency of a small append plus fdatasync, without sherd, in milliseconds. */
export async function syncLatency(directory: string): Promise<{ p50: number; p99: number }> {
  const path = join(directory, "fdatasync.probe");
  const file = openSync(path, "w");
  const append = promisify(write);
  const sync = promisify(fdatasync);
  const bytes = new Uint8Array(BYTES);
  const times: number[] = [];
  try {
    for (let at = 0; at < SAMPLES; at += 1) {
      const began = performance.now();
      await append(file, bytes, 0, BYTES, at * BYTES);
      await sync(file);
      times.push(performance.now() - began);
    }
  } finally {
    closeSync(file);
    rmSync(path);
  }
  const { p50Ms, p99Ms } = summarizeLatencies(times, 3);
  return { p50: p50Ms, p99: p99Ms };
}
