import { setTimeout as sleep } from "node:timers/promises";
import type { RespConnection } from "@sherd/client";
import { summarizeLatencies } from "@sherd/testkit";
import { must } from "./checkpoints.ts";

const PROBE_INTERVAL_MS = 5;

/** Returns the figure of `work`, and the p99 of a client that reads the key "other" meanwhile. */
export async function besideReader(
  reader: RespConnection,
  work: () => Promise<string>,
): Promise<readonly [figure: string, p99: string]> {
  const latenciesMs: number[] = [];
  const state = { isDone: false };
  const probe = async (): Promise<void> => {
    for (; !state.isDone; await sleep(PROBE_INTERVAL_MS)) {
      const sentMs = performance.now();
      await must(reader, ["GET", "other"]);
      latenciesMs.push(performance.now() - sentMs);
    }
  };
  const [figure] = await Promise.all([work().finally(() => Object.assign(state, { isDone: true })), probe()]);
  return [figure, `${summarizeLatencies(latenciesMs).p99Ms.toFixed(1)} ms`];
}
