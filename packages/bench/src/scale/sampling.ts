import { setTimeout as delay } from "node:timers/promises";
import { closedLoop, cpuSecondsOf, mainThreadCpuSeconds, summarizeLatencies } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { rounded } from "../published/results.ts";
import { ErrorReply } from "./clients.ts";
import { type Application, connectFor, type Load, type Ports } from "./loads.ts";
import { capacityOf, type Sample } from "./results.ts";

export interface Target {
  /** The node to which each application server connects. */
  readonly nodes: readonly Ports[];
  readonly processIds: readonly number[];
}

/** A warm-up goes on while a sample beats all earlier ones by this factor. */
const RISE_MIN = 1.05;
/**
 * While the main threads have less than this share of the CPU time, V8 is taken to be compiling on other threads. On a
 * crowded host, the estimate can stay level for many seconds meanwhile.
 */
const MAIN_SHARE_MIN = 0.7;

/** Takes samples until the estimate has stopped rising and V8 has stopped compiling, but at most `samplesMax`. */
export async function warmUp(sample: () => Promise<Sample>, samplesMax: number): Promise<void> {
  let best = 0;
  for (let taken = 0; taken < samplesMax; taken += 1) {
    const latest = await sample();
    if (capacityOf(latest) < best * RISE_MIN && latest.mainMs >= latest.allMs * MAIN_SHARE_MIN) return;
    best = Math.max(best, capacityOf(latest));
  }
}

/**
 * Runs a load while `use` takes samples of it. The load does not pause between samples, because its queues would have
 * to fill again. Error replies are counted, and any other failure rejects.
 */
export async function underLoad<Result>(
  { nodes, processIds }: Target,
  load: Load,
  use: (sample: (seconds: number) => Promise<Sample>) => Promise<Result>,
): Promise<{ result: Result; errors: Record<string, number> }> {
  const applications = await Promise.all(nodes.map((ports) => connectFor(load, ports)));
  const random = new SeededRandom(1);
  const errors: Record<string, number> = {};
  let latenciesMs: number[] = [];
  let isOver = false;
  const operate = async (caller: number): Promise<void> => {
    const startedMs = performance.now();
    try {
      await load.step(applications[caller % nodes.length] as Application, random);
      latenciesMs.push(performance.now() - startedMs);
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      const [kind = ""] = error.message.split(" ");
      errors[kind] = (errors[kind] ?? 0) + 1;
    }
  };
  const running = closedLoop(nodes.length * load.callers, () => isOver, operate);
  const sample = async (seconds: number): Promise<Sample> => {
    latenciesMs = [];
    const before = processIds.map((id) => mainThreadCpuSeconds(id));
    const [allBefore, startedMs] = [cpuSecondsOf(processIds), performance.now()];
    await Promise.race([delay(seconds * 1_000), running]);
    const used = processIds.map((id, at) => mainThreadCpuSeconds(id) - (before[at] as number));
    return {
      operations: latenciesMs.length,
      seconds: rounded((performance.now() - startedMs) / 1_000),
      busiestMs: rounded(1_000 * Math.max(...used)),
      mainMs: Math.round(1_000 * used.reduce((sum, time) => sum + time, 0)),
      allMs: Math.round(1_000 * (cpuSecondsOf(processIds) - allBefore)),
      p99Ms: summarizeLatencies(latenciesMs, 1).p99Ms,
    };
  };
  try {
    const sampling = use(sample).finally(() => {
      isOver = true;
    });
    const [result] = await Promise.all([sampling, running]);
    return { result, errors };
  } finally {
    for (const { client, transactions } of applications) {
      client.close();
      transactions.close();
    }
  }
}
