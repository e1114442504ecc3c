import type { Machine } from "../machine.ts";
import type { Row } from "./rows.ts";

/** The interval in which a row is measured. */
export interface Sample {
  readonly perSecond: number;
  /** The share of its limit that each node's main thread has used. */
  readonly nodesBusy: readonly number[];
  /** The share of the time in which the host's cores have run or were stolen. */
  readonly hostBusy: number;
  /** The share of a core that the busiest main thread of the load generator and the proxies has used. */
  readonly clientBusy: number;
}

export interface Measurement extends Sample {
  /** The coordinator's requests divided by all commands. A proxy's round is one request with many commands. */
  readonly coordinatorShare: number;
  /** False if the rate was still rising at the end of the warm-up. */
  readonly isLevel: boolean;
}

/** One row on one size of cluster. */
export interface Cell extends Measurement {
  readonly row: string;
  readonly nodes: number;
  /** The share of a core to which each node's main thread was limited. */
  readonly share: number;
  readonly seconds: number;
  readonly version: string;
  readonly machine: Machine;
}

/** The content of `packages/bench/results/scale.json`. A key consists of the row's name and the number of nodes. */
export type Results = Readonly<Record<string, Cell>>;

/** The preset gives every node one replica. */
export const NODES_PER_SHARD = 3;
/** A resource counts as saturated from this share on. */
const SATURATED = 0.9;

/** A saturated host comes first, because a node that gets fewer requests can use up its limit on smaller batches. */
export function bottleneckOf({ nodesBusy, hostBusy, clientBusy }: Sample): "host" | "nodes" | "latency" {
  if (Math.max(hostBusy, clientBusy) >= SATURATED) return "host";
  return Math.max(...nodesBusy) >= SATURATED ? "nodes" : "latency";
}

export const sizesOf = (cells: readonly Cell[]): number[] =>
  [...new Set(cells.map(({ nodes }) => nodes))].sort((a, b) => a - b);

/** Returns a row's cells, from the smallest cluster to the largest. */
export const cellsOf = (results: Results, { name }: Row): Cell[] =>
  Object.values(results)
    .filter(({ row }) => row === name)
    .sort((a, b) => a.nodes - b.nodes);

export const percent = (share: number): string =>
  `${share > 0 && share < 0.01 ? "below 1" : Math.round(100 * share)} %`;
