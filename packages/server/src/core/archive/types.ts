import type { GroupId, Index, Lsn, Term } from "../base/index.ts";
import type { Entry } from "../raft/index.ts";

/** What a node returns for one read of a group's log. */
export interface LogRead {
  /** The term of the entry before the first requested one. The reader compares it with that of its own last entry. */
  readonly previousTerm: Term;
  /** Consecutive committed entries from the requested index on. There may be none. */
  readonly entries: readonly Entry[];
  /** No entry after this index was committed when the node received the read, or at `confirmedMs`. A quorum has confirmed it. */
  readonly confirmedIndex: Index;
  /** The cluster's time before that confirmation began, or 0 if the node does not know the time. */
  readonly confirmedMs: number;
}

/** Consecutive entries of one group, as the archive stores them. */
export interface LogRun {
  readonly group: GroupId;
  readonly entries: readonly Entry[];
  /**
   * The time from which each entry counts in a restore. It is the entry's timestamp, but never below the time of the
   * previous entry, and always above a time at which the entry was confirmed not to be committed. The state at a
   * restorable time therefore never changes when more entries are archived.
   */
  readonly timesMs: readonly number[];
}

/** An archived FLUSHALL, FLUSHDB or SWAPDB, before which a restore can stop. */
export interface Marker {
  readonly command: "FLUSHALL" | "FLUSHDB" | "SWAPDB";
  readonly databases: readonly number[];
  readonly timeMs: number;
  /** The position of the command. For a cross-shard batch, it is that of the commit record. */
  readonly group: GroupId;
  readonly lsn: Lsn;
  /** Set on the last marker of a segment that has more such commands than it lists. */
  readonly omitsNext?: true;
}

/** Where a replay ends. */
export type RestorePoint = { readonly atMs: number } | { readonly before: Marker };
