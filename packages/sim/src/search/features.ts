import type { WorkloadName, WorkloadNames } from "../workload/index.ts";
import type { Random } from "../world/index.ts";

export type Metric = "l2" | "ip" | "cosine";

/** What a run uses besides FT.SEARCH with tags and numbers. */
export interface Features {
  readonly text: boolean;
  /** The metric of the vector field, if there is one. */
  readonly vectors: Metric | undefined;
  readonly geo: boolean;
  readonly aggregations: boolean;
  readonly tagValues: boolean;
  readonly alterations: boolean;
  readonly aliases: boolean;
  /** All clients run at their highest pace, on few and mostly large documents. Only a run that lists it has this. */
  readonly isBusy: boolean;
}

export function drawFeatures(random: Random, workloads: WorkloadNames | undefined): Features {
  const has = (name: WorkloadName, probability: number): boolean =>
    workloads?.includes(name) ?? random.chance(probability);
  return {
    text: has("search-further-fields", 0.5),
    vectors: has("search-further-fields", 0.4) ? random.pick(["l2", "l2", "ip", "cosine"] as const) : undefined,
    geo: has("search-further-fields", 0.2),
    aggregations: has("search-aggregations", 0.4),
    tagValues: has("search-tag-values", 0.3),
    alterations: has("search-alterations", 0.3),
    aliases: has("search-aliases", 0.4),
    isBusy: workloads?.includes("search-busy") === true,
  };
}
