import { type GroupId, SLOT_COUNT } from "../../base/index.ts";
import type { ShardSize } from "../../replication/messages/index.ts";

/** An older report causes no evictions, because the shard may have shrunk since. */
export const REPORT_AGE_MS_MAX = 3_000;
/** The two shards of a move report its handover at different times. The sum does not fall for this long meanwhile. */
const HANDOVER_MS = 1_000;

const hasSameSlots = ({ slots: left }: ShardSize, { slots: right }: ShardSize): boolean =>
  left.length === right.length &&
  left.every(({ from, to, epoch }, at) => from === right[at]?.from && to === right[at].to && epoch === right[at].epoch);

/** Adds up the latest reports of the shards' leaders, so that no slot counts twice. */
export class SizeReports {
  /** The best estimate of the cluster's size. A shard without a leader counts as it was last reported. */
  bytes = 0;
  /** Whether `bytes` includes all slots and all their rows. */
  isComplete = false;
  readonly recent: Map<GroupId, ShardSize> = new Map();
  /** The sums of `bytes` and of `certainBytes` in the recent reports. */
  recentBytes = 0;
  certainBytes = 0;
  readonly #latest: Map<GroupId, { readonly size: ShardSize; readonly atMs: number }> = new Map();
  #gapSinceMs: number | undefined = Number.NEGATIVE_INFINITY;
  /** The result of `#outdatedGroups`. It sorts all ranges, so it runs again only when a shard's slots have changed. */
  #outdated: ReadonlySet<GroupId> | undefined;

  /** Stores the reports. They count from the next `update` on. */
  record(sizes: readonly ShardSize[], nowMs: number): void {
    for (const size of sizes) {
      const known = this.#latest.get(size.group);
      if (known !== undefined && size.term < known.size.term) continue;
      if (known === undefined || !hasSameSlots(known.size, size)) this.#outdated = undefined;
      this.#latest.set(size.group, { size, atMs: nowMs });
    }
  }

  update(sizes: readonly ShardSize[], nowMs: number): void {
    this.record(sizes, nowMs);
    this.#outdated ??= this.#outdatedGroups();
    let [bytes, slots, isCounted] = [0, 0, true];
    this.recent.clear();
    this.recentBytes = 0;
    this.certainBytes = 0;
    for (const [group, { size, atMs }] of this.#latest) {
      if (this.#outdated.has(group)) continue;
      bytes += size.bytes;
      isCounted &&= size.isCounted;
      for (const { from, to } of size.slots) slots += to - from + 1;
      if (nowMs - atMs > REPORT_AGE_MS_MAX) continue;
      this.recent.set(group, size);
      this.recentBytes += size.bytes;
      this.certainBytes += size.certainBytes;
    }
    this.#gapSinceMs = slots === SLOT_COUNT ? undefined : (this.#gapSinceMs ?? nowMs);
    const isHandover = this.#gapSinceMs !== undefined && nowMs - this.#gapSinceMs < HANDOVER_MS;
    this.bytes = isHandover ? Math.max(bytes, this.bytes) : bytes;
    if (!isHandover) this.isComplete = isCounted && slots === SLOT_COUNT;
  }

  get mayHaveEvictableKeys(): boolean {
    for (const { eviction } of this.recent.values()) if (eviction?.hasEvictableKeys !== false) return true;
    return false;
  }

  /** A leader has said that it does not refuse writes. */
  get hasAcceptingLeader(): boolean {
    for (const { isFull } of this.recent.values()) if (isFull === false) return true;
    return false;
  }

  /** Forgets the shards that have been removed. */
  retain(groups: ReadonlySet<GroupId>): void {
    for (const group of this.#latest.keys()) if (!groups.has(group)) this.#latest.delete(group);
    this.#outdated = undefined;
  }

  /** The shards whose reports include a slot that has moved on. */
  #outdatedGroups(): Set<GroupId> {
    const ranges = [...this.#latest]
      .flatMap(([group, { size }]) => size.slots.map(({ from, to, epoch }) => ({ from, to, epoch, group })))
      .sort((left, right) => left.from - right.from);
    const outdated = new Set<GroupId>();
    let last: (typeof ranges)[number] | undefined;
    for (const range of ranges) {
      if (last !== undefined && range.from <= last.to)
        outdated.add(range.epoch > last.epoch ? last.group : range.group);
      if (!outdated.has(range.group)) last = range;
    }
    return outdated;
  }
}
