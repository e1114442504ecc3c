import { MARGIN_MS } from "./limits.ts";
import type { ChaosOptions } from "./options.ts";
import { type ChaosResult, faultCounts, faultsDuring } from "./run.ts";

const HISTORY_SHOWN = 60;

/** Formats the summary of a run as lines. */
export function report(options: ChaosOptions, result: ChaosResult): string[] {
  const lines = ["", `${(result.tookMs / 1000).toFixed(1)} s, ${result.operations} operations on ${result.keys} keys`];
  lines.push(`outcomes    ${list(result.counts)}`);
  lines.push(`reasons     ${list(result.reasons)}`);
  lines.push(`faults      ${list(faultCounts(result.injected))}`);
  lines.push(`stalls      ${result.stalls}`);
  lines.push(`excused     ${list(result.excused)}`);
  for (const [shard, gap] of result.longestGaps.entries()) {
    const during = faultsDuring(result.injected, gap).join("; ") || "no fault";
    const at = `at ${(gap.fromMs / 1000).toFixed(1)} s`;
    lines.push(`shard ${shard + 1}     longest write outage ${seconds(gap.ms)} ${at} (${during})`);
  }
  if (result.recoveryMs !== undefined) lines.push(`recovered ${seconds(result.recoveryMs)} after the faults`);
  const { verdicts } = result;
  if (verdicts === undefined) lines.push("histories   not checked");
  else {
    const { linearizable, undecided, broken } = verdicts;
    lines.push(`histories   ${linearizable} linearizable, ${undecided} undecided, ${broken.length} BROKEN`);
  }
  for (const what of result.skipped) lines.push(`SKIPPED     ${what}`);
  return [...lines, ...verdict(options, result)];
}

function verdict(options: ChaosOptions, result: ChaosResult): string[] {
  const { failure, interrupted, verdicts, kept } = result;
  if (interrupted) return ["", "interrupted"];
  if (failure === undefined) {
    const outcome = verdicts?.undecided === 0 ? "all checks passed" : "UNDECIDED, because some histories are unchecked";
    return ["", `seed ${options.seed}: ${outcome}`];
  }
  const lines = ["", `SEED ${options.seed} FAILED: ${failure.message}`];
  for (const other of result.unexplained) if (other !== failure) lines.push("", `ALSO: ${other.message}`);
  for (const { key, at, lines: history } of verdicts?.broken ?? []) {
    const from = Math.max(0, at - HISTORY_SHOWN / 2);
    lines.push("", `${key} (start .. end in ms; ! marks operations that cannot be linearized):`);
    lines.push(...history.slice(from, from + HISTORY_SHOWN));
  }
  if (kept !== undefined) lines.push("", `logs, data, faults and full histories: ${kept}`);
  lines.push(`to repeat the schedule: ${repeatCommand(options)}`);
  return lines;
}

/** Returns the maximum duration of a run, in minutes. */
export const minutesMax = (minutes: number): number => Math.ceil(minutes + MARGIN_MS / 60_000);

function repeatCommand(options: ChaosOptions): string {
  const { seed, minutes, rounds, faults, nodes, preset, shards, replicas, clients } = options;
  const length = `--minutes ${minutes}${Number.isFinite(rounds) ? ` --rounds ${rounds}` : ""}`;
  const shape = `--nodes ${nodes} --preset ${preset} --shards ${shards} --replicas ${replicas} --clients ${clients}`;
  return `npm run chaos -- --seed ${seed} ${length} --faults ${faults.join(",")} ${shape}`;
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

function list(counts: ReadonlyMap<string, number>): string {
  const sorted = [...counts].sort(([left], [right]) => (left < right ? -1 : 1));
  return sorted.map(([name, count]) => `${name} ${count}`).join(", ") || "none";
}
