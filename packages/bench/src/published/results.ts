import type { Machine } from "../machine.ts";

export type System = "sherd" | "valkey" | "etcd";

/** The tables of the performance page, in order. */
export const SECTIONS = {
  cluster: "cluster client",
  plain: "plain client",
  single: "one connection",
  large: "large values",
  transactions: "cross-shard",
} as const;
export type Section = keyof typeof SECTIONS;

/** One run of one load against one system. */
export interface Sample {
  readonly perSecond: number;
  readonly p99Ms: number;
  /** The CPU time of all the system's processes, per operation. */
  readonly cpuMicros: number;
}

export type Round = Readonly<Record<Exclude<System, "etcd">, Sample>> & { readonly etcd?: Sample };

export interface LoadResult {
  readonly section: Section;
  readonly name: string;
  /** The README's table has this load. */
  readonly isHeadline: boolean;
  readonly rounds: readonly Round[];
}

export interface FailoverResult {
  readonly name: string;
  /** For each kill, the longest time between two acknowledged writes. */
  readonly kills: readonly { readonly gapMs: number }[];
}

/** The content of `packages/bench/results/published.json`. */
export interface Results {
  readonly versions: Readonly<Record<System, string>>;
  readonly machine: Machine;
  /** The load average of the minute before the run. */
  readonly loadAverage: number;
  /** The length of one sample. */
  readonly seconds: number;
  readonly loads: readonly LoadResult[];
  /** From the start of a plain client's load until its node led all shards. */
  readonly gatheringSeconds: number;
  readonly failovers: readonly FailoverResult[];
}
