/** A thread with a second client, which sends one command at a time: in the load's own it would wait for the load. */
import { parentPort } from "node:worker_threads";
import { withLoad } from "./load.ts";
import type { Test } from "./tests.ts";

export interface Errand {
  readonly port: number;
  readonly members: number;
  readonly test: Test;
  readonly seconds: number;
}

/** So many there always are. */
const KEYS = 100;

async function run({ port, members, test, seconds }: Errand): Promise<void> {
  const { p99Ms } = await withLoad(port, KEYS, members, (load) => load.measure({ ...test, pipeline: 1 }, 1, seconds));
  parentPort?.postMessage(p99Ms);
}

parentPort?.on("message", (errand: Errand) => void run(errand));
