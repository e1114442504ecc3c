import { bytesEqual, compareBytes, EMPTY_BYTES, repeat, type Steps } from "../../../../base/index.ts";
import { CommandAborted } from "../../../../storage/btree/index.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { mapWithPrefetch, readAheadAfter } from "../collections/for-each-with-prefetch.ts";
import { Group, prefetchGroupsFor } from "./groups.ts";
import { type EntryId, ID_MAX, ID_ZERO, nextId } from "./id.ts";
import { ELEMENTS_PER_ID, type Stream } from "./stream.ts";

/**
 * What deleting an entry does about the consumer groups. `keepref` leaves the entry pending, `delref` removes it from
 * all groups, and `acked` deletes it only if all groups have received and acknowledged it.
 */
export type DeletionPolicy = "keepref" | "delref" | "acked";

export const isDeletionPolicy = (option: string): option is DeletionPolicy =>
  option === "keepref" || option === "delref" || option === "acked";

/** The work of one lookup in one group's pending entries. */
const LOOKUP_WORK_BYTES = 1_024;

/** After a cache miss, trimming reads this many times as far ahead as it has come, and at least AHEAD_MIN entries. */
const AHEAD_FACTOR = 3;
const AHEAD_MIN = 64;

const prefetchIn = (group: Group, id: EntryId): void => group.prefetchPending(id, group.pending(id)?.consumer);

/** Where trimming has stopped, and at most how many entries it would still have visited. */
interface Remaining {
  readonly from: EntryId;
  readonly countMax: number;
}

