/**
 * A second client that sends one command at a time. It has its own thread, so that the load generator cannot delay it.
 */
import { parentPort } from "node:worker_threads";
import { withLoad } from "./load.ts";
import type { Test } from "./tests.ts";

export interface BystanderTask {
  readonly port: number;
  readonly members: number;
  readonly test: Test;
  readonly seconds: number;
}

/** Every run has at least this many keys. */
const KEYS = 100;

async function run({ port, members, test, seconds }: BystanderTask): Promise<void> {
  const { p99Ms } = await withLoad(port, KEYS, members, (load) => load.measure({ ...test, pipeline: 1 }, 1, seconds));
  parentPort?.postMessage(p99Ms);
}

parentPort?.on("message", (task: BystanderTask) => void run(task));
