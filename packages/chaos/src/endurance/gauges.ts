/** What the verdict watches in each process, and how much it tolerates. */
import { ARCHIVER, type Counts, PROXY, type ProcessSample, type Restart } from "./records.ts";

const UNITS: Readonly<Record<"MiB" | "KiB" | "s" | "", number>> = { MiB: 1024 * 1024, KiB: 1024, s: 1, "": 1 };

/** The tolerance and the limit are in the gauge's unit. */
export interface Gauge<T> {
  readonly name: string;
  readonly unit: keyof typeof UNITS;
  readonly read: (source: T) => number | undefined;
  /** Growth up to this amount is no failure. */
  readonly tolerance: number;
  /** A sawtooth whose period can be longer than a run has an infinite tolerance, and is held to this limit instead. */
  readonly limit?: number;
}

const totalOf = (counts: Counts): number => Object.values(counts).reduce((sum, count) => sum + count, 0);

type Read = Gauge<ProcessSample>["read"];

const metric =
  (name: string): Read =>
  ({ metrics }) =>
    metrics[name];
const bytesOf =
  (kind: string): Read =>
  ({ bytes }) =>
    bytes[kind];
const sizeUpTo = (kind: string, limit: number, unit: "MiB" | "KiB"): Gauge<ProcessSample> => ({
  name: kind,
  unit,
  read: bytesOf(kind),
  tolerance: Number.POSITIVE_INFINITY,
  limit,
});

export const RESIDENT: Gauge<ProcessSample> = {
  name: "RSS",
  unit: "MiB",
  read: (one) => one.residentBytes,
  tolerance: 24,
};
export const HEAP: Gauge<ProcessSample> = {
  name: "old heap",
  unit: "MiB",
  // The young generation only adds noise.
  read: ({ metrics }) =>
    ["old", "large_object"].reduce(
      (sum, space) => sum + (metrics[`nodejs_heap_space_size_used_bytes{space="${space}"}`] ?? Number.NaN),
      0,
    ),
  tolerance: 2,
};
export const DESCRIPTORS: Gauge<ProcessSample> = {
  name: "descriptors",
  unit: "",
  read: (one) => one.descriptors,
  tolerance: 10,
};
export const FILES: Gauge<ProcessSample> = {
  name: "files",
  unit: "",
  read: (one) => totalOf(one.files),
  tolerance: 10,
};
export const DISK: Gauge<ProcessSample> = {
  name: "bytes on disk",
  unit: "MiB",
  read: (one) => totalOf(one.bytes),
  tolerance: 128,
};
/** The engine rewrites the manifest of a store of this size with the first change after 64 KiB. */
export const MANIFEST: Gauge<ProcessSample> = sizeUpTo("manifest", 72, "KiB");

export const NODE_BUDGET_MIB = 384;

const NODE_GAUGES: readonly Gauge<ProcessSample>[] = [
  RESIDENT,
  {
    name: "peak RSS",
    unit: "MiB",
    read: (one) => one.residentBytesMax,
    tolerance: Number.POSITIVE_INFINITY,
    limit: NODE_BUDGET_MIB,
  },
  HEAP,
  { name: "buffers", unit: "MiB", read: metric("nodejs_external_memory_bytes"), tolerance: 12 },
  { name: "engine memory", unit: "MiB", read: metric("sherd_engine_memory_bytes"), tolerance: 12 },
  { name: "Raft memory", unit: "MiB", read: metric("sherd_raft_memory_bytes"), tolerance: 1 },
  { name: "key index", unit: "MiB", read: metric("sherd_store_filters_bytes"), tolerance: 1 },
  { name: "index size", unit: "MiB", read: metric('sherd_index_bytes{index="notes"}'), tolerance: 2 },
  { name: "index segments", unit: "", read: metric('sherd_index_segments{index="notes"}'), tolerance: 24 },
  DESCRIPTORS,
  FILES,
  { name: "tables", unit: "MiB", read: bytesOf("tables"), tolerance: 24 },
  { name: "engine log", unit: "MiB", read: bytesOf("engine log"), tolerance: 16 },
  { name: "other files", unit: "KiB", read: bytesOf("other"), tolerance: 4 },
  MANIFEST,
  sizeUpTo("WAL", 384, "MiB"),
  sizeUpTo("diagnostic logs", 64, "MiB"),
];

/** The archive keeps one more base, and a segment for each second, while a busy host takes two minutes for a base. */
const ARCHIVER_GAUGES: readonly Gauge<ProcessSample>[] = [
  RESIDENT,
  DESCRIPTORS,
  { ...FILES, tolerance: 130 },
  { name: "files besides segments", unit: "", read: ({ files }) => totalOf({ ...files, segments: 0 }), tolerance: 12 },
  DISK,
];

const PROXY_GAUGES: readonly Gauge<ProcessSample>[] = [
  RESIDENT,
  DESCRIPTORS,
  { name: "sessions", unit: "", read: metric("sherd_proxy_sessions"), tolerance: 10 },
];

export const gaugesOf = (name: string): readonly Gauge<ProcessSample>[] =>
  ({ [ARCHIVER]: ARCHIVER_GAUGES, [PROXY]: PROXY_GAUGES })[name] ?? NODE_GAUGES;

/** A start reads between about 230 and 480 MiB at any age, as the WAL grows and is truncated. */
export const RESTART_READ: Gauge<Restart> = {
  name: "bytes read by a restart",
  unit: "MiB",
  read: (one) => one.readBytes,
  tolerance: 256,
};
export const RESTART_MEMORY: Gauge<Restart> = {
  name: "peak RSS of a restart",
  unit: "MiB",
  read: (one) => one.residentBytesMax,
  tolerance: 64,
};
export const RESTART_CPU: Gauge<Restart> = {
  name: "CPU time of a restart",
  unit: "s",
  read: (one) => one.cpuSeconds,
  tolerance: 4,
};

/** Returns the value in the gauge's unit, or NaN if it was not measured. */
export function readingOf<T>({ read, unit }: Gauge<T>, source: T | undefined): number {
  return ((source === undefined ? undefined : read(source)) ?? Number.NaN) / UNITS[unit];
}