/** The references that the consumer groups of a stream have to its entries. */
export class References {
  readonly #stream: Stream;
  readonly #groups: readonly Group[];
  /** The highest ID that all groups have received, or undefined if there is no group. */
  readonly #receivedId: EntryId | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#groups = Group.all(stream);
    this.#chargeLookups();
    this.#receivedId = this.#groups.map(({ lastId }) => lastId).sort(compareBytes)[0];
  }

  get groupCount(): number {
    return this.#groups.length;
  }

  #chargeLookups(): void {
    chargeOrAbort(this.#stream.collection.context, LOOKUP_WORK_BYTES * this.#groups.length);
  }

  /** Returns true if a group has not received the entry yet, or has not acknowledged it. */
  has(id: EntryId): boolean {
    if (this.#receivedId !== undefined && compareBytes(id, this.#receivedId) > 0) return true;
    this.#chargeLookups();
    try {
      return this.#groups.some((group) => group.pending(id) !== undefined);
    } catch (error) {
      readAheadAfter(error, this.#stream.context, () => this.prefetch(id));
      throw error;
    }
  }

  /** Removes an entry from the pending entries of all groups. Returns true if it was pending in any. */
  remove(id: EntryId): boolean {
    this.#chargeLookups();
    const removeFrom = (group: Group): boolean => {
      const pending = group.pending(id);
      if (pending !== undefined) group.removePending(id, pending);
      return pending !== undefined;
    };
    return mapWithPrefetch(this.#stream.context, this.#groups, removeFrom, (group) => prefetchIn(group, id)).includes(
      true,
    );
  }

  /** For a command that is aborting: queues the pages that `has` and `remove` need. */
  prefetch(id: EntryId): void {
    this.#chargeLookups();
    mapWithPrefetch(this.#stream.context, this.#groups, (group) => prefetchIn(group, id));
  }

  /** Returns the lowest ID from `from` on that is pending in any group. */
  #nextPending(from: EntryId): EntryId | undefined {
    this.#chargeLookups();
    let lowest: EntryId | undefined;
    for (const group of this.#groups) {
      group.eachPending(from, (id) => {
        if (lowest === undefined || compareBytes(id, lowest) < 0) lowest = id.slice();
        return false;
      });
    }
    return lowest;
  }

  /**
   * Repeats `work`, which trims, in steps. Trimming seeks each entry, so a cursor would not read ahead. After a cache
   * miss, this method therefore prefetches the entries in `remaining` and their references.
   */
  *#trimInSteps(work: () => boolean, remaining: () => Remaining, removesReferences: boolean): Steps {
    const { context } = this.#stream;
    let done = 0;
    try {
      yield* repeat(stepElementsOf(context, ELEMENTS_PER_ID * this.groupCount), () => {
        done += 1;
        return work();
      });
    } catch (error) {
      const { from, countMax } = remaining();
      const count = Math.min(countMax, Math.max(AHEAD_MIN, AHEAD_FACTOR * done));
      const hasQueuedAll = removesReferences && this.#readAllAhead(error, countMax);
      if (!hasQueuedAll)
        for (const group of this.#groups) this.#readAhead(error, group, from, count, removesReferences);
      throw error;
    }
  }

  /** If `prefetchGroupsFor` applies, also queues the pages of the stream's first `count` entries, and returns true. */
  #readAllAhead(error: unknown, count: number): boolean {
    const { context, groups, entries } = this.#stream;
    // Trimming reads only the pages of those entries that are pending.
    const isMostlyPending = count <= groups.count;
    if (!(error instanceof CommandAborted && context.charge(0) && isMostlyPending)) return false;
    if (!prefetchGroupsFor(groups, count)) return false;
    for (let rank = 0; rank <= count && rank < entries.count; rank += 1) entries.prefetchAt(rank);
    return true;
  }

  #readAhead(error: unknown, group: Group, from: EntryId, count: number, removesReferences: boolean): void {
    const { context, entries } = this.#stream;
    const ahead: (readonly [EntryId, number])[] = [];
    readAheadAfter(error, context, () =>
      group.eachPending(from, (id, { consumer }) => ahead.push([id, consumer]) < count),
    );
    for (const [id, consumer] of ahead)
      readAheadAfter(error, context, () => {
        entries.prefetchPath(id, EMPTY_BYTES);
        if (removesReferences) group.prefetchPending(id, consumer);
      });
  }

  /** Removes the references to the stream's first `count` entries. */
  *removeForFirstEntries(count: number): Steps {
    const stream = this.#stream;
    let from: EntryId | undefined = stream.firstId;
    const removeNext = (): boolean => {
      const id: EntryId | undefined = from && this.#nextPending(from);
      if (id === undefined || stream.rankOf(id) >= count) return false;
      // A reference to an entry that was deleted earlier stays, as in Redis.
      if (stream.seek(id)) this.remove(id);
      from = nextId(id);
      return true;
    };
    yield* this.#trimInSteps(removeNext, () => ({ from: from ?? ID_MAX, countMax: count }), true);
  }

  /**
   * Looks at the stream's first `candidates` entries, deletes up to `countMax` of those that no group refers to, and
   * returns their number. The entries between two pending ones are removed as a range, and a run of pending entries is
   * skipped as a whole.
   */
  *deleteUnreferenced(candidates: number, countMax: number): Steps<number> {
    const stream = this.#stream;
    const { entries } = stream;
    const unreceived = this.#receivedId && nextId(this.#receivedId);
    const end = Math.min(candidates, unreceived === undefined ? entries.count : stream.rankOf(unreceived));
    let deleted = 0;
    let kept = 0;
    let from = ID_ZERO;
    const deleteNext = (): boolean => {
      if (deleted >= countMax || kept + deleted >= end) return false;
      entries.seekAt(kept);
      from = entries.key.slice();
      const pending = this.#nextPending(from);
      const free = (pending === undefined ? entries.count : stream.rankOf(pending)) - kept;
      const count = Math.min(free, end - kept - deleted, countMax - deleted);
      if (count > 0) entries.removeRange(kept, kept + count);
      else kept += this.#pendingRun(kept, end - kept - deleted);
      deleted += count;
      return true;
    };
    yield* this.#trimInSteps(deleteNext, () => ({ from, countMax: end - kept - deleted }), false);
    return deleted;
  }

  /**
   * The entry at `rank` must be pending in some group. Returns how many consecutive entries from there on are pending
   * in that group.
   */
  #pendingRun(rank: number, countMax: number): number {
    const { entries, maxDeletedId } = this.#stream;
    entries.seekAt(rank);
    const id = entries.key.slice();
    this.#chargeLookups();
    const group = this.#groups.find((one) => one.pending(id) !== undefined) as Group;
    if (compareBytes(id, maxDeletedId) > 0) return this.#searchRun(group, id, rank, countMax);
    // Deleted entries may still be pending here, so only a comparison of all IDs shows where the run ends.
    let count = 0;
    group.eachPending(id, (pending) => {
      const order = compareBytes(pending, entries.key);
      if (order !== 0) return order < 0;
      count += 1;
      return count < countMax && compareBytes(pending, maxDeletedId) <= 0 && entries.next();
    });
    return count;
  }

  /**
   * Finds the end of a run by exponential search. All pending IDs from `id` on must be entries. Two equally long ranges
   * of the stream and of the pending entries are then equal if their last IDs are.
   */
  #searchRun(group: Group, id: EntryId, rank: number, countMax: number): number {
    const { entries, collection } = this.#stream;
    const isPendingUpTo = (count: number): boolean => {
      chargeOrAbort(collection.context, LOOKUP_WORK_BYTES);
      const last = count > countMax ? undefined : group.pendingAfter(id, count - 1);
      return last !== undefined && entries.seekAt(rank + count - 1) && bytesEqual(entries.key, last);
    };
    let count = 1;
    while (isPendingUpTo(2 * count)) count *= 2;
    for (let step = count / 2; step >= 1; step /= 2) if (isPendingUpTo(count + step)) count += step;
    return count;
  }
}
