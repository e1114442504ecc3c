/** Tells whether a copy of a setup may change a running cluster. */
import { clusterIdOf } from "../planning/cluster-file.ts";
import { presetVariantsOf } from "../planning/preset.ts";
import type { Setup } from "./operator-record.ts";
import { hasStamp } from "./stamps.ts";

export interface ClusterFacts {
  /** The id at the bootstrap. */
  readonly firstId: string;
  readonly stamps: readonly string[];
  /** The names of the members that stay. */
  readonly members: readonly string[];
}

export type Mismatch =
  | { readonly kind: "other-cluster" | "missed-change" }
  | { readonly kind: "missed-host"; readonly host: string };

/** `sherd init` connects to nothing, so it cannot stamp the cluster. What it has changed shows in the id and the members. */
export function mismatchOf(setup: Setup, { firstId, stamps, members }: ClusterFacts): Mismatch | undefined {
  if (!presetVariantsOf(setup.cluster).some((file) => clusterIdOf(file) === firstId)) return { kind: "other-cluster" };
  if (!stamps.every((stamp) => hasStamp(setup, stamp))) return { kind: "missed-change" };
  const host = members.find((member) => !setup.cluster.nodes.some(({ name }) => name === member));
  return host === undefined ? undefined : { kind: "missed-host", host };
}
