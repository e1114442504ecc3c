import { TokenBucket } from "../../base/index.ts";
import { clusterSettingsOf } from "../cluster/index.ts";
import { URGENT_BYTES_PER_SECOND } from "./limits.ts";
import type { ComparisonServices } from "./types.ts";

/** Unused time counts for this long, because a reader that waits continues only at a tick of a possibly idle node. */
const BURST_MS = 250;

/** Limits the rate at which all replicas of a node together read rows. Urgent reads have a rate of their own. */
export class ReadThrottle {
  readonly #services: Pick<ComparisonServices, "env" | "map">;
  /** A token is a millisecond, and a read costs the time that its bytes take at the rate. */
  readonly #buckets = { background: new TokenBucket(BURST_MS), urgent: new TokenBucket(BURST_MS) };

  constructor(services: Pick<ComparisonServices, "env" | "map">) {
    this.#services = services;
  }

  allows(isUrgent: boolean): boolean {
    if (!isUrgent && clusterSettingsOf(this.#services.map.current).replicaCheckInterval === 0) return false;
    return this.#refilled(isUrgent).tokens >= 0;
  }

  charge(isUrgent: boolean, bytes: number): void {
    const { map } = this.#services;
    const rate = Math.max(clusterSettingsOf(map.current).replicaCheckRate, isUrgent ? URGENT_BYTES_PER_SECOND : 0);
    this.#refilled(isUrgent).take((1_000 * bytes) / rate);
  }

  #refilled(isUrgent: boolean): TokenBucket {
    const bucket = this.#buckets[isUrgent ? "urgent" : "background"];
    bucket.refill(this.#services.env.monotonicMs(), 1);
    return bucket;
  }
}
