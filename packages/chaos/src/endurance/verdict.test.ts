import { expect, test } from "vitest";
import { chartOf } from "./chart.ts";
import type { RunRecord } from "./records.ts";
import { judge } from "./verdict.ts";

const MIB = 1024 * 1024;
const OLD_SPACE = 'nodejs_heap_space_size_used_bytes{space="old"}';

const usage = (seconds: number) => ({
  residentBytes: (300 + (seconds % 70)) * MIB,
  residentBytesMax: 370 * MIB,
  descriptors: 80,
  cpuSeconds: 5,
  readBytes: 300 * MIB,
  files: { tables: 20 },
  bytes: {
    tables: 80 * MIB,
    WAL: 192 * MIB,
    manifest: 15 * seconds,
    "engine log": 0,
    "diagnostic logs": seconds,
    other: 9,
  },
  metrics: {
    [OLD_SPACE]: 20 * MIB,
    'nodejs_heap_space_size_used_bytes{space="large_object"}': MIB,
    nodejs_external_memory_bytes: MIB,
    sherd_engine_memory_bytes: MIB,
    sherd_raft_memory_bytes: MIB,
    sherd_store_filters_bytes: MIB,
    'sherd_index_bytes{index="notes"}': MIB,
    'sherd_index_segments{index="notes"}': 9,
    sherd_proxy_sessions: 5,
    sherd_evicted_keys_total: seconds % 500,
    sherd_expired_keys_total: seconds,
    sherd_archive_restorable_timestamp_seconds: seconds,
  },
});
const sample = (seconds: number) => ({
  kind: "sample" as const,
  seconds,
  processes: { "node-1": usage(seconds), "node-3": usage(seconds), archiver: usage(seconds), proxy: usage(seconds) },
  progress: { stream: seconds, "renewed sessions": 200 * seconds },
  tolerated: { "evicted session": 3 },
});
const restart = (name: string, seconds: number) => ({ kind: "restart" as const, name, seconds, ...usage(seconds) });

type SampleEdit = (one: ReturnType<typeof sample>) => unknown;
type RestartEdit = (one: ReturnType<typeof restart>) => unknown;

/** Returns a healthy run of an hour, after the edits. */
function runWith(editSample: SampleEdit = () => {}, editRestart: RestartEdit = () => {}): RunRecord[] {
  const samples = Array.from({ length: 360 }, (_, at) => sample(10 * at));
  const periodic = Array.from({ length: 36 }, (_, at) => restart("node-3", 100 * at));
  const restarts = [restart("archiver", 0), ...periodic, restart("archiver", 3_600), restart("node-1", 3_610)];
  for (const one of samples) editSample(one);
  for (const one of restarts) editRestart(one);
  return [...samples, ...restarts, { kind: "end", seconds: 3_700 }];
}

const faultsOf = (records: readonly RunRecord[]): string[] =>
  judge(records).flatMap(({ subject, fault }) => (fault === undefined ? [] : [subject]));

test("a healthy run passes", () => expect(faultsOf(runWith())).toEqual([]));

test.each<[string, SampleEdit]>([
  ["node-1: RSS", ({ processes, seconds }) => (processes["node-1"].residentBytes += 50_000 * seconds)],
  ["node-1: peak RSS", ({ processes }) => (processes["node-1"].residentBytesMax = 385 * MIB)],
  ["node-1: old heap", ({ processes, seconds }) => (processes["node-1"].metrics[OLD_SPACE] += 2_000 * seconds)],
  ["node-1: manifest", ({ processes }) => (processes["node-1"].bytes.manifest *= 2)],
  [
    "node-1: Raft memory",
    ({ processes }) => Reflect.deleteProperty(processes["node-1"].metrics, "sherd_raft_memory_bytes"),
  ],
  ["node-3: files", ({ processes, seconds }) => (processes["node-3"].files.tables += seconds / 100)],
  ["node-3: tables", ({ processes, seconds }) => (processes["node-3"].bytes.tables += 50_000 * seconds)],
  ["archiver: descriptors", ({ processes, seconds }) => (processes.archiver.descriptors += seconds / 100)],
  ["archiver: bytes on disk", ({ processes, seconds }) => (processes.archiver.bytes.other += 200_000 * seconds)],
  ["progress: stream", ({ progress }) => (progress.stream = Math.min(progress.stream, 2_900))],
  ["progress: stream", ({ progress }) => (progress.stream = 0)],
  ["missing sessions", ({ tolerated }) => (tolerated["evicted session"] = 2_000)],
])("the samples show a fault in %s", (subject, edit) => expect(faultsOf(runWith(edit))).toEqual([subject]));

test.each(["node-1", "node-3", "archiver"])("a restart of %s must not get more expensive with age", (name) => {
  const records = runWith(undefined, (one) => {
    const factor = one.name === name ? 1 + one.seconds / 800 : 1;
    for (const field of ["readBytes", "residentBytesMax", "cpuSeconds"] as const) one[field] *= factor;
  });
  expect(faultsOf(records)).toEqual(
    ["bytes read by", "peak RSS of", "CPU time of"].map((what) => `${name}: ${what} a restart`),
  );
});

test("lost data, a missing end and a lack of samples fail a run", () => {
  expect(faultsOf([...runWith(), { kind: "failure", seconds: 1, message: "a job never ran" }])).toEqual(["failure"]);
  expect(faultsOf(runWith().slice(0, -1))).toEqual(["run"]);
  expect(faultsOf([{ kind: "end", seconds: 1 }])).not.toEqual([]);
});

test("the chart has a line for each process and a dot for each restart", () => {
  const chart = chartOf(runWith());
  expect(chart).not.toMatch(/NaN|undefined|Infinity/);
  expect([chart.match(/<polyline/g)?.length, chart.match(/<circle/g)?.length]).toEqual([6 * 4, 3 * 39]);
});
