import { latin1, utf8 } from "../../base/index.ts";
import {
  array,
  bulkText,
  err,
  integer,
  type NodeHandlers,
  type Reply,
  verbatim,
} from "../../execution/commands/index.ts";
import type { CommandStatistic, LatencyEvent, ResetBaseline } from "../statistics/index.ts";
import type { AdminSources } from "./sources.ts";

const nameOf = (arg: Uint8Array): string => latin1(arg.subarray(0, 64)).toLowerCase();

/** The advice of LATENCY DOCTOR for each event. */
const ADVICE: Readonly<Record<string, string>> = {
  command:
    "SLOWLOG GET lists the slow commands. Commands on large values or many keys take longer, and a write " +
    "also waits until a majority of replicas have synced it to disk.",
  "fast-command": "Simple commands were slow. The node was busy with other work, or the replicas' disks were slow.",
  pass: "The event loop was blocked. Look for commands on large values, and for other processes that use the CPU.",
  "log-write": "Writes to the write-ahead log were slow, which delays every write. Check what else uses that disk.",
  flush: "Flushes to the storage engine were slow. Writes are delayed only when the memtable is full.",
};

/** Returns the average time between two samples of the event. */
function periodSeconds({ samples }: LatencyEvent): number {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined || samples.length < 2) return 0;
  return (last.atSeconds - first.atSeconds) / (samples.length - 1);
}

function doctor({ slow: { latency }, settings }: AdminSources): Reply {
  if (settings.latencyThresholdMs === 0) {
    return verbatim(
      'Latency monitoring is off on this node. "CONFIG SET latency-monitor-threshold <milliseconds>" turns it on.\n',
    );
  }
  if (latency.events.size === 0) {
    return verbatim(`No event has taken ${settings.latencyThresholdMs} ms or more since monitoring was enabled.\n`);
  }
  const lines: string[] = [];
  for (const [name, event] of latency.events) {
    const average = event.samples.reduce((sum, { ms }) => sum + ms, 0) / event.samples.length;
    lines.push(
      `${name}: ${event.samples.length} times (average ${Math.round(average)} ms, every ${periodSeconds(event).toFixed(2)} s). ` +
        `Longest: ${event.maxMs} ms. ${ADVICE[name] ?? ""}`,
    );
  }
  return verbatim(`${lines.join("\n")}\n`);
}

const BARS = "_o#";
const GRAPH_ROWS = 4;
const GRAPH_WIDTH = 80;

/** Draws a column for each of the latest samples, scaled between their minimum and maximum, with its age below it. */
function graph(args: readonly Uint8Array[], { slow, serverInfo }: AdminSources): Reply {
  const name = nameOf(args[0] as Uint8Array);
  const event = slow.latency.events.get(name);
  if (event === undefined) return err(`No samples available for event '${utf8(args[0] as Uint8Array).slice(0, 64)}'`);
  const samples = event.samples.slice(-GRAPH_WIDTH);
  const times = samples.map(({ ms }) => ms);
  const high = Math.max(...times);
  const low = Math.min(...times);
  const steps = GRAPH_ROWS * BARS.length - 1;
  const heights = times.map((ms) => (high === low ? 0 : Math.round(((ms - low) * steps) / (high - low))));
  const rows: string[] = [
    `${name} - high ${high} ms, low ${low} ms (all time high ${event.maxMs} ms)`,
    "-".repeat(GRAPH_WIDTH),
  ];
  for (let row = GRAPH_ROWS - 1; row >= 0; row -= 1) {
    rows.push(heights.map((height) => BARS[Math.min(height - row * BARS.length, BARS.length - 1)] ?? " ").join(""));
  }
  const nowSeconds = serverInfo.wallMs() / 1000;
  const ages = samples.map(({ atSeconds }) => ageText(nowSeconds - atSeconds));
  const depth = Math.max(...ages.map(({ length }) => length));
  for (let line = 0; line < depth; line += 1) rows.push(ages.map((age) => age[line] ?? " ").join(""));
  return verbatim(`${rows.join("\n")}\n`);
}

function ageText(seconds: number): string {
  if (seconds < 60) return `${Math.floor(seconds)}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 86_400 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

const EXPONENTS = 32;

/**
 * Returns the cumulative number of calls below each power of two of microseconds. Buckets that add no calls are
 * omitted.
 */
function histogramOf({ calls, durations }: CommandStatistic): Reply {
  const entries: [Reply, Reply][] = [];
  let before = 0;
  for (let exponent = 0; exponent <= EXPONENTS && before < durations.count; exponent += 1) {
    const count = durations.below(exponent);
    if (count > before) entries.push([integer(2 ** exponent), integer(count)]);
    before = count;
  }
  return {
    type: "map",
    entries: [
      [bulkText("calls"), integer(calls)],
      [bulkText("histogram_usec"), { type: "map", entries }],
    ],
  };
}

function histogram(args: readonly Uint8Array[], { statistics }: ResetBaseline): Reply {
  const requested = new Set(args.map(nameOf));
  const entries: [Reply, Reply][] = [];
  statistics.forEach((statistic) => {
    const container = statistic.name.split("|")[0] as string;
    if (requested.size > 0 && !requested.has(statistic.name) && !requested.has(container)) return;
    if (statistic.calls > 0) entries.push([bulkText(statistic.name), histogramOf(statistic)]);
  });
  return { type: "map", entries };
}

export const latencyHandlers = (sources: AdminSources): NodeHandlers<unknown> => ({
  "latency|doctor": () => doctor(sources),
  "latency|graph": (args) => graph(args, sources),
  "latency|histogram": (args) => histogram(args, sources.sinceReset),
  "latency|history"(args) {
    const event = sources.slow.latency.events.get(nameOf(args[0] as Uint8Array));
    return array((event?.samples ?? []).map(({ atSeconds, ms }) => array([integer(atSeconds), integer(ms)])));
  },
  "latency|latest": () =>
    array(
      [...sources.slow.latency.events].map(([name, { samples, maxMs }]) => {
        const last = samples.at(-1);
        return array([bulkText(name), integer(last?.atSeconds ?? 0), integer(last?.ms ?? 0), integer(maxMs)]);
      }),
    ),
  "latency|reset": (args) => integer(sources.slow.latency.reset(args.map(nameOf))),
});
