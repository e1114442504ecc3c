import {
  assert,
  counterStart,
  coverageProbe,
  type GroupId,
  groupId,
  index,
  replicaId,
  SherdError,
  ShortInput,
  term,
} from "../../base/index.ts";
import type { Disk, Env } from "../../env/index.ts";
import {
  decodeSegmentHeader,
  FRAME_HEADER_BYTES,
  FrameKind,
  FrameReader,
  LOG_FORMAT_VERSION,
  RecordKind,
  type RecordReader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
} from "./format.ts";
import type { FrameLocation } from "./frames.ts";
import { GroupState } from "./group.ts";
import { POSITION_FILE, readPosition, type StoredPosition } from "./position.ts";
import { type FreeFile, segmentFileNumber } from "./segments.ts";
import type { LogOptions } from "./types.ts";

/** Recovery keeps this many unused segment files, and deletes the others. */
const LOG_FREE_SEGMENTS_MAX = 4;

const LOST_FRAMES_ADVICE =
  "Keep the directory and leave the node stopped. If other nodes have its shards, start those first. Then run `sherd cluster replace NAME` with this node's name, and start the node with an empty directory. If it has the only replica of a shard, `sherd export FILE --data DIRECTORY` saves what is left, and the runbook says how to go on (docs/guide/runbook.md, The end of the log is lost).";

const OLD_IDENTITY_ADVICE =
  "If the directory is a copy, use the original. Otherwise the disk has lost a write: check it, then start the node again. Every attempt raises the number, and the node starts once the number is new.";

type FoundSegment = SegmentHeader & { readonly path: string };

export interface Recovery {
  readonly groups: Map<GroupId, GroupState>;
  readonly live: readonly FoundSegment[];
  readonly free: readonly FreeFile[];
  readonly nextFile: number;
  readonly firstLive: number;
  /** The location of the next frame. */
  readonly location: FrameLocation;
  readonly position: StoredPosition;
}

/**
 * Reads the WAL that an earlier process left. Only one write is ever in flight and a write is one frame, so only the
 * final frame can be torn. That frame is truncated, unless the durable position covers it. Every other inconsistency is
 * corruption and stops the start, because guessing could lose acknowledged writes.
 *
 * @throws SherdError SHERD_LOG_DAMAGED, SHERD_LOG_GAP, SHERD_DATA_OLDER_COPY, SHERD_DATA_FORMAT or SHERD_DISK_READ_FAILED.
 */
export function recover(
  env: Env,
  disk: Disk,
  directory: string,
  segmentBytes: number,
  { mustExist, bootCounter, onOutdatedBootCounter }: LogOptions,
): Recovery {
  disk.makeDirectory(directory);
  const { files, recovered, position, lostFrames } = scan(env, disk, directory);
  if (mustExist === true && recovered.end === undefined) {
    throw new SherdError("SHERD_LOG_GAP", `The write-ahead log is missing: ${directory}/ has no segment.`);
  }
  if (lostFrames !== undefined) throw new SherdError("SHERD_LOG_DAMAGED", lostFrames, { advice: LOST_FRAMES_ADVICE });
  if (bootCounter !== undefined && bootCounter <= position.bootCounter) {
    onOutdatedBootCounter?.();
    const detail = `identity.json is outdated: it makes this start ${bootCounter}, but ${position.path} is from start ${position.bootCounter}.`;
    throw new SherdError("SHERD_DATA_OLDER_COPY", detail, { advice: OLD_IDENTITY_ADVICE });
  }
  if (position.fileBytes !== undefined && position.blocks.includes(undefined)) {
    coverageProbe("log: corrupt position rewritten");
    env.log("warn", "the durable position of the write-ahead log is corrupt and is written again; check the disk", {
      file: position.path,
      intactBlocks: position.blocks.filter((frame) => frame !== undefined).length,
    });
  }
  if (recovered.end?.isTorn === true) {
    coverageProbe("log: torn final frame truncated");
    env.log("warn", "truncating an incomplete frame at the end of the write-ahead log, beyond its durable position", {
      file: recovered.end.path,
      offset: recovered.location.start,
    });
  }
  if (files.corruptPath !== undefined) {
    env.log("warn", "a segment file has an unreadable header; no segment is missing, so the file is recycled", {
      file: files.corruptPath,
    });
  }
  const released = files.segments.filter((segment) => segment.segmentNumber < recovered.firstLive);
  const live: FoundSegment[] = [];
  for (const segment of files.segments.slice(released.length)) {
    if (segment.segmentNumber === recovered.firstLive + live.length) live.push(segment);
    // This segment was prepared but never written, and its predecessor is missing. Its number will be reused.
    else disk.removeFile(segment.path);
  }
  // A killed process may have left data in the page cache that a power failure could still lose.
  for (const segment of live) disk.sync(segment.path);
  const free = keepFree(disk, [...files.unused, ...released], segmentBytes);
  disk.sync(directory);
  return { ...recovered, live, free, nextFile: files.nextFile, position };
}

