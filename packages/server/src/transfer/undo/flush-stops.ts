import type { Marker, Replay, ReplayedGroup, StoreTask } from "../../core/archive/index.ts";
import type { GroupId, Lsn } from "../../core/base/index.ts";
import { type BatchId, compareBatchIds } from "../../core/execution/state-machine/index.ts";
import type { KeyName } from "../data/index.ts";
import { type PastState, pinState } from "./past-state.ts";
import type { Period } from "./write-history.ts";

/** Pins each shard of a replay just before a flush clears it, so that no clock decides what the flush has deleted. */
export class FlushStops {
  readonly states: PastState[] = [];
  readonly #replay: Replay;
  /** One commit record, or the commands of single shards. */
  readonly #markers: readonly Marker[];
  /** The batch of the commit record, once the replay has passed that. */
  #batch: BatchId | undefined;
  readonly #pinned: Set<GroupId> = new Set();
  readonly #clearedAt: Map<GroupId, Lsn> = new Map();

  constructor(replay: Replay, markers: readonly Marker[]) {
    this.#replay = replay;
    this.#markers = markers;
  }

  /** A shard refuses its own flush while it has locks. */
  get hasClearedAll(): boolean {
    return this.#pinned.size >= this.#markers.length && this.#clearedAt.size === this.#pinned.size;
  }

  pausesAt(shard: ReplayedGroup, lsn: Lsn): boolean {
    if (this.#pinned.has(shard.group)) return false;
    const [first] = this.#markers as [Marker];
    if (first.group !== this.#replay.deps.map.coordinator) return this.#markerOf(shard)?.lsn === lsn;
    // A mirror applies nothing but this batch's participants until all of them have finished it.
    const coordinator = this.#replay.groups.get(first.group)?.machine;
    if (coordinator !== undefined && coordinator.applied.lsn > first.lsn)
      this.#batch ??= coordinator.decisions.lastCommit;
    const prepared = shard.machine.lockingBatch?.prepared?.batch;
    if (prepared === undefined || this.#batch === undefined) return false;
    return compareBatchIds(prepared, this.#batch) === 0 && shard.slots.length > 0;
  }

  *pause(shard: ReplayedGroup): StoreTask {
    this.#pinned.add(shard.group);
    if (shard.slots.length === 0) this.#clearedAt.set(shard.group, shard.machine.applied.lsn);
    else this.states.push(yield* pinState(this.#replay.deps.store, [shard]));
  }

  /** Only the clearing is undone. The other writes of its cross-shard batch may be those of later commands. */
  periodOf(shard: ReplayedGroup, change: KeyName | "flush" | "swap"): Period {
    const { lsn } = shard.machine.applied;
    // The history ignores a later change of a slot that has not been cleared yet.
    if (this.#pinned.size === 0) return "before";
    if (change !== "flush" || !this.#pinned.has(shard.group)) return "after";
    if (lsn !== (this.#clearedAt.get(shard.group) ?? this.#markerOf(shard)?.lsn ?? lsn)) return "after";
    this.#clearedAt.set(shard.group, lsn);
    return "inside";
  }

  #markerOf({ group }: ReplayedGroup): Marker | undefined {
    return this.#markers.find((marker) => marker.group === group);
  }
}
