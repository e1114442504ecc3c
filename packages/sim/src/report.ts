import { COVERAGE_PROBES } from "sherd/core/base";
import { type Pause, pauseTable, SECONDS } from "./availability/index.ts";
import { describe, type Operation } from "./checkers/index.ts";
import type { Outcome } from "./jobs.ts";
import { PROBE_PREFIX, type RunResult } from "./run.ts";
import { Coverage } from "./world/index.ts";

const EVENTS_SHOWN = 60;
const FAULTS_SHOWN = 25;
/** The maximum length of a timeline. Only events are dropped to meet it, never operations. */
const TIMELINE_MAX = 160;

/** Describes a violation: the invariant, the preceding faults and events, and the command that reproduces it. */
export function failureReport(result: RunResult, command: string): string {
  const { seed, violation, lastEvents, history, faults, coverage } = result;
  const lines = [`Seed ${seed} violates an invariant: ${violation?.invariant}`, violation?.detail ?? ""];
  if (violation?.cause instanceof Error) lines.push(violation.cause.stack ?? "");
  const drawn = coverage.entries().flatMap(([what]) => /^run with (.*)/.exec(what)?.[1] ?? []);
  if (drawn.length > 0) lines.push("", `The run has ${drawn.join(", ")}.`);
  lines.push("", `The last faults (${faults.length} in total):`);
  for (const { ordinal, atMs, kind, parameters } of faults.slice(-FAULTS_SHOWN)) {
    lines.push(`  ${atMs.toFixed(3).padStart(11)} fault ${ordinal}: ${kind} ${JSON.stringify(parameters)}`);
  }
  lines.push("", history.length === 0 ? "The last events:" : "The key's history and the concurrent events:");
  for (const line of timeline(lastEvents, history)) lines.push(`  ${line}`);
  lines.push("", `Repeat:   ${command}`, `Minimize: ${command} --minimize`);
  return lines.join("\n");
}

/** Merges events and operations by start time. Returns the last events if there are no operations. */
export function timeline(events: readonly string[], operations: readonly Operation[]): string[] {
  if (operations.length === 0) return events.slice(-EVENTS_SHOWN);
  const from = Math.min(...operations.map(({ beganMs }) => beganMs));
  const to = Math.max(...operations.map(({ beganMs, endedMs }) => (Number.isFinite(endedMs) ? endedMs : beganMs)));
  const timed = events
    .map((line) => ({ atMs: Number.parseFloat(line), line }))
    .filter(({ atMs }) => atMs >= from && atMs <= to);
  const operationLines = operations.map((operation) => ({
    atMs: operation.beganMs,
    line: `${describe(operation)}  <--`,
  }));
  const all = [...timed, ...operationLines].sort((left, right) => left.atMs - right.atMs);
  // The oldest events are the least relevant, so they are dropped first.
  const excess = Math.max(0, all.length - TIMELINE_MAX);
  const dropped = new Set(timed.slice(0, excess));
  return all.filter((one) => !dropped.has(one)).map(({ line }) => line);
}

export function lineOf({ seed, hash, virtualMs, operations, undecided, failure }: Outcome): string {
  const verdict = failure !== undefined ? "VIOLATION" : undecided === 0 ? "ok" : "incomplete";
  const undecidedNote = undecided === 0 ? "" : `, ${undecided} histories UNDECIDED`;
  const seconds = (virtualMs / 1000).toFixed(1);
  return `seed ${seed}  trace ${hash}  ${seconds} s virtual  ${operations} operations  ${verdict}${undecidedNote}`;
}

/** The accumulated statistics of a series of runs. */
export class Summary {
  readonly #coverage: Coverage = new Coverage();
  readonly #startedMs: number = performance.now();
  seeds = 0;
  #virtualMs = 0;
  #operations = 0;
  readonly #undecidedSeeds: string[] = [];
  #faults = 0;
  readonly pauses: Pause[] = [];

  add({ seed, virtualMs, operations, undecided, coverage, pauses }: Outcome): void {
    this.pauses.push(...pauses);
    this.seeds += 1;
    this.#virtualMs += virtualMs;
    this.#operations += operations;
    if (undecided > 0) this.#undecidedSeeds.push(seed);
    for (const [what, count] of coverage) {
      this.#coverage.count(what, count);
      if (what.startsWith("fault: ")) this.#faults += count;
    }
  }

  /** The exit status of runs without a violation. An undecided history may hide one, so it is not a success. */
  get exitCode(): number {
    return this.#undecidedSeeds.length === 0 ? 0 : 3;
  }

  /** Returns a complaint unless a wait of 5 s would have been a violation for at least this share of the probed time. */
  judgedTooLittle(percentMin: number): string | undefined {
    const percent = (100 * this.#coverage.of(SECONDS.judged)) / Math.max(1, this.#coverage.of(SECONDS.probed));
    if (percent >= percentMin) return undefined;
    return `Only ${Math.floor(percent)} % of the probed time had no excuse, and ${percentMin} % are required. Look for an excuse that has become too wide.`;
  }

  /** Returns a one-line progress report. */
  line(): string {
    const minutes = ((performance.now() - this.#startedMs) / 60_000).toFixed(1);
    const hours = (this.#virtualMs / 3_600_000).toFixed(2);
    return `${this.seeds} seeds, ${hours} virtual hours, ${this.#operations} operations, ${this.#faults} faults in ${minutes} min`;
  }

  #printAvailability(): void {
    const seconds = this.#coverage.of(SECONDS.probed);
    if (seconds === 0) return;
    const share = (what: string): string => `${Math.round((100 * this.#coverage.of(what)) / seconds)} %`;
    console.log(
      `\nShards were probed for ${seconds} s in total. Nothing excused a wait of 5 s in ${share(SECONDS.judged)}`,
    );
    console.log(`of that time, and a wait of 2 s in ${share(SECONDS.guarded)}.`);
    if (this.pauses.length > 0)
      console.log(`The longest pause of a shard after each fault:\n\n${pauseTable(this.pauses)}`);
  }

  print(): void {
    console.log("\nEvent counts:");
    for (const [what, count] of this.#coverage.entries()) console.log(`  ${String(count).padStart(9)}  ${what}`);
    const never = COVERAGE_PROBES.filter((name) => this.#coverage.of(PROBE_PREFIX + name) === 0);
    console.log(
      `\nCoverage probes reached: ${COVERAGE_PROBES.length - never.length} of ${COVERAGE_PROBES.length}. Not reached:`,
    );
    for (const name of never) console.log(`             ${name}`);
    this.#printAvailability();
    console.log(`\nsim: ${this.line()}, no violations.`);
    if (this.#undecidedSeeds.length > 0)
      console.log(`UNDECIDED: these seeds have histories too complex to check: ${this.#undecidedSeeds.join(", ")}.`);
  }
}