interface Scanned extends Pick<Recovery, "groups" | "firstLive" | "location"> {
  /** The file in which the WAL ends, and whether a part of a frame follows. Undefined if there is no segment. */
  readonly end: { readonly path: string; readonly isTorn: boolean } | undefined;
}

interface Scan {
  readonly files: SegmentFiles;
  readonly recovered: Scanned;
  readonly position: StoredPosition;
  /** Describes the loss if the WAL ends before its durable position. The frames before the loss are intact. */
  readonly lostFrames: string | undefined;
}

/** The part of `recover` that only reads. */
export function scan(env: Env, disk: Disk, directory: string): Scan {
  const position = readPosition(disk, directory);
  const files = new SegmentFiles(env, disk, directory);
  const recovered = files.segments.length === 0 ? emptyLog(files) : new Replay(env, disk, files.segments).run();
  return { files, recovered, position, lostFrames: describeLostFrames(recovered, position) };
}

function describeLostFrames({ end, location }: Scanned, { path, frame }: StoredPosition): string | undefined {
  if (frame < (end === undefined ? 1 : location.number)) return undefined;
  coverageProbe("log: ends before its durable position");
  const where =
    end === undefined
      ? "The log has no segment"
      : `${end.path} at offset ${location.start}: the log ends before frame ${location.number}`;
  return `${where}, but ${path} says that frame ${frame} was durable. Either the disk has lost data, or the files were copied while the node was running.`;
}

const firstSegmentNumber = (): number => 1 + counterStart("WAL segment", 8, 2 ** 31);

function emptyLog(files: SegmentFiles): Scanned {
  if (files.corruptPath !== undefined) {
    throw new SherdError("SHERD_LOG_DAMAGED", `${files.corruptPath} at offset 0: the segment header cannot be read.`);
  }
  const firstLive = firstSegmentNumber();
  return {
    groups: new Map(),
    firstLive,
    location: { segmentNumber: firstLive, start: SEGMENT_HEADER_BYTES, number: 1 + counterStart("WAL frame", 500) },
    end: undefined,
  };
}

/** Returns the files that can be recycled, and deletes the others. Deleting is slow, so it is best done at startup. */
function keepFree(disk: Disk, files: readonly FreeFile[], segmentBytes: number): FreeFile[] {
  const kept: FreeFile[] = [];
  for (const file of files) {
    if (file.bytes === segmentBytes && kept.length < LOG_FREE_SEGMENTS_MAX) {
      disk.sync(file.path);
      kept.push(file);
    } else {
      disk.removeFile(file.path);
    }
  }
  return kept;
}

/** Classifies the files of the WAL directory by their headers. */
class SegmentFiles {
  /** The segments, ordered by their numbers, which are unique. */
  readonly segments: FoundSegment[] = [];
  readonly unused: FreeFile[] = [];
  /** A file with an unreadable header. If no segment is missing, the file's creation was merely interrupted. */
  corruptPath: string | undefined;
  nextFile: number = 1 + counterStart("WAL file", 3, 10 ** 8);

  constructor(env: Env, disk: Disk, directory: string) {
    const header = new Uint8Array(SEGMENT_HEADER_BYTES);
    for (const name of disk.list(directory)) {
      // This also skips the temporary file that an interrupted creation of the position's file leaves.
      if (name.startsWith(POSITION_FILE)) continue;
      const number = segmentFileNumber(name);
      const path = `${directory}/${name}`;
      if (number === undefined) {
        env.log("warn", "ignoring an unknown file in the directory of the write-ahead log", { file: path });
        continue;
      }
      this.nextFile = Math.max(this.nextFile, number + 1);
      this.#classify(path, disk.size(path), header.subarray(0, disk.readInto(path, 0, header)));
    }
    this.segments.sort((left, right) => left.segmentNumber - right.segmentNumber);
    this.segments.forEach((segment, i) => {
      if (segment.segmentNumber === this.segments[i - 1]?.segmentNumber) {
        throw new SherdError(
          "SHERD_LOG_DAMAGED",
          `${segment.path} and ${this.segments[i - 1]?.path} both say that they are segment ${segment.segmentNumber}.`,
        );
      }
    });
  }

