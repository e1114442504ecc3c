/** The records of a run. Its samples file has one on each line, as JSON. */
import { readFileSync } from "node:fs";

export type Counts = Readonly<Record<string, number>>;

export const ARCHIVER = "archiver";
/** It keeps nothing on disk, and is never restarted. */
export const PROXY = "proxy";
/** This node is killed periodically. The other processes run until the end. */
export const RESTARTED_NODE = "node-3";

/** The files of a node or of the archive, by kind. */
export interface DiskUsage {
  readonly files: Counts;
  readonly bytes: Counts;
}

export interface ProcessUsage {
  readonly residentBytes: number;
  readonly residentBytesMax: number;
  readonly descriptors: number;
  readonly cpuSeconds: number;
  /** The bytes that the process has read from files and sockets. */
  readonly readBytes: number;
}

export interface ProcessSample extends ProcessUsage, DiskUsage {
  /** The metrics, without the buckets of histograms. The archiver has none. */
  readonly metrics: Counts;
}

export interface Start {
  readonly kind: "start";
  readonly durationSeconds: number;
  readonly nodeVersion: string;
}

export interface Sample {
  readonly kind: "sample";
  readonly seconds: number;
  readonly processes: Readonly<Record<string, ProcessSample>>;
  /** The completed steps of each workload since the start. */
  readonly progress: Counts;
  /** What the clients have tolerated since the start, such as evicted sessions. */
  readonly tolerated: Counts;
}

/** The files that a process found at its start, and its work until it was ready. */
export interface Restart extends ProcessUsage, DiskUsage {
  readonly kind: "restart";
  readonly seconds: number;
  readonly name: string;
}

/** Lost data, or an error that no fault explains. */
export interface Failure {
  readonly kind: "failure";
  readonly seconds: number;
  readonly message: string;
}

/** The final checks have run. */
export interface End {
  readonly kind: "end";
  readonly seconds: number;
  /** The number of incidents that a fault has explained, by their excuse. Any other one is a `Failure`. */
  readonly excused?: Counts;
  /** Describes the measured stalls of the host, which count as faults. */
  readonly stalls?: string;
}

export type RunRecord = Start | Sample | Restart | Failure | End;

/** The run may still be writing, so an incomplete last line is ignored. */
export function readRecords(path: string): RunRecord[] {
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as RunRecord);
}
