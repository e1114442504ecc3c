import { bytesEqual, type GroupId, type NodeId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { EvictionReport } from "../../execution/state-machine/index.ts";
import {
  allShardsOf,
  type ClusterMap,
  type CurrentMap,
  clusterSettingsOf,
  coordinatorOf,
  type MaxmemoryPolicy,
} from "../../replication/cluster/index.ts";
import { encodeDataSizes, type ShardSize } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { Backpressure } from "./backpressure.ts";
import { SizeReports } from "./size-reports.ts";
import { WriteSlowdown } from "./write-slowdown.ts";

/** A node reports without waiting for its tick when its shards have changed by this fraction of the ceiling. */
const REPORT_FRACTION = 1 / 256;
/** How often changed and unchanged sizes are reported. Without a ceiling, only monitoring needs them. */
const INTERVALS_MS = {
  withCeiling: { changed: 0, unchanged: 1_000 },
  without: { changed: 500, unchanged: 10_000 },
} as const;

interface Dependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly map: CurrentMap & { onChange(listener: (map: ClusterMap) => void): void };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
}

/** The size of the cluster's data, as `/status` shows it. The names of these fields are public. */
export interface DataSizeStatus {
  readonly bytes: number;
  /** False while a shard has not been counted or has not reported. `bytes` is then too low. */
  readonly isComplete: boolean;
  /** `max-data-size`, or 0 if no ceiling is in force, as on a standby. */
  readonly maxBytes: number;
  readonly policy: MaxmemoryPolicy;
  /** Writes that add data fail with OOM. */
  readonly isFull: boolean;
  readonly delayedWrites: number;
}

/**
 * Compares the size of the cluster's data with its ceiling, `max-data-size` (docs/run/data-size.md). Each node reports
 * the shards that it leads to all others, and draws its own conclusions from the sum.
 */
export class DataSize {
  /** 0 if there is none. A standby has none, because it must hold whatever its source holds. */
  ceiling = 0;
  policy: MaxmemoryPolicy = "noeviction";
  /** The eviction jobs of the shards that this node leads. */
  readonly evictionReports: Map<GroupId, () => EvictionReport> = new Map();
  /** Set after evictions. Deleting a value with pages lowers `certainBytes` at once, but `bytes` only later. */
  isReportDue = false;
  readonly slowdown: WriteSlowdown = new WriteSlowdown();
  readonly #deps: Dependencies;
  readonly #reports: SizeReports = new SizeReports();
  /** Undefined unless there is a ceiling and a policy that evicts. */
  #backpressure: Backpressure | undefined;
  #measuredMs = Number.NEGATIVE_INFINITY;
  /** The result of `#ledBytes` at that time. */
  #measuredBytes = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #sent: Uint8Array = new Uint8Array(0);

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#onMap(deps.map.current);
    deps.map.onChange((map) => this.#onMap(map));
  }

