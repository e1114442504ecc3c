import type { DurationHistogram, GroupId, Index, Term } from "../../base/index.ts";
import type { Entry, HardState } from "../../raft/index.ts";

/** The state of one group as recovery found it. */
export interface RecoveredGroup {
  readonly group: GroupId;
  readonly hardState: HardState;
  /** The index and term before the first retained entry. */
  readonly truncated: { readonly index: Index; readonly term: Term };
  /** The terms of the retained entries, run-length encoded: the first index of each term. */
  readonly termRuns: readonly { readonly first: Index; readonly term: Term }[];
  /** The last index. It equals `truncated.index` if the group has no entries. */
  readonly last: Index;
}

export interface LogHandler {
  /** Called after the `done` callbacks of each disk write. */
  onWritten(): void;
  /** Called when the WAL has dropped the group's entries up to `index`. The handler must tell the Raft core. */
  onTruncated(group: GroupId, index: Index): void;
  /**
   * Called once for each disk write that takes too long (`write-watch.ts`). The handler should transfer leadership
   * away.
   */
  onSlowWrite(runningMs: number): void;
  /**
   * Called when the entries of these groups keep old segments from being recycled. The handler must flush the store to
   * SSTables and then call `release` again. If an idle group still has entries in the oldest segment after that, the
   * WAL copies them to its end.
   */
  onFlushNeeded(groups: readonly GroupId[]): void;
}

/** Tests and the simulator lower these limits. `limits.ts` has the defaults, with their meanings. */
export interface LogOptions {
  /** The directory of the segment files, relative to the disk's root. */
  readonly directory?: string;
  /** The node has taken part in a cluster, so a missing WAL is refused instead of created. */
  readonly mustExist?: boolean;
  /** The number of this start. It is refused unless it is higher than that of every earlier start with this WAL. */
  readonly bootCounter?: number;
  /** Called before that refusal. */
  readonly onOutdatedBootCounter?: () => void;
  readonly segmentBytes?: number;
  readonly frameBytesMax?: number;
  /** Entry data of at least this size is written from its own buffer, without a copy into the frame. */
  readonly zeroCopyBytesMin?: number;
  readonly retainedBytesMax?: number;
  /** It defaults to `retainedBytesMax` if that is given. */
  readonly absentBytesMax?: number | undefined;
  readonly indexedEntriesMax?: number;
  readonly floorBytesPerSecond?: number;
  readonly pinnedBytesMax?: number;
  readonly voteOnlyBytesMax?: number;
  readonly rewriteBytesMax?: number;
  /** After this long with almost no writes, the WAL frees the disk space that it does not need. */
  readonly quietMs?: number;
}

/** How large the WAL may become. */
export interface LogRoom {
  /** The size of the node's data, which the node keeps up to date. */
  dataBytes: number;
  /** Infinity until the disk has been checked. */
  readonly diskFreeBytes: number;
  setDiskFreeBytes(bytes: number): void;
  /** The limit if no replica or archiver lags. */
  readonly usualBytes: number;
  /** The limit for a replica that makes no progress. */
  readonly absentBytes: number;
  /** A pinned entry is kept at least while `Log.bytesFrom` is within this limit. */
  readonly backlogBytesMax: number;
  /** What determines `backlogBytesMax`: the free disk space, the memory of the index, or the fixed limit. */
  readonly limitedBy: "disk" | "memory" | "size";
  /** The clients of each node may write at this rate however little room is left. */
  readonly floorBytesPerSecond: number;
}

/** Returns the first index that any archiver needs, or any that makes progress. Returns infinity if there is none. */
export type FirstKept = (group: GroupId, archivers: "all" | "progressing") => number;

/** Statistics since the start of the process. */
export interface LogStats {
  readonly writes: number;
  readonly writtenBytes: number;
  readonly entries: number;
  /** The number of segments that were started, in new or recycled files. */
  readonly segments: number;
  /** How often a group's entries were copied to the end of the WAL in order to release old segments. */
  readonly rewrites: number;
  /** The duration of each write until it was durable. */
  readonly syncs: DurationHistogram;
}

