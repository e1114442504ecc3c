import { assert, type GroupId, index, mark } from "../base/index.ts";
import type { Entry } from "../raft/index.ts";
import { RECORD_HEADER_BYTES } from "./format.ts";
import type { FrameQueue } from "./frames.ts";
import type { GroupState } from "./group.ts";
import type { EntryReader } from "./reader.ts";
import type { Segments } from "./segments.ts";
import type { LogHandler } from "./types.ts";

/** The owner of a group that holds back old segments is asked again after so long, ... */
const LOG_PRESSURE_REPEAT_MS = 1_000;
/** ... or after so long, if the log is within its limit: each flush costs the engine a table. */
const LOG_QUIET_PRESSURE_REPEAT_MS = 30_000;

/** Writes an image record: the group's entries are `entries` and nothing before them. */
export type WriteImage = (state: GroupState, keepAfter: number, entries: readonly Entry[]) => void;

/** The owner of these groups was asked to flush them. */
interface FlushRequest {
  durable: number;
  untilMs: number;
}

/** How far a group's entries can be dropped: nobody wants them, ... */
const droppableUnlessWanted = (state: GroupState): number => Math.min(droppableUnlessPinned(state), state.wanted - 1);
/** ... or others do, but no snapshot needs them to follow it, ... */
const droppableUnlessPinned = (state: GroupState): number => Math.min(state.durable, state.pinned - 1);
/** ... or it would; but the store has them. */
const droppableIfFlushed = (state: GroupState): number => state.durable;

/**
 * Decides which segments are still needed. Entries are dropped by whole segments, oldest first: an entry that nobody
 * needs costs nothing until its segment goes, and may still help a slow replica.
 *
 * What a group needs of old segments depends on how much there is. As long as the log is within its limit: entries that
 * other replicas want. Beyond that only those that follow a snapshot on its way, which have a limit of their own, and
 * beyond that, too, only what the store has not durably flushed. An idle group that has little left is carried: written
 * again as a whole, so that it no longer needs the old segment.
 */
export class Retention {
  readonly #groups: ReadonlyMap<GroupId, GroupState>;
  readonly #frames: FrameQueue;
  readonly #segments: Segments;
  readonly #reader: EntryReader;
  readonly #handler: LogHandler;
  readonly #writeImage: WriteImage;
  readonly #retainedBytesMax: number;
  readonly #pinnedBytesMax: number;
  readonly #keptBytesMax: number;
  readonly #rewriteBytesMax: number;
  readonly #flushRequests = new Map<GroupId, FlushRequest>();
  #rewriting = false;
  #nextQuietFlushMs = 0;
  rewrites = 0;
  /** A snapshot in vain costs less than a disk without room: that would end the node with all of its groups. */
  diskNearlyFull = false;

  constructor(options: {
    readonly groups: ReadonlyMap<GroupId, GroupState>;
    readonly frames: FrameQueue;
    readonly segments: Segments;
    readonly reader: EntryReader;
    readonly handler: LogHandler;
    readonly writeImage: WriteImage;
    readonly retainedBytesMax: number;
    readonly pinnedBytesMax: number;
    readonly keptBytesMax: number;
    readonly rewriteBytesMax: number;
  }) {
    this.#groups = options.groups;
    this.#frames = options.frames;
    this.#segments = options.segments;
    this.#reader = options.reader;
    this.#handler = options.handler;
    this.#writeImage = options.writeImage;
    this.#retainedBytesMax = options.retainedBytesMax;
    this.#pinnedBytesMax = options.pinnedBytesMax;
    this.#keptBytesMax = options.keptBytesMax;
    this.#rewriteBytesMax = options.rewriteBytesMax;
  }

  get retainedBytes(): number {
    let bytes = this.#frames.position;
    for (let at = this.#frames.firstLive; at < this.#frames.sequence; at += 1) bytes += this.#segments.bytesOf(at);
    return bytes;
  }

  /** Of the log, beyond which pins hold nothing. */
  get #pinnedLimit(): number {
    return this.#retainedBytesMax + (this.diskNearlyFull ? 0 : this.#pinnedBytesMax);
  }

  /** What the store has not flushed is held in any case; a replica whose rows are damaged will never flush it. */
  exceedsRetention(state: GroupState): boolean {
    const limit = this.#retainedBytesMax + (this.diskNearlyFull ? 0 : this.#keptBytesMax);
    return this.retainedBytes > limit && state.firstNeeded(state.durable) <= this.#frames.firstLive;
  }

