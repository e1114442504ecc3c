import { clusterSettingsOf } from "../cluster/index.ts";
import { URGENT_BYTES_PER_SECOND } from "./limits.ts";
import type { ComparisonServices } from "./types.ts";

/** Unused time counts for this long, because a reader that waits continues only at a tick of a possibly idle node. */
const BURST_MS = 250;

/** Limits the rate at which all replicas of a node together read rows. Urgent reads have a rate of their own. */
export class ReadThrottle {
  readonly #services: Pick<ComparisonServices, "env" | "map">;
  readonly #readyAtMs = { background: Number.NEGATIVE_INFINITY, urgent: Number.NEGATIVE_INFINITY };

  constructor(services: Pick<ComparisonServices, "env" | "map">) {
    this.#services = services;
  }

  allows(isUrgent: boolean): boolean {
    if (!isUrgent && clusterSettingsOf(this.#services.map.current).replicaCheckInterval === 0) return false;
    return this.#services.env.monotonicMs() >= this.#readyAtMs[isUrgent ? "urgent" : "background"];
  }

  charge(isUrgent: boolean, bytes: number): void {
    const { env, map } = this.#services;
    const rate = Math.max(clusterSettingsOf(map.current).replicaCheckRate, isUrgent ? URGENT_BYTES_PER_SECOND : 0);
    const kind = isUrgent ? "urgent" : "background";
    this.#readyAtMs[kind] = Math.max(this.#readyAtMs[kind], env.monotonicMs() - BURST_MS) + (1_000 * bytes) / rate;
  }
}
