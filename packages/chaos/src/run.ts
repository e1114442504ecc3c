import { Random, Violation } from "@sherd/sim/world";
import { ChaosRun, type TestHooks } from "./chaos-run.ts";
import { describeFault, type InjectedFault } from "./faults/index.ts";
import { MARGIN_MS } from "./limits.ts";
import type { ChaosOptions } from "./options.ts";
import { type BrokenHistory, checkHistories, type Gap, type Verdicts } from "./workload/index.ts";

export interface ChaosResult {
  /** The first violation, or the error that stopped the run. */
  readonly failure: Error | undefined;
  readonly interrupted: boolean;
  readonly verdicts: Verdicts | undefined;
  readonly tookMs: number;
  /** The time from the end of the last fault until every shard had acknowledged a write, if the run got that far. */
  readonly recoveryMs: number | undefined;
  readonly operations: number;
  readonly keys: number;
  readonly counts: ReadonlyMap<string, number>;
  readonly reasons: ReadonlyMap<string, number>;
  readonly injected: readonly InjectedFault[];
  readonly longestGaps: readonly Gap[];
  /** The outages and the first errors that no fault explains. */
  readonly unexplained: readonly Violation[];
  /** The number of errors that a fault explains, by their excuse. */
  readonly excused: ReadonlyMap<string, number>;
  /** Describes the measured stalls of the host, which count as faults. */
  readonly stalls: string;
  /** The requested faults that this host cannot inject. */
  readonly skipped: readonly string[];
  /** After a failure, the directory in which logs, data and histories were kept. */
  readonly kept: string | undefined;
}

export interface ChaosHooks extends TestHooks {
  readonly print: (line: string) => void;
  /** Aborts the run. The run still cleans up. */
  readonly signal?: AbortSignal;
}

/**
 * Runs one chaos test: starts a cluster and its clients, injects faults, and checks the histories. All processes,
 * namespaces and mounts are gone when it resolves. After a failure, the cluster's directory is kept.
 */
export async function runChaos(options: ChaosOptions, hooks: ChaosHooks): Promise<ChaosResult> {
  const failed = new AbortController();
  const fail = (error: Error): void => failed.abort(error);
  const watchdog = setTimeout(() => fail(overrunViolation(options.minutes)), options.minutes * 60_000 + MARGIN_MS);
  const interrupt = (): void => fail(new Error("interrupted"));
  hooks.signal?.addEventListener("abort", interrupt);
  if (hooks.signal?.aborted === true) interrupt();
  const run = new ChaosRun(options, hooks, new Random(options.seed), fail, failed.signal);
  let recoveryMs: number | undefined;
  let verdicts: Verdicts | undefined;
  let unexplained: readonly Violation[] = [];
  const runPhases = async (): Promise<void> => {
    await run.setUp();
    await run.injectFaults();
    recoveryMs = await run.awaitRecovery();
    await run.readAll();
    unexplained = await run.findUnexplained();
    await run.compareReplicas();
    await run.stopNodes();
    hooks.print(`checking ${run.recorder.operations} operations`);
    verdicts = checkHistories(run.recorder);
    run.checkTransactions();
  };
  try {
    await orFailed(runPhases(), failed.signal);
  } catch (error) {
    fail(error as Error);
  } finally {
    clearTimeout(watchdog);
    hooks.signal?.removeEventListener("abort", interrupt);
  }
  const interrupted = hooks.signal?.aborted === true;
  // Check the histories even after another failure, because they may reveal a further violation.
  if (!interrupted) verdicts ??= checkHistories(run.recorder);
  const broken: readonly BrokenHistory[] = verdicts?.broken ?? [];
  const failure = (failed.signal.reason as Error | undefined) ?? broken[0]?.violation ?? unexplained[0];
  const kept = await run.clean(failure !== undefined && !interrupted, broken);
  return {
    failure,
    interrupted,
    verdicts,
    tookMs: run.recorder.nowMs,
    recoveryMs,
    operations: run.recorder.operations,
    keys: [...run.recorder.keys].length,
    counts: run.recorder.counts,
    reasons: run.recorder.reasons,
    injected: run.injected,
    longestGaps: run.longestGaps,
    unexplained,
    excused: run.referee.excused,
    stalls: run.stalls,
    skipped: run.skipped,
    kept,
  };
}

/**
 * Awaits `work`, but rejects as soon as the run fails. The abandoned work stops during cleanup; its errors are ignored.
 */
async function orFailed(work: Promise<void>, failed: AbortSignal): Promise<void> {
  work.catch(() => {});
  await Promise.race([
    work,
    new Promise<never>((_, reject) => {
      if (failed.aborted) reject(failed.reason as Error);
      failed.addEventListener("abort", () => reject(failed.reason as Error));
    }),
  ]);
}

const overrunViolation = (minutes: number): Violation =>
  new Violation(
    "the run ends in time",
    `it is still running ${MARGIN_MS / 1000} s after its ${minutes} minutes of faults`,
  );

/** Counts the injected faults by kind. */
export function faultCounts(injected: readonly InjectedFault[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { fault } of injected) counts.set(fault.kind, (counts.get(fault.kind) ?? 0) + 1);
  return counts;
}

/** Describes the faults that overlapped a write outage. */
export function faultsDuring(injected: readonly InjectedFault[], { fromMs, ms }: Gap): string[] {
  return injected
    .filter((one) => one.fromMs < fromMs + ms && one.untilMs > fromMs)
    .map(({ fault }) => describeFault(fault));
}
