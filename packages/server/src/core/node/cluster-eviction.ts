import type { GroupId } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import {
  AccessTable,
  type EvictionPlan,
  type EvictionPolicy,
  type EvictionReport,
  type EvictionServices,
  planEviction,
} from "../execution/state-machine/index.ts";
import type { MapChanges } from "./cluster-map/map-changes.ts";
import type { DataSize } from "./data-size/data-size.ts";

/** Leaders keep their histograms current for this long after the data was last above the ceiling. */
const AT_CEILING_MS = 5_000;
/** Eviction waits this long for a missing histogram, because that shard may have the coldest keys. */
const HISTOGRAM_WAIT_MS = 2_000;

interface Dependencies {
  readonly env: Pick<Env, "monotonicMs" | "random32">;
  readonly dataSize: DataSize;
  readonly mapChanges: Pick<MapChanges, "confirmMap">;
}

/** Connects the eviction jobs of this node's shards with the settings and with the reports of all shards. */
export class ClusterEviction implements EvictionServices {
  accesses: AccessTable | undefined;
  isAtCeiling = false;
  readonly #deps: Dependencies;
  #exceededMs = Number.NEGATIVE_INFINITY;
  #reachedMs = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get policy(): EvictionPolicy | undefined {
    const { ceiling, policy } = this.#deps.dataSize;
    return ceiling === 0 || policy === "noeviction" ? undefined : policy;
  }

  tick(nowMs: number): void {
    const { policy } = this;
    this.accesses = policy !== undefined && /lru|lfu/.test(policy) ? (this.accesses ?? new AccessTable()) : undefined;
    if (this.accesses !== undefined) this.accesses.prefersFrequent = policy?.endsWith("lfu") === true;
    if (this.#deps.dataSize.excessBytes > 0) this.#exceededMs = nowMs;
    if (!this.isAtCeiling) this.#reachedMs = nowMs;
    this.isAtCeiling = nowMs - this.#exceededMs < AT_CEILING_MS;
  }

  setReporter(group: GroupId, report: (() => EvictionReport) | undefined): void {
    const { evictionReports } = this.#deps.dataSize;
    if (report === undefined) evictionReports.delete(group);
    else evictionReports.set(group, report);
  }

  onEvicted(): void {
    this.#deps.dataSize.isReportDue = true;
  }

  planFor(group: GroupId): EvictionPlan | undefined {
    const { env, dataSize } = this.#deps;
    const { shards, evictionReports } = dataSize;
    const own = evictionReports.get(group)?.().histogram;
    if (own === undefined || !shards.has(group) || dataSize.excessBytes <= 0) return undefined;
    const { policy } = own;
    const all = [own];
    for (const [other, size] of shards) {
      const report = evictionReports.get(other)?.() ?? size.eviction;
      if (other === group || report?.hasEvictableKeys === false) continue;
      if (report?.histogram?.policy === policy) all.push(report.histogram);
      else if (env.monotonicMs() - this.#reachedMs < HISTOGRAM_WAIT_MS) return undefined;
      else all.push({ policy, buckets: [], isComplete: false });
    }
    return planEviction(own, all, dataSize);
  }

  confirmSettings(done: (areCurrent: boolean) => void): void {
    this.#deps.mapChanges.confirmMap(done);
  }

  random(): number {
    return (this.#deps.env.random32() >>> 0) / 2 ** 32;
  }
}
