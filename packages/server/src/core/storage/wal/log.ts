/**
 * The write-ahead log (WAL), which holds the Raft logs of all groups on a node. Its bytes are organized in three units:
 * - A record has one group's hard state and entries. An *append record* adds the entries to the group's log. An *image
 *   record* replaces the group's whole log with them. A *remove record* has no contents, and deletes the group's log.
 * - A frame has the records of one synchronous disk write.
 * - A segment is a file that is filled with frames. Old entries are dropped in whole segments, oldest first.
 */

import {
  assert,
  coverageProbe,
  DurationHistogram,
  type GroupId,
  type Index,
  index,
  SherdError,
  type Term,
  TICK_MS,
} from "../../base/index.ts";
import type { Disk, Env } from "../../env/index.ts";
import type { Entry, HardState } from "../../raft/index.ts";
import {
  entryBytes,
  FrameKind,
  finishFrame,
  RECORD_HEADER_BYTES,
  REMOVE_RECORD_BYTES,
  RecordKind,
  writeEntry,
  writeRecordHeader,
  writeRemove,
} from "./format.ts";
import { type Frame, FrameQueue, PADDING_ZEROS, zerosAfter } from "./frames.ts";
import { GroupState } from "./group.ts";
import {
  LOG_FRAME_BYTES_MAX,
  LOG_QUIET_MS,
  LOG_QUIET_SEGMENT_SHARE,
  LOG_REMOVAL_INTERVAL_MS,
  LOG_SEGMENT_BYTES,
} from "./limits.ts";
import { PositionWriter } from "./position.ts";
import { EntryReader } from "./reader.ts";
import { recover } from "./recovery.ts";
import { LOG_REWRITE_BYTES_MAX, Retention } from "./retention.ts";
import { Room } from "./room.ts";
import { Segments } from "./segments.ts";
import type { FirstKept, Log, LogHandler, LogOptions, LogStats, RecoveredGroup } from "./types.ts";
import { WriteWatch } from "./write-watch.ts";

/**
 * Recovers and opens the WAL. `ready` is called after a first write has succeeded.
 *
 * @throws SherdError as `recover` does. No needed data has been changed.
 */
export function openLog(
  env: Env,
  disk: Disk,
  options: LogOptions,
  handler: LogHandler,
  ready: (log: Log) => void,
): void {
  const log: WriteAheadLog = new WriteAheadLog(env, disk, options, handler, () => ready(log));
}

/**
 * To detect a slow disk, each tick adds the elapsed time to the duration of the write in flight. It adds at most this
 * much, so that a pause of the whole process, which delays the tick, is not blamed on the disk.
 */
const TICK_MS_COUNTED_MAX = 2 * TICK_MS;

/**
 * Appends records and writes them with group commit. `Log` documents the methods. An entry takes three steps:
 * 1. `append` encodes it into the *open* frame, which is the frame that is being filled in memory.
 * 2. `startWrite` writes that frame to the current segment file, unless an earlier write is still in flight.
 * 3. `#onWritten` starts the next write, and calls the `done` callbacks of the frame.
 */
class WriteAheadLog implements Log {
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
  readonly room: Room;
  readonly #env: Env;
  readonly #handler: LogHandler;
  readonly #groups: Map<GroupId, GroupState>;
  readonly #segments: Segments;
  readonly #frames: FrameQueue;
  readonly #reader: EntryReader;
  readonly #retention: Retention;
  readonly #position: PositionWriter;
  /** The frame that is being written, or that waits for its segment's file to be prepared (created or recycled). */
  #writing: Frame | undefined;
  /** True once `#writing` has been handed to the disk. */
  #isSubmitted = false;
  #lastTickMs: number;
  #writingSinceMs = 0;
  /** Detects a slow or hanging disk. */
  readonly #writeWatch: WriteWatch = new WriteWatch();
  readonly #quietMs: number;
  readonly #quietBytes: number;
  /**
   * The WAL is quiet if it writes at most `#quietBytes` within `#quietMs`. These two fields are the deadline of the
   * current period, and the value of `#stats.writtenBytes` that it must not exceed.
   */
  #quietAtMs: number;
  #quietUpToBytes: number;
  #nextRemovalMs = 0;
  #onClosed: (() => void) | undefined;
  #closed = false;
  #stats = { writes: 0, writtenBytes: 0, entries: 0, segments: 0 };
  readonly #writeDurations: DurationHistogram = new DurationHistogram();
  /** The time at which the write in flight was submitted to the disk. */
  #submittedAtMs = 0;

