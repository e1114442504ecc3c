import { assert, type GroupId, index, replicaId, type Term, term } from "../../base/index.ts";
import type { HardState } from "../../raft/index.ts";
import { EntryIndex } from "./entry-index.ts";
import type { Position } from "./format.ts";
import type { RecoveredGroup } from "./types.ts";

const NO_HARD_STATE: HardState = { term: term(0), vote: replicaId(0), commit: index(0) };

/** The WAL's in-memory state of one group. Recovery and appending update it through the same methods. */
export class GroupState {
  readonly id: GroupId;
  hardState: HardState = NO_HARD_STATE;
  /** The index and term before the first retained entry. */
  truncatedIndex: number;
  truncatedTerm: number;
  last: number;
  readonly locations: EntryIndex = new EntryIndex();
  /** The terms of the retained entries, run-length encoded: the first index of each term. */
  #termRuns: { first: number; readonly term: number }[] = [];
  /**
   * The segment of the group's newest record. That record has the hard state and the last index, so its segment is
   * needed even if the group has no entries.
   */
  newestRecordSegment = 0;
  /** The applied index that the store has in SSTables. No later entry is ever dropped. */
  lastIndexInSSTables = 0;
  /** The first index that followers still need. */
  neededByFollowersFrom = 0;
  /** The first index that a follower needs while it makes progress, or infinity. */
  pinnedFrom: number = Number.POSITIVE_INFINITY;
  /** The first index that an archive needs, or infinity. */
  neededByArchiveFrom: number = Number.POSITIVE_INFINITY;
  /** The first index that an archiver needs while it makes progress, or infinity. */
  pinnedByArchiveFrom: number = Number.POSITIVE_INFINITY;

  constructor(id: GroupId, start: Position) {
    this.id = id;
    this.truncatedIndex = start.index;
    this.truncatedTerm = start.term;
    this.last = start.index;
    this.locations.clear(start.index + 1);
  }

  /** Discards all entries. The group's log continues after `start`. */
  restart(start: Position): void {
    this.truncatedIndex = start.index;
    this.truncatedTerm = start.term;
    this.last = start.index;
    this.#termRuns = [];
    this.locations.clear(start.index + 1);
  }

  /** Records the location of the next entry. */
  push(entryIndex: number, entryTerm: number, segmentNumber: number, offset: number, bytes: number): void {
    assert(entryIndex === this.last + 1, "entries of a group follow each other without gaps");
    this.locations.push(segmentNumber, offset, bytes);
    const run = this.#termRuns.at(-1);
    if (run === undefined || run.term !== entryTerm) this.#termRuns.push({ first: entryIndex, term: entryTerm });
    this.last = entryIndex;
  }

  truncateAfter(keep: number): void {
    assert(keep >= this.truncatedIndex, "entries that the WAL has dropped are never replaced");
    if (keep >= this.last) return;
    this.locations.truncateAfter(keep);
    while ((this.#termRuns.at(-1)?.first ?? -1) > keep) this.#termRuns.pop();
    this.last = keep;
  }

  dropThrough(drop: number): void {
    if (drop <= this.truncatedIndex) return;
    this.truncatedTerm = this.position(drop).term;
    this.truncatedIndex = drop;
    this.locations.dropThrough(drop);
    while (this.#termRuns.length > 1 && (this.#termRuns[1]?.first ?? 0) <= drop + 1) this.#termRuns.shift();
    if (drop === this.last) this.#termRuns = [];
    else if (this.#termRuns[0] !== undefined) this.#termRuns[0].first = Math.max(this.#termRuns[0].first, drop + 1);
  }

  termAt(at: number): Term | undefined {
    if (at === this.truncatedIndex) return term(this.truncatedTerm);
    if (at < this.truncatedIndex || at > this.last) return undefined;
    for (let i = this.#termRuns.length - 1; i >= 0; i -= 1) {
      const run = this.#termRuns[i];
      if (run !== undefined && run.first <= at) return term(run.term);
    }
    return undefined;
  }

  /** Returns the index and term at `at`, which must be in the log. */
  position(at: number): Position {
    const positionTerm = this.termAt(at);
    assert(positionTerm !== undefined, "the term of a position that the log holds is known");
    return { index: at, term: positionTerm };
  }

  /** Returns the first segment that the group needs after dropping its entries up to `drop`. */
  firstNeeded(drop: number): number {
    const first = Math.max(drop, this.truncatedIndex) + 1;
    return first <= this.last ? this.locations.segmentNumber(first) : this.newestRecordSegment;
  }

  /** Returns the size of the entries after index `after`, with their headers. Counting stops beyond `bytesMax`. */
  bytesAbove(after: number, bytesMax: number): number {
    let bytes = 0;
    for (let at = Math.max(after, this.truncatedIndex) + 1; at <= this.last && bytes <= bytesMax; at += 1) {
      bytes += this.locations.bytes(at);
    }
    return bytes;
  }

  recovered(): RecoveredGroup {
    return {
      group: this.id,
      hardState: this.hardState,
      truncated: { index: index(this.truncatedIndex), term: term(this.truncatedTerm) },
      termRuns: this.#termRuns.map((run) => ({ first: index(run.first), term: term(run.term) })),
      last: index(this.last),
    };
  }
}
