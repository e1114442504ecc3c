/** Judges a run by its records alone. */
import { DISK, type Gauge, gaugesOf, RESIDENT, RESTART_CPU, RESTART_MEMORY, RESTART_READ } from "./gauges.ts";
import { findGrowth, type Point, quantile } from "./growth.ts";
import { History } from "./history.ts";
import { ARCHIVER, PROXY, RESTARTED_NODE, type Restart, type RunRecord, type Sample } from "./records.ts";

/** In each third, a workload must reach this share of its best third. A busy host can cost it the rest. */
const PROGRESS_SHARE_MIN = 1 / 3;
/** Eviction works on samples, so it may take a few keys that are in use. */
const EVICTED_SESSIONS_SHARE_MAX = 0.001;
const RESTART_GAUGES = [RESTART_READ, RESTART_MEMORY, RESTART_CPU];

export interface Finding {
  readonly subject: string;
  readonly measured: string;
  /** Why the finding fails the run, if it does. */
  readonly fault: string | undefined;
}

const format = (values: readonly number[], unit = ""): string =>
  `${values.map((value) => Number(value.toFixed(1))).join(", ")} ${unit}`.trim();
const remark = (subject: string, measured: string): Finding => ({ subject, measured, fault: undefined });
const highest = (points: readonly Point[]): number => Math.max(...points.map(({ value }) => value));

/** The run has passed if no finding has a fault. */
export function judge(records: readonly RunRecord[]): Finding[] {
  const history = new History(records);
  const end = records.find((record) => record.kind === "end");
  return [
    ...history.names.flatMap((name) => [
      ...gaugesOf(name).map((gauge) => judgeSeries(history, name, gauge, history.readings(name, gauge))),
      ...(name === PROXY ? [] : RESTART_GAUGES).map((gauge) =>
        name === RESTARTED_NODE
          ? judgeSeries(history, name, gauge, history.restarts(name, gauge))
          : judgeLastRestart(history, name, gauge),
      ),
    ]),
    ...judgeWorkloads(history),
    ...Object.entries(end?.excused ?? {}).map(([name, count]) => remark(`explained by a fault: ${name}`, `${count}`)),
    ...(end?.stalls === undefined ? [] : [remark("stalls of the host", end.stalls)]),
    ...records
      .filter((record) => record.kind === "failure")
      .map(({ seconds, message }) => ({
        subject: "failure",
        measured: `at ${format([seconds], "s")}`,
        fault: message,
      })),
    {
      subject: "run",
      measured: format([history.endSeconds / 60], "minutes"),
      fault: end === undefined ? "has not finished" : undefined,
    },
  ];
}

function judgeSeries(history: History, name: string, gauge: Gauge<never>, points: readonly Point[]): Finding {
  const { unit, tolerance, limit = Number.POSITIVE_INFINITY } = gauge;
  const thirds = history.afterWarmUp(points);
  const medians = thirds.map((values) => quantile(values, 0.5));
  const finding = (fault?: string): Finding => ({
    subject: `${name}: ${gauge.name}`,
    measured: format(medians, unit),
    fault,
  });
  if (medians.some(Number.isNaN)) return finding("was not measured");
  const peak = quantile(thirds.flat().filter(Number.isFinite), 1);
  if (peak > limit) return finding(`reached ${format([peak], unit)}, but its limit is ${format([limit], unit)}`);
  const growth = findGrowth(thirds, tolerance);
  return growth === undefined ? finding() : finding(`keeps growing: ${format(growth, unit)}`);
}

/** A process that has run for the whole time must restart as cheaply as a young one. */
function judgeLastRestart(history: History, name: string, gauge: Gauge<Restart>): Finding {
  const subject = `${name}: ${gauge.name}`;
  const last = history.restarts(name, gauge).find(({ seconds }) => seconds >= history.endSeconds);
  if (last === undefined) return { subject, measured: "", fault: "was not measured" };
  const young = name === ARCHIVER ? youngArchiver(history, gauge) : highest(history.restarts(RESTARTED_NODE, gauge));
  const fault =
    last.value <= young + gauge.tolerance ? undefined : `a young process needs ${format([young], gauge.unit)}`;
  return { subject, measured: format([last.value], gauge.unit), fault };
}

/**
 * The archiver's first start found no data. A later one also checks a base and catches up with the log, so it may read
 * and hold as much as the archive had during the warm-up.
 */
function youngArchiver(history: History, gauge: Gauge<Restart>): number {
  const early = (points: readonly Point[]) => highest(points.filter(({ seconds }) => seconds <= history.warmUpSeconds));
  const first = early(
    gauge === RESTART_MEMORY ? history.readings(ARCHIVER, RESIDENT) : history.restarts(ARCHIVER, gauge),
  );
  return gauge === RESTART_CPU ? first : first + early(history.readings(ARCHIVER, DISK));
}

function judgeWorkloads(history: History): Finding[] {
  const { progress = {}, tolerated = {} } = history.samples.at(-1) ?? {};
  const ofNodes = (metric: string) =>
    history.names.map((name) => (sample: Sample) => sample.processes[name]?.metrics[metric] ?? 0);
  const [evicted, renewed] = [tolerated["evicted session"] ?? 0, progress["renewed sessions"] ?? 0];
  return [
    ...Object.keys(progress).map((name) => judgeProgress(history, name, [(sample) => sample.progress[name] ?? 0])),
    judgeProgress(history, "evicted keys", ofNodes("sherd_evicted_keys_total")),
    judgeProgress(history, "expired keys", ofNodes("sherd_expired_keys_total")),
    judgeProgress(history, "archived seconds", ofNodes("sherd_archive_restorable_timestamp_seconds").slice(0, 1)),
    {
      subject: "missing sessions",
      measured: `${evicted} of ${renewed}`,
      fault: evicted < EVICTED_SESSIONS_SHARE_MAX * renewed ? undefined : "eviction does not explain so many",
    },
  ];
}

/** Adds up the increases of counters, which a restart may reset. */
function judgeProgress(history: History, name: string, counters: readonly ((sample: Sample) => number)[]): Finding {
  const increases = counters.flatMap((read) =>
    history
      .series(read)
      .map(({ seconds, value }, at, all) => ({ seconds, value: Math.max(0, value - (all[at - 1]?.value ?? value)) })),
  );
  const steps = history.afterWarmUp(increases).map((values) => values.reduce((sum, value) => sum + value, 0));
  const isSteady = Math.min(...steps) > PROGRESS_SHARE_MIN * Math.max(...steps);
  return { subject: `progress: ${name}`, measured: format(steps), fault: isSteady ? undefined : "has stalled" };
}
