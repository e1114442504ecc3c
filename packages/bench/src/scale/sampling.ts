/** Runs a workload, and measures its rate and who is busy with it. */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { closedLoop, mainThreadCpuSeconds } from "@sherd/testkit";
import { rounded } from "../published/results.ts";
import type { Workload } from "./loads.ts";
import type { Sample } from "./results.ts";

/** An operation that is still in flight this long after the end of its load counts as lost. */
const DRAIN_MS_MAX = 30_000;

/** Replies come in bursts, so a rate is steady only after each caller has completed several operations. */
const OPERATIONS_PER_CALLER_MIN = 5;
/** A slow row is measured at most this many times as long, which bounds the time of a run. */
const EXTENSION_MAX = 3;

/** Waits while the load runs, and returns its operations per second. */
export type RateOver = (seconds: number) => Promise<number>;

async function inTime(work: unknown, what: string): Promise<void> {
  const late = delay(DRAIN_MS_MAX, "late", { ref: false });
  if ((await Promise.race([work, late])) === "late") throw new Error(`${what} within ${DRAIN_MS_MAX} ms`);
}

/** Runs the workload without a pause until `use` is done, and closes it. Rejects if any operation fails. */
export async function underLoad<Result>(
  workload: Workload,
  signal: AbortSignal,
  use: (rateOver: RateOver) => Promise<Result>,
): Promise<Result> {
  let [operations, isOver] = [0, false];
  const running = closedLoop(
    workload.callers,
    () => isOver,
    async (caller) => {
      await workload.operate(caller);
      operations += 1;
    },
  );
  // A failure between two intervals is thrown by the next one, or at the end.
  running.catch(() => {});
  try {
    const result = await use(async (seconds) => {
      const [before, startedMs] = [operations, performance.now()];
      await Promise.race([delay(seconds * 1_000, undefined, { signal }), running]);
      return (1_000 * (operations - before)) / (performance.now() - startedMs);
    });
    isOver = true;
    await inTime(running, "some operations have not completed");
    return result;
  } finally {
    isOver = true;
    await inTime(workload.close(), "the clients have not closed");
  }
}

/** Returns the rate over `secondsMin`, or over a longer time if few operations complete. */
export async function steadyRate(rateOver: RateOver, secondsMin: number, callers: number): Promise<number> {
  const first = await rateOver(secondsMin);
  const seconds = Math.min((OPERATIONS_PER_CALLER_MIN * callers) / first, EXTENSION_MAX * secondsMin);
  const more = seconds - secondsMin;
  return more > 0 ? (first * secondsMin + (await rateOver(more)) * more) / seconds : first;
}

/** The fields are user, nice, system, idle, iowait, irq, softirq and steal. */
function hostTicks(): { idle: number; all: number } {
  const ticks = readFileSync("/proc/stat", "utf8").split(/\s+/, 9).slice(1).map(Number);
  const sum = (fields: readonly number[]): number => fields.reduce((total, field) => total + field, 0);
  return { idle: sum(ticks.slice(3, 5)), all: sum(ticks) };
}

/** The returned function gives the share of a core that each main thread has used since this call. */
function watchMainThreads(processIds: readonly number[]): () => number[] {
  const [before, startedMs] = [processIds.map((id) => mainThreadCpuSeconds(id)), performance.now()];
  return () => {
    const seconds = (performance.now() - startedMs) / 1_000;
    return processIds.map((id, at) => (mainThreadCpuSeconds(id) - (before[at] as number)) / seconds);
  };
}

export async function takeSample(
  rate: () => Promise<number>,
  nodeIds: readonly number[],
  proxyIds: readonly number[],
  share: number,
): Promise<Sample> {
  const [nodes, clients, before] = [
    watchMainThreads(nodeIds),
    watchMainThreads([process.pid, ...proxyIds]),
    hostTicks(),
  ];
  const perSecond = rounded(await rate());
  const after = hostTicks();
  return {
    perSecond,
    nodesBusy: nodes().map((used) => rounded(used / share)),
    hostBusy: rounded(1 - (after.idle - before.idle) / (after.all - before.all)),
    clientBusy: rounded(Math.max(...clients())),
  };
}