  #onMap(map: ClusterMap): void {
    const { maxDataSize, maxmemoryPolicy } = clusterSettingsOf(map);
    const ceiling = map.standby === undefined ? maxDataSize : 0;
    const hasChanged = ceiling !== this.ceiling || maxmemoryPolicy !== this.policy;
    this.ceiling = ceiling;
    this.policy = maxmemoryPolicy;
    if (hasChanged) this.#reports.update([], this.#deps.env.monotonicMs());
    if (hasChanged) this.#backpressure = this.#evicts ? new Backpressure(ceiling) : undefined;
    this.#reports.retain(new Set(allShardsOf(map).map(({ group }) => group)));
    this.#updateBackpressure();
  }

  get #evicts(): boolean {
    return this.ceiling > 0 && this.policy !== "noeviction";
  }

  /** The least that eviction must free in the cluster. It is not positive unless a ceiling and a policy are set. */
  get excessBytes(): number {
    return this.#evicts ? this.#reports.certainBytes - this.ceiling : 0;
  }

  /** The recent reports of the shards' leaders, including this node's. */
  get shards(): ReadonlyMap<GroupId, ShardSize> {
    return this.#reports.recent;
  }

  /** Writes that add data must be refused. */
  get isFull(): boolean {
    if (this.ceiling === 0) return false;
    return this.#backpressure?.isFull ?? this.#reports.bytes > this.ceiling;
  }

  #updateBackpressure(): void {
    this.#backpressure?.update(this.#reports);
    this.slowdown.isActive = this.#backpressure?.isSlowed === true;
    this.slowdown.isPaused = this.#backpressure?.isPaused === true;
  }

  get status(): DataSizeStatus {
    const { bytes, isComplete } = this.#reports;
    const { ceiling, policy, isFull, slowdown } = this;
    return { bytes, isComplete, maxBytes: ceiling, policy, isFull, delayedWrites: slowdown.delays };
  }

  receive(sizes: readonly ShardSize[]): void {
    // Adding up all shards for each peer's report is costly in a large cluster. For monitoring, `tick` does it in time.
    if (this.ceiling === 0) return this.#reports.record(sizes, this.#deps.env.monotonicMs());
    this.#reports.update(sizes, this.#deps.env.monotonicMs());
    this.#updateBackpressure();
  }

  linkUp(): void {
    this.#sentMs = Number.NEGATIVE_INFINITY;
  }

  tick(nowMs: number): void {
    this.#backpressure?.tick(this.#reports.recentBytes, nowMs);
    if (nowMs - this.#measuredMs >= this.#intervalsMs.changed) this.#report(nowMs);
    this.slowdown.tick();
  }

  /** Call this after entries have been applied, and before their replies are sent. */
  runIteration(): void {
    const { ceiling, slowdown } = this;
    if (ceiling > 0) {
      const change = this.#ledBytes() - this.#measuredBytes;
      const { bytes } = this.#reports;
      const crossesCeiling = !this.#evicts && bytes > ceiling !== bytes + change > ceiling;
      if (this.isReportDue || crossesCeiling || Math.abs(change) > ceiling * REPORT_FRACTION)
        this.#report(this.#deps.env.monotonicMs());
    }
    slowdown.runIteration();
  }

  get #intervalsMs(): { readonly changed: number; readonly unchanged: number } {
    return this.ceiling > 0 ? INTERVALS_MS.withCeiling : INTERVALS_MS.without;
  }

  #ledBytes(): number {
    let bytes = 0;
    for (const replica of this.#deps.replicas.values()) if (replica.leads) bytes += replica.keyspace.size.bytes;
    return bytes;
  }

  #report(nowMs: number): void {
    const { self, links, map } = this.#deps;
    const sizes = this.#ownReports();
    this.isReportDue = false;
    this.#measuredMs = nowMs;
    this.#measuredBytes = this.#ledBytes();
    this.#reports.update(sizes, nowMs);
    this.#updateBackpressure();
    if (sizes.length === 0) return;
    const message = encodeDataSizes(sizes);
    if (nowMs - this.#sentMs < this.#intervalsMs.unchanged && bytesEqual(message, this.#sent)) return;
    this.#sent = message;
    this.#sentMs = nowMs;
    for (const node of map.current.nodes.keys())
      if (node !== self && links.isUp(node)) links.send(node, message.slice());
  }

  /** Also makes the followers maintain their sizes, so that a new leader can report at once. */
  #ownReports(): ShardSize[] {
    const sizes: ShardSize[] = [];
    const coordinator = coordinatorOf(this.#deps.map.current);
    for (const { group, term, serves, leads, stateMachine, keyspace } of this.#deps.replicas.values()) {
      if (!serves || group === coordinator) continue;
      if (stateMachine.dataSize === undefined || stateMachine.slotSource === undefined) continue;
      keyspace.size.maintain();
      // A new leader may not have applied the deletions of its predecessor yet.
      if (!leads || stateMachine.applied.term !== term) continue;
      const slots = stateMachine.slotSource.ownership.report.owned.map(({ from, to, epoch }) => ({ from, to, epoch }));
      const eviction = this.evictionReports.get(group)?.();
      sizes.push({ group, term, ...stateMachine.dataSize(), slots, eviction, isFull: this.#backpressure?.isFull });
    }
    return sizes;
  }
}