  #classify(path: string, bytes: number, header: Uint8Array): void {
    const decoded = decodeSegmentHeader(header);
    if (typeof decoded === "number") {
      throw new SherdError(
        "SHERD_DATA_FORMAT",
        `${path} has format version ${decoded} of the log; this version of sherd reads ${LOG_FORMAT_VERSION}.`,
      );
    }
    if (typeof decoded === "string") {
      if (decoded === "corrupt") this.corruptPath = path;
      this.unused.push({ path, bytes });
      return;
    }
    if (bytes < decoded.bytes) {
      throw new SherdError(
        "SHERD_LOG_DAMAGED",
        `${path} at offset ${bytes}: the file ends here, but its header says that it has ${decoded.bytes} bytes.`,
      );
    }
    this.segments.push({ ...decoded, path });
  }
}

/** Rebuilds the groups from the frames of the live segments. */
class Replay {
  readonly #env: Env;
  readonly #disk: Disk;
  readonly #segments: ReadonlyMap<number, FoundSegment>;
  readonly #newest: number;
  readonly #groups = new Map<GroupId, GroupState>();
  /** One buffer serves all segments. A new buffer for each would cost page faults and garbage collections. */
  readonly #buffer: Uint8Array;
  /** The segment that the buffer holds. */
  #buffered: FoundSegment | undefined;
  #nextFrameNumber: number | undefined;

  constructor(env: Env, disk: Disk, segments: readonly FoundSegment[]) {
    this.#env = env;
    this.#disk = disk;
    this.#segments = new Map(segments.map((segment) => [segment.segmentNumber, segment]));
    this.#newest = Math.max(...this.#segments.keys());
    this.#buffer = new Uint8Array(Math.max(...segments.map((segment) => segment.bytes)));
  }

  run(): Scanned {
    const firstLive = this.#findFirstLive();
    for (let segmentNumber = firstLive; ; segmentNumber += 1) {
      const segment = this.#segments.get(segmentNumber);
      if (segment === undefined) throw this.#missing(segmentNumber);
      const frames = this.#read(segment);
      const { at, ended } = this.#replaySegment(segment, frames);
      if (ended) continue;
      const end = { path: segment.path, isTorn: frames.hasHeader(at) };
      this.#checkTail(segment, frames, at);
      for (const state of this.#groups.values()) clampCommit(state);
      return {
        groups: this.#groups,
        firstLive,
        location: { segmentNumber, start: at, number: this.#nextFrameNumber ?? 1 },
        end,
      };
    }
  }

  /**
   * Finds the first live segment, whose number is stored in the newest frame. A segment header stores that number too,
   * copied from the frames that were durable when the header was written. So if a header has a higher number than any
   * frame, acknowledged frames are lost.
   */
  #findFirstLive(): number {
    let firstLive = firstSegmentNumber();
    let newestSegment: FoundSegment | undefined;
    for (let segmentNumber = this.#newest; newestSegment === undefined; segmentNumber -= 1) {
      const segment = this.#segments.get(segmentNumber);
      if (segment === undefined) break;
      if (!this.#startsWithFrame(segment)) continue;
      const frames = this.#read(segment);
      for (let at = SEGMENT_HEADER_BYTES; frames.isValid(at); at = frames.next(at)) {
        firstLive = frames.firstLive(at);
        newestSegment = segment;
      }
    }
    for (const segment of this.#segments.values()) {
      if (segment.firstLive <= firstLive) continue;
      throw corruptionError(
        newestSegment ?? segment,
        SEGMENT_HEADER_BYTES,
        `the frame that released the segments before ${segment.firstLive} cannot be read.`,
      );
    }
    return firstLive;
  }

  #replaySegment(segment: FoundSegment, frames: FrameReader): { at: number; ended: boolean } {
    let at = SEGMENT_HEADER_BYTES;
    while (frames.isValid(at)) {
      const number = frames.number(at);
      if (this.#nextFrameNumber !== undefined && number !== this.#nextFrameNumber) {
        throw corruptionError(
          segment,
          at,
          `frame ${number} was found where frame ${this.#nextFrameNumber} was expected.`,
        );
      }
      if (frames.kind(at) > FrameKind.end)
        throw corruptionError(segment, at, `a frame has the unknown kind ${frames.kind(at)}.`);
      this.#nextFrameNumber = number + 1;
      this.#replayFrame(segment, frames, at);
      const ended = frames.kind(at) === FrameKind.end;
      at = frames.next(at);
      if (ended) return { at, ended: true };
    }
    return { at, ended: false };
  }

  #replayFrame(segment: FoundSegment, frames: FrameReader, at: number): void {
    const records = frames.records(at);
    try {
      while (records.next()) {
        if (!this.#apply(records, segment.segmentNumber)) {
          throw corruptionError(
            segment,
            at,
            `a record of group ${records.group} does not follow from those before it.`,
          );
        }
      }
    } catch (error) {
      if (error instanceof ShortInput) throw corruptionError(segment, at, "a record extends beyond its frame.");
      throw error;
    }
  }

