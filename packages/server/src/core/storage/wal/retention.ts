import {
  assert,
  coverageProbe,
  GROUP_UNCOMMITTED_BYTES_MAX,
  type GroupId,
  index,
  ONE_ENTRY_COMMAND_BYTES_MAX,
} from "../../base/index.ts";
import type { Entry } from "../../raft/index.ts";
import { RECORD_HEADER_BYTES } from "./format.ts";
import type { FrameQueue } from "./frames.ts";
import type { GroupState } from "./group.ts";
import type { EntryReader } from "./reader.ts";
import type { Room } from "./room.ts";
import type { Segments } from "./segments.ts";
import type { FirstKept, LogHandler } from "./types.ts";

/**
 * The interval at which a flush is requested again for a group that *holds* an old segment, that is, still needs it.
 */
const FLUSH_REQUEST_REPEAT_MS = 1_000;
/** A quiet WAL, which is within its limit, repeats the request less often, because each flush creates an SSTable. */
const QUIET_FLUSH_REQUEST_REPEAT_MS = 30_000;
/**
 * A few entries of one group can keep an old segment in use. To free the segment, the WAL first requests a flush of the
 * store, after which it can drop the group's applied entries. It then *rewrites* the remaining entries: it copies them
 * into an image record at the end of the WAL. This constant limits that copy to a size that fits in one frame.
 *
 * A flush cannot release uncommitted entries, so the copy must have room for them. The limit is what a leader may have
 * uncommitted, plus a margin for record headers and for one large entry from before its election.
 *
 * If a group's entries exceed the limit, they are not rewritten. The old segment then stays until they are committed
 * and their rows are in SSTables.
 */
export const LOG_REWRITE_BYTES_MAX: number = GROUP_UNCOMMITTED_BYTES_MAX + ONE_ENTRY_COMMAND_BYTES_MAX;

/** Writes an image record, which replaces the group's log with `entries`. */
export type WriteImage = (state: GroupState, keepAfter: number, entries: readonly Entry[]) => void;

/** A flush that was requested for a group. */
interface FlushRequest {
  /** The group's `lastIndexInSSTables` at the time of the request. */
  lastIndexInSSTables: number;
  /** The request is not repeated before this time. */
  untilMs: number;
}

/** No follower and no archiver needs the entries up to this index, and their rows are in SSTables. */
const lastUnneededIndex = (state: GroupState): number =>
  Math.min(state.lastIndexInSSTables + 1, state.pinnedFrom, state.neededByArchiveFrom, state.neededByFollowersFrom) - 1;

/**
 * Truncates the WAL: decides which segments are still needed. Entries are dropped in whole segments, oldest first. An
 * unneeded entry costs nothing until its segment is released, and may still help a slow follower.
 *
 * What is kept depends on the WAL's size, and on the limits in `Room`:
 * - Up to the limit for absent readers, all entries that followers and archivers need.
 * - Up to a higher limit, the pinned entries, whose follower or archiver is making progress.
 * - Beyond that, only the entries whose rows are not in an SSTable yet.
 *
 * When the WAL requests a flush of the store, the engine also writes the flushed rows to an SSTable, so that their
 * entries can be dropped.
 *
 * All groups share the segments, so an idle group could keep an old segment for ever. Such a group is *rewritten*: its
 * few entries and its hard state are copied to the end of the WAL.
 */
export class Retention {
  readonly #groups: ReadonlyMap<GroupId, GroupState>;
  readonly #frames: FrameQueue;
  readonly #segments: Segments;
  readonly #reader: EntryReader;
  readonly #handler: LogHandler;
  readonly #writeImage: WriteImage;
  readonly #room: Room;
  readonly #rewriteBytesMax: number;
  readonly #flushRequests = new Map<GroupId, FlushRequest>();
  #rewriting = false;
  #nextQuietFlushMs = 0;
  /** The oldest segment within the usual limit, when `#flushOldEntries` last ran. */
  #flushedBefore = 0;
  rewrites = 0;
  /** See `Log.pinForArchive`. */
  firstKeptForArchive: FirstKept = () => Number.POSITIVE_INFINITY;

  constructor(options: {
    readonly groups: ReadonlyMap<GroupId, GroupState>;
    readonly frames: FrameQueue;
    readonly segments: Segments;
    readonly reader: EntryReader;
    readonly handler: LogHandler;
    readonly writeImage: WriteImage;
    readonly room: Room;
    readonly rewriteBytesMax: number;
  }) {
    this.#groups = options.groups;
    this.#frames = options.frames;
    this.#segments = options.segments;
    this.#reader = options.reader;
    this.#handler = options.handler;
    this.#writeImage = options.writeImage;
    this.#room = options.room;
    this.#rewriteBytesMax = options.rewriteBytesMax;
  }

  get retainedBytes(): number {
    return this.#bytesFromSegment(this.#frames.firstLive);
  }

  /** See `Log.bytesFrom`. */
  bytesFrom(state: GroupState | undefined, from: number): number {
    if (state === undefined || from <= state.truncatedIndex || from > state.last) return 0;
    return this.#bytesFromSegment(state.locations.segmentNumber(from)) - state.locations.offset(from);
  }