  tick(nowMs: number): void {
    // Nothing to gain while one segment is all there is.
    if (this.#frames.firstLive === this.#frames.sequence) return;
    this.#dropBefore(this.#firstNeeded(droppableUnlessWanted));
    if (this.retainedBytes <= this.#retainedBytesMax) {
      this.#flushRequests.clear();
      return;
    }
    mark("log: entries given up for want of room");
    this.#shrinkTo(this.#retainedBytesMax, droppableUnlessPinned);
    this.#shrinkTo(this.#pinnedLimit, droppableIfFlushed);
    if (this.retainedBytes > this.#retainedBytesMax) this.#freeOldestSegment(nowMs);
  }

  /**
   * For a quiet log, which would otherwise keep its old segments until it has grown to its limit. Groups that hold the oldest
   * one back are flushed and then carried. No entry that a replica or a snapshot wants is given up.
   */
  freeOldSegments(nowMs: number): void {
    const oldest = this.#frames.firstLive;
    if (oldest === this.#frames.sequence) return;
    const droppable = (state: GroupState): number => Math.max(state.truncatedIndex, droppableUnlessWanted(state));
    const holders = [...this.#groups.values()].filter(
      (state) => state.firstNeeded(droppableUnlessWanted(state)) <= oldest,
    );
    // A flush would be in vain as long as others want flushed entries of that segment.
    if (holders.some((state) => droppable(state) < Math.min(state.durable, state.last))) return;
    const unflushed = holders.filter((state) => state.last > state.durable);
    if (unflushed.length > 0 && nowMs >= this.#nextQuietFlushMs) {
      this.#nextQuietFlushMs = nowMs + LOG_QUIET_PRESSURE_REPEAT_MS;
      this.#handler.onPressure(unflushed.map(({ id }) => id));
    }
    for (const state of holders) if (droppable(state) >= state.last) this.#write(state, state.last, []);
  }

  /** The first segment that any group needs when each gives up its entries up to `drop`. */
  #firstNeeded(drop: (state: GroupState) => number): number {
    let first = this.#frames.sequence;
    for (const state of this.#groups.values()) first = Math.min(first, state.firstNeeded(drop(state)));
    return first;
  }

  /** Drops segments until the log is that small, if each group gives up its entries up to `drop`. */
  #shrinkTo(bytesMax: number, drop: (state: GroupState) => number): void {
    this.#dropBefore(Math.min(this.#firstWithin(bytesMax), this.#firstNeeded(drop)));
  }

  #firstWithin(bytesMax: number): number {
    let bytes = this.retainedBytes;
    let first = this.#frames.firstLive;
    while (bytes > bytesMax && first < this.#frames.sequence) {
      bytes -= this.#segments.bytesOf(first);
      first += 1;
    }
    return first;
  }

  #dropBefore(sequence: number): void {
    if (sequence <= this.#frames.firstLive) return;
    this.#frames.firstLive = sequence;
    for (const state of this.#groups.values()) {
      const drop = state.locations.firstIn(sequence) - 1;
      if (drop <= state.truncatedIndex) continue;
      assert(drop <= state.durable, "only what the store has durably flushed is dropped");
      state.dropThrough(drop);
      this.#handler.onTruncated(state.id, index(drop));
    }
  }

  /** Works on the groups that hold back the oldest segment. */
  #freeOldestSegment(nowMs: number): void {
    const oldest = this.#frames.firstLive;
    const ask: GroupId[] = [];
    for (const state of this.#groups.values()) {
      if (state.firstNeeded(state.durable) > oldest) continue;
      if ((state.last <= state.durable || this.#flushWasTried(state, nowMs)) && this.#rewrite(state)) continue;
      if (this.#shouldRequestFlush(state, nowMs)) ask.push(state.id);
    }
    if (ask.length > 0) this.#handler.onPressure(ask);
  }

  /** The owner was asked, and what is left is what a flush does not take: it is not applied, or not even committed. */
  #flushWasTried(state: GroupState, nowMs: number): boolean {
    const request = this.#flushRequests.get(state.id);
    return request !== undefined && (state.durable > request.durable || nowMs >= request.untilMs);
  }

  #shouldRequestFlush(state: GroupState, nowMs: number): boolean {
    if (state.last <= state.durable) return false;
    const request = this.#flushRequests.get(state.id);
    if (request !== undefined && nowMs < request.untilMs) return false;
    this.#flushRequests.set(state.id, { durable: state.durable, untilMs: nowMs + LOG_PRESSURE_REPEAT_MS });
    return true;
  }

  /** False: the group is too large to be carried. */
  #rewrite(state: GroupState): boolean {
    const limit = Math.min(this.#rewriteBytesMax, this.#frames.recordBytesMax - RECORD_HEADER_BYTES);
    const pinsHold = this.retainedBytes <= this.#pinnedLimit;
    const droppable = pinsHold ? droppableUnlessPinned(state) : droppableIfFlushed(state);
    let keepAfter = Math.max(state.truncatedIndex, droppableUnlessWanted(state));
    if (state.bytesAbove(keepAfter, limit) > limit) keepAfter = Math.max(state.truncatedIndex, droppable);
    if (state.bytesAbove(keepAfter, limit) > limit) {
      mark("log: group too large to be carried");
      return false;
    }
    if (keepAfter >= state.last) {
      this.#write(state, state.last, []);
    } else if (!this.#rewriting && this.#reader.isReadable(state, state.last)) {
      this.#rewriting = true;
      this.#reader.readAll(state, keepAfter + 1, (entries) => {
        this.#rewriting = false;
        // An image must hold all there is: a record that came meanwhile would be erased by one that does not know it.
        // Whatever replaces entries moves the last one, which the reader notices. The next tick tries again.
        const current = this.#groups.get(state.id) === state && state.truncatedIndex <= keepAfter;
        if (current && entries.length === state.last - keepAfter) this.#write(state, keepAfter, entries);
        else mark("log: carry overtaken by a write");
      });
    }
    return true;
  }

  #write(state: GroupState, keepAfter: number, entries: readonly Entry[]): void {
    const truncated = state.truncatedIndex;
    mark(entries.length === 0 ? "log: carried without entries" : "log: carried with entries");
    this.#writeImage(state, keepAfter, entries);
    this.rewrites += 1;
    this.#flushRequests.delete(state.id);
    if (keepAfter > truncated) this.#handler.onTruncated(state.id, index(keepAfter));
  }
}
