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
}

/** A run with a fixed command list has the features that it lists. FT.CREATE stands for the further types of fields. */
export function drawFeatures(random: Random, commandNames: readonly string[] | undefined): Features {
  const has = (command: string, probability: number): boolean =>
    commandNames?.includes(command) ?? random.chance(probability);
  return {
    text: has("ft.create", 0.5),
    vectors: has("ft.create", 0.4) ? random.pick(["l2", "l2", "ip", "cosine"] as const) : undefined,
    geo: has("ft.create", 0.2),
    aggregations: has("ft.aggregate", 0.4),
    tagValues: has("ft.tagvals", 0.3),
    alterations: has("ft.alter", 0.3),
    aliases: has("ft.aliasupdate", 0.4),
  };
}