/** The write-ahead log of a node, for all of its groups. */
export interface Log {
  /** The groups as they were at startup. The map is not updated. */
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
  /** Returns the index of the group's first retained entry. */
  first(group: GroupId): Index;
  last(group: GroupId): Index;
  /** Returns the term at `index`, or undefined if the WAL does not have that index. */
  term(group: GroupId, index: Index): Term | undefined;
  /**
   * Reads the entries [from, to) synchronously, up to about `bytesMax` but at least one. They must be durable. It blocks,
   * so use it rarely.
   */
  readNow(group: GroupId, from: Index, to: Index, bytesMax?: number): Entry[];
  /**
   * Appends entries to a group's log. Any entries that the group has from the first new index on are replaced. Nothing
   * is written before `startWrite`. `done` is called when the entries are durable, in the order of the calls.
   */
  append(group: GroupId, hardState: HardState | undefined, entries: readonly Entry[], done: () => void): void;
  /** Discards the group's entries, so that its log continues after (index, term). Snapshots and recovery use this. */
  reset(group: GroupId, index: Index, term: Term, hardState: HardState, done: () => void): void;
  /** Removes the group from the WAL. */
  remove(group: GroupId, done: () => void): void;
  /**
   * Starts to write everything that was appended, usually as one frame. Call this once per event-loop iteration, after
   * Raft has processed the iteration's input. If a write is in flight, the next one starts as soon as it completes.
   */
  startWrite(): void;
  /**
   * Reads the entries [from, to), up to about `bytesMax` but at least one. The result is empty if the entries were
   * dropped or replaced meanwhile.
   */
  read(group: GroupId, from: Index, to: Index, bytesMax: number, done: (entries: Entry[]) => void): void;
  /**
   * Tells the WAL which entries it may drop.
   * - `lastIndexInSSTables` is the applied index that the store has in SSTables. No later entry is ever dropped.
   * - `neededByFollowersFrom` is the first index that followers still need. Those entries are kept until the
   *   WAL reaches `LogRoom.absentBytes`.
   */
  release(group: GroupId, lastIndexInSSTables: Index, neededByFollowersFrom: Index): void;
  /**
   * Keeps the entries from `from` on for a follower that is receiving a snapshot or is catching up. Pinned
   * entries have their own, higher limit. Pass undefined to remove the pin.
   */
  pin(group: GroupId, from: Index | undefined): void;
  /** Also pins the entries of each group from `firstKept(group)` on. The WAL asks before it drops any entry. */
  pinForArchive(firstKept: FirstKept): void;
  /** Returns the size of the WAL from this entry to its end, with all groups. Returns 0 if it lacks the entry. */
  bytesFrom(group: GroupId, from: Index): number;
  readonly room: LogRoom;
  /**
   * Returns true if the WAL is too large, and this group keeps it from dropping its oldest segment. The check is for
   * vote-only replicas. Such a replica never flushes, so the WAL cannot drop its entries, and it must stop appending
   * once this returns true. See LOG_VOTE_ONLY_BYTES_MAX.
   */
  exceedsRetention(group: GroupId): boolean;
  /** While the disk is nearly full, the WAL retains less, so that it recycles files instead of creating new ones. */
  setDiskNearlyFull(nearlyFull: boolean): void;
  /** Whether this many more bytes fit into the WAL's existing files, and leave a quarter of a segment free. */
  hasRoomFor(bytes: number): boolean;
  /** Must be called every TICK_MS. It releases old segments and watches for slow writes. */
  tick(): void;
  /** True while a write is in flight or queued. */
  readonly busy: boolean;
  /** How long the write in flight has been running, or 0 if there is none. */
  readonly writingMs: number;
  /** The extra time that a healthy disk may need for an operation, because of the recent writes. At most 5 s. */
  readonly loadAllowanceMs: number;
  /** The maximum size of a record, which holds whole entries. Appending an entry that does not fit is fatal. */
  readonly recordBytesMax: number;
  /** The size of all segments that are still needed. */
  readonly retainedBytes: number;
  readonly stats: LogStats;
  /** Writes everything that was appended and its position, and closes the files. Reads in flight may never complete. */
  close(done: () => void): void;
}
