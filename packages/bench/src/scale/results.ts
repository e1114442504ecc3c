import { median } from "sherd/core/base";
import type { Machine } from "../machine.ts";
import type { LoadName } from "./loads.ts";

export interface Shape {
  /** A check has unreplicated sherd nodes, and compares the estimate with a real rate. */
  readonly kind: "sherd" | "check";
  readonly nodes: number;
  readonly shards: number;
}

/** One interval of a running load. */
export interface Sample {
  /** The operations that have succeeded. */
  readonly operations: number;
  readonly seconds: number;
  readonly p99Ms: number;
  /** The CPU time of the busiest node's main thread, of all main threads, and of all threads of all nodes. */
  readonly busiestMs: number;
  readonly mainMs: number;
  readonly allMs: number;
}

export interface LoadResult {
  readonly samples: readonly Sample[];
  /** In a check, the samples for which the nodes and the load generator were confined to one core. */
  readonly confined?: readonly Sample[];
  /** The number of error replies by their first word, including those of the warm-up. */
  readonly errors: Readonly<Record<string, number>>;
}

export type LoadResults = Partial<Record<LoadName, LoadResult>>;

export interface ShapeResult extends Shape {
  readonly version: string;
  readonly machine: Machine;
  readonly loads: LoadResults;
}

/** The content of `packages/bench/results/scale.json`: the shapes by their names. */
export type Results = Readonly<Record<string, ShapeResult>>;

/** The operations per second at which the busiest main thread would use a whole core. */
export const capacityOf = ({ operations, busiestMs }: Sample): number => operations && (1_000 * operations) / busiestMs;
export const rateOf = ({ operations, seconds }: Sample): number => operations / seconds;

/** Joins consecutive samples. Replies come in bursts, so their sum is steadier than their median. */
export function totalOf(samples: readonly Sample[]): Sample {
  const sum = (field: keyof Sample): number => samples.reduce((total, sample) => total + sample[field], 0);
  const p99Ms = median(samples.map((sample) => sample.p99Ms));
  return {
    operations: sum("operations"),
    seconds: sum("seconds"),
    p99Ms,
    busiestMs: sum("busiestMs"),
    mainMs: sum("mainMs"),
    allMs: sum("allMs"),
  };
}