  /** Applies a record by the same steps as `WriteAheadLog` does at run time. Returns false if it is inconsistent. */
  #apply(record: RecordReader, segmentNumber: number): boolean {
    const id = groupId(record.group);
    if (record.kind === RecordKind.remove) {
      this.#groups.delete(id);
      return true;
    }
    if (record.kind !== RecordKind.append && record.kind !== RecordKind.image) return false;
    const previous = { index: record.previousIndex, term: record.previousTerm };
    let state = this.#groups.get(id);
    if (state === undefined) {
      state = new GroupState(id, previous);
      this.#groups.set(id, state);
    } else if (record.kind === RecordKind.image || previous.index < state.truncatedIndex) {
      // An append can start before the group's first retained entry, if it overwrote entries in segments that have been
      // released since. It replaces all entries of the group that were replayed so far, as an image does.
      state.restart(previous);
    } else if (previous.index > state.last) {
      return false;
    } else {
      if (previous.index < state.last) coverageProbe("log: conflicting suffix replayed");
      state.truncateAfter(previous.index);
    }
    state.hardState = { term: term(record.term), vote: replicaId(record.vote), commit: index(record.commit) };
    state.newestRecordSegment = segmentNumber;
    while (record.nextEntry()) {
      if (record.entryIndex !== state.last + 1) return false;
      state.push(record.entryIndex, record.entryTerm, segmentNumber, record.entryAt, record.entryBytes);
    }
    return true;
  }

  /** Checks that no valid frame follows `at`. Only then is `at` a clean end or a torn write, and not corruption. */
  #checkTail(segment: FoundSegment, frames: FrameReader, at: number): void {
    const later = frames.find(at);
    if (later !== undefined) {
      throw corruptionError(segment, at, `a frame cannot be read, but a later one at offset ${later} is intact.`);
    }
    // The reads below overwrite the buffer of `frames`, which must not be used from here on.
    for (const next of this.#segments.values()) {
      if (next.segmentNumber > segment.segmentNumber && this.#startsWithFrame(next)) {
        throw corruptionError(
          segment,
          at,
          `a frame cannot be read, but segment ${next.segmentNumber} (${next.path}) contains later frames.`,
        );
      }
    }
  }

  #read(segment: FoundSegment): FrameReader {
    if (this.#buffered !== segment) this.#fill(segment, segment.bytes);
    this.#buffered = segment;
    return new FrameReader(this.#buffer.subarray(0, segment.bytes), segment, this.#env);
  }

  /** Returns true if the segment starts with a valid frame. A segment that was only prepared is not read in full. */
  #startsWithFrame(segment: FoundSegment): boolean {
    const first = SEGMENT_HEADER_BYTES + FRAME_HEADER_BYTES;
    this.#buffered = undefined;
    this.#fill(segment, first);
    const started = new FrameReader(this.#buffer.subarray(0, first), segment, this.#env).hasHeader(
      SEGMENT_HEADER_BYTES,
    );
    return started && this.#read(segment).isValid(SEGMENT_HEADER_BYTES);
  }

  #fill(segment: FoundSegment, bytes: number): void {
    const length = this.#disk.readInto(segment.path, 0, this.#buffer.subarray(0, bytes));
    assert(length === bytes, "a segment file does not shrink while it is read");
  }

  #missing(segmentNumber: number): SherdError {
    const before = this.#segments.get(segmentNumber - 1)?.path ?? "the newest frame";
    return new SherdError(
      "SHERD_LOG_DAMAGED",
      `Segment ${segmentNumber} of the log is missing, or its header cannot be read; ${before} says that it is needed.`,
    );
  }
}

/**
 * Limits the commit index to the last entry. A torn frame may have held entries that an earlier frame's hard state
 * already counts as committed.
 */
function clampCommit(state: GroupState): void {
  if (state.hardState.commit <= state.last) return;
  coverageProbe("restart: commit index beyond the log's end");
  state.hardState = { ...state.hardState, commit: index(state.last) };
}

function corruptionError(segment: FoundSegment, offset: number, what: string): SherdError {
  return new SherdError("SHERD_LOG_DAMAGED", `${segment.path} at offset ${offset}: ${what}`);
}