  #bytesFromSegment(first: number): number {
    let bytes = this.#frames.usedBytes;
    for (let at = first; at < this.#frames.segmentNumber; at += 1) bytes += this.#segments.bytesOf(at);
    return bytes;
  }

  /** See `Log.exceedsRetention`. An entry is kept until its rows are in an SSTable, which needs a flush. */
  exceedsRetention(state: GroupState): boolean {
    const [bytes, room, oldest] = [this.retainedBytes, this.#room, this.#frames.firstLive];
    if (bytes <= room.voteOnlyBytes || state.firstNeeded(state.lastIndexInSSTables) > oldest) return false;
    // Concurrent appends can defeat every rewrite, so even a small group has a limit.
    if (bytes > room.pinnedBytes + room.voteOnlyBytes - room.usualBytes) return true;
    for (const other of this.#groups.values()) {
      const first = Math.max(this.#firstKeptForReaders(other, bytes), other.truncatedIndex + 1);
      if (first <= other.last && other.locations.segmentNumber(first) <= oldest) return false;
    }
    return state.bytesAbove(state.lastIndexInSSTables, this.#rewriteLimit) > this.#rewriteLimit;
  }

  get #rewriteLimit(): number {
    return Math.min(this.#rewriteBytesMax, this.#frames.recordBytesMax - RECORD_HEADER_BYTES);
  }

  tick(nowMs: number): void {
    let entries = 0;
    for (const state of this.#groups.values()) entries += state.last - state.truncatedIndex;
    this.#room.update(this.retainedBytes, entries, nowMs);
    // There is nothing to release while only one segment is in use.
    if (this.#frames.firstLive === this.#frames.segmentNumber) return this.#flushRequests.clear();
    for (const state of this.#groups.values()) {
      state.neededByArchiveFrom = this.firstKeptForArchive(state.id, "all");
      state.pinnedByArchiveFrom = this.firstKeptForArchive(state.id, "progressing");
    }
    this.#dropBefore(this.#firstNeeded(lastUnneededIndex));
    if (this.retainedBytes <= this.#room.usualBytes) {
      this.#flushRequests.clear();
      return;
    }
    coverageProbe("log: retention limit exceeded");
    this.#shrink();
    if (this.retainedBytes <= this.#room.usualBytes) return;
    this.#freeOldestOverLimit(nowMs);
    this.#flushOldEntries();
  }

  /**
   * Frees the oldest segment of a quiet WAL, which would otherwise keep it until the WAL reached its limit. The groups
   * that hold the segment are flushed and then rewritten. No entry that a follower or a snapshot needs is dropped.
   */
  freeOldestWhenQuiet(nowMs: number): void {
    const oldest = this.#frames.firstLive;
    if (oldest === this.#frames.segmentNumber) return;
    const keepAfter = (state: GroupState): number => Math.max(state.truncatedIndex, lastUnneededIndex(state));
    const holders = [...this.#groups.values()].filter((state) => state.firstNeeded(lastUnneededIndex(state)) <= oldest);
    // A flush would not help while followers still need entries whose rows are already in SSTables.
    if (holders.some((state) => keepAfter(state) < Math.min(state.lastIndexInSSTables, state.last))) return;
    const needFlush = holders.filter((state) => state.last > state.lastIndexInSSTables);
    if (needFlush.length > 0 && nowMs >= this.#nextQuietFlushMs) {
      this.#nextQuietFlushMs = nowMs + QUIET_FLUSH_REQUEST_REPEAT_MS;
      this.#handler.onFlushNeeded(needFlush.map(({ id }) => id));
    }
    for (const state of holders) if (keepAfter(state) >= state.last) this.#finishRewrite(state, state.last, []);
  }

  /** Returns the first segment that is still needed if each group drops its entries up to `drop(state)`. */
  #firstNeeded(drop: (state: GroupState) => number): number {
    let first = this.#frames.segmentNumber;
    for (const state of this.#groups.values()) first = Math.min(first, state.firstNeeded(drop(state)));
    return first;
  }

  /** Returns the last index that the group may drop from a WAL of this size. */
  #lastIndexToDrop(state: GroupState, bytes: number): number {
    return Math.min(state.lastIndexInSSTables, this.#firstKeptForReaders(state, bytes) - 1);
  }

  #firstKeptForReaders(state: GroupState, bytes: number): number {
    const room = this.#room;
    let first = Number.POSITIVE_INFINITY;
    if (bytes <= room.pinnedBytes) first = Math.min(first, state.pinnedFrom, state.pinnedByArchiveFrom);
    if (bytes <= room.archiveBytes) first = Math.min(first, state.neededByArchiveFrom);
    if (bytes <= room.absentBytes) first = Math.min(first, state.neededByFollowersFrom);
    return first;
  }

  /** Releases the oldest segments for as long as all who need them are beyond their limits. */
  #shrink(): void {
    let bytes = this.retainedBytes;
    let first = this.#frames.firstLive;
    const drop = (state: GroupState): number => this.#lastIndexToDrop(state, bytes);
    for (; first < this.#firstNeeded(drop); first += 1) bytes -= this.#segments.bytesOf(first);
    this.#dropBefore(first);
  }

  /**
   * A start applies all entries whose rows are not in SSTables. A flush keeps those within the usual limit,
   * however long the WAL is.
   */
  #flushOldEntries(): void {
    const first = this.#firstWithin(this.#room.usualBytes);
    if (first === this.#flushedBefore) return;
    this.#flushedBefore = first;
    const groups = [...this.#groups.values()].filter((state) => {
      const segment = state.firstNeeded(state.lastIndexInSSTables);
      return state.last > state.lastIndexInSSTables && segment > this.#frames.firstLive && segment < first;
    });
    if (groups.length > 0) this.#handler.onFlushNeeded(groups.map(({ id }) => id));
  }

  #firstWithin(bytesMax: number): number {
    let bytes = this.retainedBytes;
    let first = this.#frames.firstLive;
    while (bytes > bytesMax && first < this.#frames.segmentNumber) {
      bytes -= this.#segments.bytesOf(first);
      first += 1;
    }
    return first;
  }

  #dropBefore(segmentNumber: number): void {
    if (segmentNumber <= this.#frames.firstLive) return;
    this.#frames.firstLive = segmentNumber;
    for (const state of this.#groups.values()) {
      const drop = state.locations.firstIn(segmentNumber) - 1;
      if (drop <= state.truncatedIndex) continue;
      assert(drop <= state.lastIndexInSSTables, "only entries that the store has durably flushed are dropped");
      state.dropThrough(drop);
      this.#handler.onTruncated(state.id, index(drop));
    }
  }

  /** Rewrites each group that holds the oldest segment, or requests a flush for it. */
  #freeOldestOverLimit(nowMs: number): void {
    const oldest = this.#frames.firstLive;
    const needFlush: GroupId[] = [];
    for (const state of this.#groups.values()) {
      if (state.firstNeeded(state.lastIndexInSSTables) > oldest) continue;
      if ((state.last <= state.lastIndexInSSTables || this.#flushWasTried(state, nowMs)) && this.#rewrite(state))
        continue;
      if (this.#shouldRequestFlush(state, nowMs)) needFlush.push(state.id);
    }
    if (needFlush.length > 0) this.#handler.onFlushNeeded(needFlush);
  }

  /**
   * Returns true if a requested flush has completed or timed out. The remaining entries are then not applied or not
   * committed, so another flush would not release them.
   */
  #flushWasTried(state: GroupState, nowMs: number): boolean {
    const request = this.#flushRequests.get(state.id);
    return (
      request !== undefined && (state.lastIndexInSSTables > request.lastIndexInSSTables || nowMs >= request.untilMs)
    );
  }

  #shouldRequestFlush(state: GroupState, nowMs: number): boolean {
    if (state.last <= state.lastIndexInSSTables) return false;
    const request = this.#flushRequests.get(state.id);
    if (request !== undefined && nowMs < request.untilMs) return false;
    this.#flushRequests.set(state.id, {
      lastIndexInSSTables: state.lastIndexInSSTables,
      untilMs: nowMs + FLUSH_REQUEST_REPEAT_MS,
    });
    return true;
  }

  /** Rewrites the group's needed entries at the end of the WAL. Returns false if they are too large. */
  #rewrite(state: GroupState): boolean {
    const limit = this.#rewriteLimit;
    const lastIndexToDrop = this.#lastIndexToDrop(state, this.retainedBytes);
    let keepAfter = Math.max(state.truncatedIndex, lastUnneededIndex(state));
    if (state.bytesAbove(keepAfter, limit) > limit) keepAfter = Math.max(state.truncatedIndex, lastIndexToDrop);
    if (state.bytesAbove(keepAfter, limit) > limit) {
      coverageProbe("log: group too large to rewrite");
      return false;
    }
    if (keepAfter >= state.last) {
      this.#finishRewrite(state, state.last, []);
    } else if (!this.#rewriting && this.#reader.isReadable(state, state.last)) {
      this.#rewriting = true;
      this.#reader.readAll(state, keepAfter + 1, (entries) => {
        this.#rewriting = false;
        // An image record replaces the group's whole log, so it would erase entries that were appended during the read.
        // The count of entries detects every such append: if it has added entries, the count is too low, and if it has
        // replaced entries, the reader returns none. The next tick then tries again.
        const current = this.#groups.get(state.id) === state && state.truncatedIndex <= keepAfter;
        if (current && entries.length === state.last - keepAfter) this.#finishRewrite(state, keepAfter, entries);
        else coverageProbe("log: rewrite abandoned after a concurrent write");
      });
    }
    return true;
  }

  #finishRewrite(state: GroupState, keepAfter: number, entries: readonly Entry[]): void {
    const truncated = state.truncatedIndex;
    coverageProbe(entries.length === 0 ? "log: group rewritten without entries" : "log: group rewritten with entries");
    this.#writeImage(state, keepAfter, entries);
    this.rewrites += 1;
    this.#flushRequests.delete(state.id);
    if (keepAfter > truncated) this.#handler.onTruncated(state.id, index(keepAfter));
  }
}