  constructor(env: Env, disk: Disk, options: LogOptions, handler: LogHandler, ready: () => void) {
    const directory = options.directory ?? "log";
    const segmentBytes = options.segmentBytes ?? LOG_SEGMENT_BYTES;
    const recovery = recover(env, disk, directory, segmentBytes, options);
    this.#env = env;
    this.#handler = handler;
    this.#position = new PositionWriter(env, disk, recovery.position, options.bootCounter ?? 0);
    this.#groups = recovery.groups;
    this.recovered = new Map([...recovery.groups].map(([group, state]) => [group, state.recovered()]));
    this.#segments = new Segments({
      env,
      disk,
      directory,
      bytes: segmentBytes,
      live: recovery.live,
      free: recovery.free,
      nextFile: recovery.nextFile,
      firstLive: recovery.firstLive,
      onPrepared: () => this.#onSegmentPrepared(),
    });
    this.#frames = new FrameQueue({
      location: recovery.location,
      firstLive: recovery.firstLive,
      segmentBytes,
      frameBytesMax: options.frameBytesMax ?? LOG_FRAME_BYTES_MAX,
      zeroCopyBytesMin: options.zeroCopyBytesMin,
      bytesOf: (segmentNumber) => this.#segments.bytesOf(segmentNumber),
    });
    this.#reader = new EntryReader(env, disk, this.#segments, (state) => this.#groups.get(state.id) === state);
    this.#reader.advance(recovery.location.segmentNumber, recovery.location.start);
    this.room = new Room(options, this.#segments);
    this.#retention = new Retention({
      groups: this.#groups,
      frames: this.#frames,
      segments: this.#segments,
      reader: this.#reader,
      handler,
      writeImage: (state, keepAfter, entries) => this.#writeImage(state, keepAfter, entries),
      room: this.room,
      rewriteBytesMax: options.rewriteBytesMax ?? LOG_REWRITE_BYTES_MAX,
    });
    this.#lastTickMs = env.monotonicMs();
    this.#quietMs = options.quietMs ?? LOG_QUIET_MS;
    this.#quietBytes = segmentBytes * LOG_QUIET_SEGMENT_SHARE;
    this.#quietAtMs = this.#lastTickMs + this.#quietMs;
    this.#quietUpToBytes = this.#quietBytes;
    // Write a sync marker first. This detects an unwritable disk before the node contacts its peers. The node
    // will rely on the recovered frames, so the position must cover them by then.
    this.#frames.writeSyncMarker(() => this.#position.sync(ready));
    this.#segments.prepareUpTo(this.#frames.segmentNumber + 1);
    this.startWrite();
  }

  // --- reading

  first(group: GroupId): Index {
    return index((this.#groups.get(group)?.truncatedIndex ?? 0) + 1);
  }

  last(group: GroupId): Index {
    return index(this.#groups.get(group)?.last ?? 0);
  }

  term(group: GroupId, at: Index): Term | undefined {
    return this.#groups.get(group)?.termAt(at);
  }

  readNow(group: GroupId, from: Index, to: Index, bytesMax: number = Number.POSITIVE_INFINITY): Entry[] {
    const state = this.#groups.get(group);
    if (from >= to) return [];
    const isInLog = state !== undefined && from > state.truncatedIndex && to <= state.last + 1;
    assert(isInLog, "the log has the requested entries");
    return this.#reader.readNow(state, from, to, bytesMax);
  }

  read(group: GroupId, from: Index, to: Index, bytesMax: number, done: (entries: Entry[]) => void): void {
    this.#reader.read(this.#groups.get(group), from, to, bytesMax, done);
  }

  get busy(): boolean {
    return this.#writing !== undefined || !this.#frames.isEmpty;
  }

  get writingMs(): number {
    return this.#writing === undefined ? 0 : this.#env.monotonicMs() - this.#writingSinceMs;
  }

  get loadAllowanceMs(): number {
    return this.#writeWatch.extraMs;
  }

  get recordBytesMax(): number {
    return this.#frames.recordBytesMax;
  }

  get retainedBytes(): number {
    return this.#retention.retainedBytes;
  }

  bytesFrom(group: GroupId, from: Index): number {
    return this.#retention.bytesFrom(this.#groups.get(group), from);
  }

  get stats(): LogStats {
    return { ...this.#stats, rewrites: this.#retention.rewrites, syncs: this.#writeDurations };
  }

  // --- appending

  append(group: GroupId, hardState: HardState | undefined, entries: readonly Entry[], done: () => void): void {
    const state = this.#getOrCreateGroup(group);
    if (hardState !== undefined) state.hardState = hardState;
    const first = entries[0];
    if (first !== undefined) {
      assert(first.index > state.lastIndexInSSTables, "an entry that was applied is never replaced");
      if (first.index <= state.last) coverageProbe("log: conflicting suffix replaced");
      state.truncateAfter(first.index - 1);
    }
    // Entries that do not fit in one frame are split over several records. A hard state alone still gets one record.
    let from = 0;
    do from = this.#appendRecord(state, entries, from);
    while (from < entries.length);
    this.#whenDurable(done);
  }

  reset(group: GroupId, at: Index, atTerm: Term, hardState: HardState, done: () => void): void {
    const state = this.#getOrCreateGroup(group);
    const frame = this.#frames.reserve(RECORD_HEADER_BYTES);
    state.hardState = hardState;
    state.restart({ index: at, term: atTerm });
    writeRecordHeader(frame.writer, RecordKind.image, group, hardState, { index: at, term: atTerm }, 0);
    state.newestRecordSegment = frame.segmentNumber;
    this.#whenDurable(done);
  }

  remove(group: GroupId, done: () => void): void {
    const frame = this.#frames.reserve(REMOVE_RECORD_BYTES);
    writeRemove(frame.writer, group);
    this.#groups.delete(group);
    this.#whenDurable(done);
  }

  release(group: GroupId, lastIndexInSSTables: Index, neededByFollowersFrom: Index): void {
    const state = this.#groups.get(group);
    if (state === undefined) return;
    state.lastIndexInSSTables = Math.max(state.lastIndexInSSTables, lastIndexInSSTables);
    state.neededByFollowersFrom = neededByFollowersFrom;
  }

  pin(group: GroupId, from: Index | undefined): void {
    const state = this.#groups.get(group);
    if (state !== undefined) state.pinnedFrom = from ?? Number.POSITIVE_INFINITY;
  }

  pinForArchive(firstKept: FirstKept): void {
    this.#retention.firstKeptForArchive = firstKept;
  }

  #getOrCreateGroup(group: GroupId): GroupState {
    let state = this.#groups.get(group);
    if (state === undefined) {
      state = new GroupState(group, { index: 0, term: 0 });
      this.#groups.set(group, state);
    }
    return state;
  }

  /** Adds one record with as many of `entries[from...]` as fit in a frame. Returns the next value for `from`. */
  #appendRecord(state: GroupState, entries: readonly Entry[], from: number): number {
    const first = entries[from];
    let bytes = RECORD_HEADER_BYTES + (first === undefined ? 0 : entryBytes(first));
    const frame = this.#reserve(bytes);
    const { bytesLeft } = this.#frames;
    let to = first === undefined ? from : from + 1;
    for (let entry = entries[to]; entry !== undefined; entry = entries[to]) {
      bytes += entryBytes(entry);
      if (bytes > bytesLeft) break;
      to += 1;
    }
    const previous = state.position(state.last);
    writeRecordHeader(frame.writer, RecordKind.append, state.id, state.hardState, previous, to - from);
    this.#writeEntries(state, frame, entries, from, to);
    return to;
  }

  /** Adds an image record, which replaces the group's whole log. `entries` start after the index `keepAfter`. */
  #writeImage(state: GroupState, keepAfter: number, entries: readonly Entry[]): void {
    const previous = state.position(keepAfter);
    let bytes = RECORD_HEADER_BYTES;
    for (const entry of entries) bytes += entryBytes(entry);
    const frame = this.#reserve(bytes);
    state.restart(previous);
    writeRecordHeader(frame.writer, RecordKind.image, state.id, state.hardState, previous, entries.length);
    this.#writeEntries(state, frame, entries, 0, entries.length);
  }

  /** Encodes the entries into the frame, and remembers where on disk each of them will be. */
  #writeEntries(state: GroupState, frame: Frame, entries: readonly Entry[], from: number, to: number): void {
    for (let i = from; i < to; i += 1) {
      const entry = entries[i] as Entry;
      state.push(entry.index, entry.term, frame.segmentNumber, frame.nextOffset, entryBytes(entry));
      writeEntry(frame.writer, entry, this.#env);
    }
    state.newestRecordSegment = frame.segmentNumber;
    this.#stats.entries += to - from;
  }

  #reserve(bytes: number): Frame {
    if (bytes > this.#frames.recordBytesMax) {
      const detail = `A record has ${bytes} bytes, but the limit is ${this.#frames.recordBytesMax}.`;
      this.#env.fatal(new SherdError("SHERD_LOG_ENTRY_TOO_LARGE", detail));
    }
    return this.#frames.reserve(bytes);
  }

  #whenDurable(done: () => void): void {
    assert(this.#onClosed === undefined, "nothing is appended to a log that is being closed");
    this.#frames.whenDurable(done);
  }

  // --- writing

  /**
   * Writes the oldest frame, unless a write is in flight. If the frame's segment file is not ready, the frame waits in
   * `#writing` until `#onSegmentPrepared` calls this method again.
   */
  startWrite(): void {
    if (this.#writing === undefined) {
      const frame = this.#frames.take();
      if (frame === undefined) return;
      this.#writing = frame;
      this.#isSubmitted = false;
      this.#writingSinceMs = this.#env.monotonicMs();
      this.#writeWatch.begin(frame.end - frame.start);
    }
    if (this.#isSubmitted) return;
    const frame = this.#writing;
    const segment = this.#segments.get(frame.segmentNumber);
    // An `end` frame is the last frame of a segment, and tells recovery that the next segment exists. It must
    // therefore wait until the next segment has been prepared.
    const mustWait =
      segment === undefined || (frame.kind === FrameKind.end && !this.#segments.get(frame.segmentNumber + 1));
    if (mustWait) return this.#segments.prepareUpTo(frame.segmentNumber + 1);
    this.#prepareAhead();
    this.#isSubmitted = true;
    const parts = finishFrame(frame.writer, segment, frame, this.#env);
    // To write part of an uncached 4 KiB page, the kernel would first read that page. Padding with zeros avoids this.
    const zeros = zerosAfter(frame, segment.bytes);
    if (zeros > 0) parts.push(PADDING_ZEROS.subarray(0, zeros));
    this.#stats.writes += 1;
    this.#stats.writtenBytes += frame.end - frame.start;
    this.#submittedAtMs = this.#env.monotonicMs();
    segment.file.write(frame.start, parts, () => this.#onWritten(frame));
  }

  #onWritten(frame: Frame): void {
    this.#writeDurations.recordMs(this.#env.monotonicMs() - this.#submittedAtMs);
    this.#writing = undefined;
    this.#position.advance(frame.number);
    // `firstLive`, which is stored in each frame, is the oldest segment that recovery needs. Now that this frame is
    // durable, the files of older segments can be recycled.
    this.#segments.release(frame.firstLive);
    // Entries are read back from the files, for example for a slow follower. This frame's entries are now readable.
    this.#reader.advance(frame.segmentNumber, frame.end);
    // Start the next write before the callbacks run, to keep the disk busy.
    this.startWrite();
    for (const done of frame.done) done();
    this.#handler.onWritten();
    this.#frames.recycle(frame);
    this.#closeWhenIdle();
  }

  #onSegmentPrepared(): void {
    this.#stats.segments += 1;
    this.startWrite();
    this.#prepareAhead();
    this.#closeWhenIdle();
  }

  /** Prepares the next segment, so that later frames need not wait. On a nearly full disk, it creates no file. */
  #prepareAhead(): void {
    if (this.room.diskNearlyFull && !this.#segments.hasFreeFile) return;
    this.#segments.prepareUpTo(this.#frames.segmentNumber + 1);
  }

  // --- retention and timers

  exceedsRetention(group: GroupId): boolean {
    const state = this.#groups.get(group);
    return state !== undefined && this.#retention.exceedsRetention(state);
  }

  hasRoomFor(bytes: number): boolean {
    return this.#retention.retainedBytes + bytes <= this.#segments.usableBytes;
  }

  setDiskNearlyFull(nearlyFull: boolean): void {
    this.room.diskNearlyFull = nearlyFull;
  }

  tick(): void {
    if (this.#closed) return;
    const nowMs = this.#env.monotonicMs();
    const lastTickMs = this.#lastTickMs;
    const passedMs = Math.min(nowMs - lastTickMs, TICK_MS_COUNTED_MAX);
    this.#lastTickMs = nowMs;
    // Count only the part of this tick during which the write was in flight.
    this.#watchWrite(Math.min(nowMs - Math.max(lastTickMs, this.#writingSinceMs), TICK_MS_COUNTED_MAX));
    // A busy disk is not faulty, so heavy writing raises the threshold for a slow write. Each tick lowers it again.
    this.#writeWatch.decayExtraTime(passedMs);
    this.#reader.tick();
    this.#retention.tick(nowMs);
    this.#shrinkIfQuiet(nowMs);
    if (nowMs >= this.#nextRemovalMs && this.#segments.hasSurplus(this.room.configuredBytes)) this.#removeFile(nowMs);
    this.startWrite();
  }

  /** Shrinks a quiet WAL, one step per tick, to the current segment and the one prepared after it. */
  #shrinkIfQuiet(nowMs: number): void {
    const { writtenBytes } = this.#stats;
    if (writtenBytes > this.#quietUpToBytes) {
      this.#quietUpToBytes = writtenBytes + this.#quietBytes;
      this.#quietAtMs = nowMs + this.#quietMs;
    }
    if (nowMs < this.#quietAtMs || this.busy || this.#onClosed !== undefined) return;
    this.#retention.freeOldestWhenQuiet(nowMs);
    // Old segments are released only when a frame with the new `firstLive` is durable (see `#onWritten`). A quiet WAL
    // might not write any frame for a long time, so write a sync marker.
    if (this.#segments.firstLive < this.#frames.firstLive) this.#frames.writeSyncMarker();
    else this.#removeFile(nowMs);
  }

  #removeFile(nowMs: number): void {
    if (this.#segments.busy || this.#onClosed !== undefined) return;
    this.#nextRemovalMs = nowMs + LOG_REMOVAL_INTERVAL_MS;
    this.#segments.removeUnusedFile(this.#reader, () => this.#closeWhenIdle());
  }

  #watchWrite(passedMs: number): void {
    if (this.#writing === undefined) return;
    const verdict = this.#writeWatch.advance(passedMs);
    const { runningMs } = this.#writeWatch;
    if (verdict === "hangs") {
      coverageProbe("log: write hangs");
      const path = this.#segments.get(this.#writing.segmentNumber)?.path ?? "a new segment";
      const detail = `A write to ${path} has been running for ${Math.round(runningMs)} ms.`;
      this.#env.fatal(new SherdError("SHERD_DISK_HANGS", detail));
    } else if (verdict === "slow") {
      coverageProbe("log: slow write");
      this.#handler.onSlowWrite(runningMs);
    }
  }

  close(done: () => void): void {
    assert(this.#onClosed === undefined, "a log is closed once");
    this.#onClosed = done;
    this.startWrite();
    this.#closeWhenIdle();
  }

  #closeWhenIdle(): void {
    const onClosed = this.#onClosed;
    if (onClosed === undefined || this.#closed || this.busy) return;
    if (this.#segments.busy) return this.#segments.stopPreparing();
    this.#closed = true;
    this.#reader.close();
    this.#segments.close();
    this.#position.sync(() => {
      this.#position.close();
      onClosed();
    });
  }
}
