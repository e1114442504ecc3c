import {
  ByteReader,
  type ByteWriter,
  cachedChecksum,
  crc32,
  EMPTY_BYTES,
  type GroupId,
  index,
  ShortInput,
  term,
  type ZeroCopyWriter,
} from "../../base/index.ts";
import type { Entry, EntryKind, HardState } from "../../raft/index.ts";

/**
 * The version of the WAL's encoding, which docs/formats/log.md describes and golden files check. Any change to the
 * encoding needs a new version and a reader for the old one.
 */
export const LOG_FORMAT_VERSION = 1;

/** The segment header has its own 4 KiB page, so that writing it never rewrites a page that holds frames. */
export const SEGMENT_HEADER_BYTES = 4096;
const SEGMENT_FIELDS_BYTES = 64;
const SEGMENT_CRC_AT = 60;
/** "sherdlog" */
const SEGMENT_MAGIC: Uint8Array = new Uint8Array([0x73, 0x68, 0x65, 0x72, 0x64, 0x6c, 0x6f, 0x67]);

export const FRAME_HEADER_BYTES = 32;
/** Frames start at multiples of this, which makes it cheap to search for a valid frame after a corrupt one. */
export const FRAME_ALIGN = 8;
const FRAME_LENGTH_AT = 4;
const FRAME_EPOCH_AT = 8;
const FRAME_NUMBER_AT = 16;
const FRAME_KIND_AT = 24;
const FRAME_FIRST_LIVE_AT = 28;

export const RECORD_HEADER_BYTES = 49;
export const REMOVE_RECORD_BYTES = 5;
const ENTRY_HEADER_BYTES = 25;

/** These numbers are stored on disk: never change or reuse one. */
export const FrameKind = {
  records: 0,
  /**
   * An empty frame. It is written at a start, and to release segments when there is nothing else to write.
   */
  syncMarker: 1,
  /** An empty frame that says that the WAL continues in the next segment, which already exists. */
  end: 2,
} as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

/** These numbers are stored on disk: never change or reuse one. */
export const RecordKind = {
  /** Replaces the group's entries after `previous` with the record's entries. */
  append: 1,
  /** Replaces the group's whole log with the record's entries, so that no earlier record of the group is needed. */
  image: 2,
  /** Removes the group. */
  remove: 3,
} as const;
export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

/** The part of `Env` that the codec needs. */
export interface Checksum {
  checksum(bytes: Uint8Array, seed?: number): number;
}

export const alignFrame = (bytes: number): number => Math.ceil(bytes / FRAME_ALIGN) * FRAME_ALIGN;
export const entryBytes = (entry: Entry): number => ENTRY_HEADER_BYTES + entry.data.length;

// --- segment header

export interface SegmentHeader {
  /** Segments are numbered from 1, in the order of the WAL and without gaps. */
  readonly segmentNumber: number;
  /**
   * The epoch: 64 random bits, never 0, chosen for this use of the file. Every frame of the segment repeats the epoch,
   * which distinguishes it from old frames in a recycled file.
   */
  readonly epochLow: number;
  readonly epochHigh: number;
  readonly bytes: number;
  /** The first segment that was still needed when the header was written. */
  readonly firstLive: number;
}

export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_FIELDS_BYTES);
  const view = new DataView(bytes.buffer);
  bytes.set(SEGMENT_MAGIC);
  view.setUint32(8, LOG_FORMAT_VERSION, true);
  view.setUint32(12, header.segmentNumber, true);
  view.setUint32(16, header.epochLow, true);
  view.setUint32(20, header.epochHigh, true);
  view.setUint32(24, header.bytes, true);
  view.setUint32(28, header.firstLive, true);
  view.setUint32(SEGMENT_CRC_AT, crc32(bytes.subarray(0, SEGMENT_CRC_AT)), true);
  return bytes;
}

/**
 * Returns the header, "blank" for a file that was never used, "corrupt", or the version number if
 * the file has another format.
 */
export function decodeSegmentHeader(bytes: Uint8Array): SegmentHeader | "blank" | "corrupt" | number {
  const fields = bytes.subarray(0, SEGMENT_FIELDS_BYTES);
  if (fields.every((byte) => byte === 0)) return "blank";
  if (fields.length < SEGMENT_FIELDS_BYTES || SEGMENT_MAGIC.some((byte, i) => fields[i] !== byte)) return "corrupt";
  const view = new DataView(fields.buffer, fields.byteOffset, fields.byteLength);
  if (view.getUint32(SEGMENT_CRC_AT, true) !== crc32(fields.subarray(0, SEGMENT_CRC_AT))) return "corrupt";
  const version = view.getUint32(8, true);
  if (version !== LOG_FORMAT_VERSION) return version;
  return {
    segmentNumber: view.getUint32(12, true),
    epochLow: view.getUint32(16, true),
    epochHigh: view.getUint32(20, true),
    bytes: view.getUint32(24, true),
    firstLive: view.getUint32(28, true),
  };
}

// --- frames

/**
 * Fills in the frame header, for which `writer` has reserved its first bytes, and pads the frame. Returns the buffers
 * to write.
 */
export function finishFrame(
  writer: ZeroCopyWriter,
  segment: { readonly epochLow: number; readonly epochHigh: number },
  frame: { readonly number: number; readonly kind: FrameKind; readonly firstLive: number },
  env: Checksum,
): Uint8Array[] {
  const { length } = writer;
  writer.patchU32(FRAME_LENGTH_AT, length - FRAME_HEADER_BYTES);
  writer.patchU32(FRAME_EPOCH_AT, segment.epochLow);
  writer.patchU32(FRAME_EPOCH_AT + 4, segment.epochHigh);
  writer.patchU32(FRAME_NUMBER_AT, frame.number % 2 ** 32);
  writer.patchU32(FRAME_NUMBER_AT + 4, Math.floor(frame.number / 2 ** 32));
  writer.patchU32(FRAME_KIND_AT, frame.kind);
  writer.patchU32(FRAME_FIRST_LIVE_AT, frame.firstLive);
  let checksum: number | undefined;
  for (const part of writer.parts()) {
    checksum = cachedChecksum(
      env,
      checksum === undefined ? part.subarray(FRAME_LENGTH_AT, part.length) : part,
      checksum,
    );
  }
  writer.patchU32(0, checksum as number);
  const padding = alignFrame(length) - length;
  const at = writer.skip(padding);
  writer.raw.fill(0, at, at + padding);
  return writer.parts();
}

/** Finds and reads the frames of a segment that is entirely in memory. */
export class FrameReader {
  readonly bytes: Uint8Array;
  readonly #view: DataView;
  readonly #segment: SegmentHeader;
  readonly #env: Checksum;

  constructor(bytes: Uint8Array, segment: SegmentHeader, env: Checksum) {
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#segment = segment;
    this.#env = env;
  }

  /** Returns true if a frame header with this segment's epoch is at `at`. The frame may be incomplete. */
  hasHeader(at: number): boolean {
    if (at + FRAME_HEADER_BYTES > this.bytes.length) return false;
    return (
      this.#view.getUint32(at + FRAME_EPOCH_AT, true) === this.#segment.epochLow &&
      this.#view.getUint32(at + FRAME_EPOCH_AT + 4, true) === this.#segment.epochHigh
    );
  }

  /** Returns true if a complete frame with a correct checksum is at `at`. */
  isValid(at: number): boolean {
    if (!this.hasHeader(at)) return false;
    const end = at + FRAME_HEADER_BYTES + this.bodyLength(at);
    if (end > this.bytes.length) return false;
    return this.#view.getUint32(at, true) === this.#env.checksum(this.bytes.subarray(at + FRAME_LENGTH_AT, end));
  }

  /** Returns the offset of the first valid frame at or after `from`. */
  find(from: number): number | undefined {
    for (let at = alignFrame(from); at + FRAME_HEADER_BYTES <= this.bytes.length; at += FRAME_ALIGN) {
      if (this.isValid(at)) return at;
    }
    return undefined;
  }

  bodyLength(at: number): number {
    return this.#view.getUint32(at + FRAME_LENGTH_AT, true);
  }

  /** Returns the offset of the frame after the one at `at`. */
  next(at: number): number {
    return at + alignFrame(FRAME_HEADER_BYTES + this.bodyLength(at));
  }

  number(at: number): number {
    return (
      this.#view.getUint32(at + FRAME_NUMBER_AT + 4, true) * 2 ** 32 + this.#view.getUint32(at + FRAME_NUMBER_AT, true)
    );
  }

  kind(at: number): number {
    return this.#view.getUint32(at + FRAME_KIND_AT, true);
  }

  firstLive(at: number): number {
    return this.#view.getUint32(at + FRAME_FIRST_LIVE_AT, true);
  }

  records(at: number): RecordReader {
    const body = at + FRAME_HEADER_BYTES;
    return new RecordReader(this.bytes.subarray(0, body + this.bodyLength(at)), body);
  }
}

// --- records

/** A position in a group's Raft log. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/** Writes the header of an append or image record. The caller must then write `count` entries. */
export function writeRecordHeader(
  writer: ByteWriter,
  kind: RecordKind,
  group: GroupId,
  hardState: HardState,
  previous: Position,
  count: number,
): void {
  writer.u8(kind);
  writer.u32(group);
  writer.u64(hardState.term);
  writer.u64(hardState.vote);
  writer.u64(hardState.commit);
  writer.u64(previous.index);
  writer.u64(previous.term);
  writer.u32(count);
}

export function writeRemove(writer: ByteWriter, group: GroupId): void {
  writer.u8(RecordKind.remove);
  writer.u32(group);
}

/** Writes an entry. It has its own checksum, because it is later read without the rest of its frame. */
export function writeEntry(writer: ByteWriter, entry: Entry, env: Checksum): void {
  writer.u32(cachedChecksum(env, entry.data));
  writer.u32(entry.data.length);
  writer.u64(entry.index);
  writer.u64(entry.term);
  writer.u8(entry.kind);
  writer.bytes(entry.data);
}

/** Decodes the entry at `at`. Returns undefined if the bytes are corrupt or are not the expected entry. */
export function readEntry(
  bytes: Uint8Array,
  at: number,
  expected: { readonly index: number; readonly term: number },
  env: Checksum,
): Entry | undefined {
  try {
    const reader = new ByteReader(bytes, at);
    const checksum = reader.u32();
    const length = reader.u32();
    if (reader.u64() !== expected.index || reader.u64() !== expected.term) return undefined;
    const kind = reader.u8() as EntryKind;
    const data = reader.take(length);
    if (env.checksum(data) !== checksum) return undefined;
    // Copy the data, or one small entry would keep the whole read buffer alive.
    return {
      index: index(expected.index),
      term: term(expected.term),
      kind,
      data: length === 0 ? EMPTY_BYTES : data.slice(),
    };
  } catch (error) {
    if (error instanceof ShortInput) return undefined;
    throw error;
  }
}

/**
 * A cursor over the records of one frame and their entries. It allocates nothing per entry, because recovery reads
 * millions. It throws `ShortInput` if a record extends beyond its frame.
 */
export class RecordReader {
  readonly #reader: ByteReader;
  kind = 0;
  group = 0;
  term = 0;
  vote = 0;
  commit = 0;
  previousIndex = 0;
  previousTerm = 0;
  /** The number of entries of this record that `nextEntry` has not read yet. */
  entriesLeft = 0;
  entryIndex = 0;
  entryTerm = 0;
  /** The offset of the entry's header in the segment. */
  entryAt = 0;
  /** The size of the entry's header and data. */
  entryBytes = 0;

  constructor(bytes: Uint8Array, at: number) {
    this.#reader = new ByteReader(bytes, at);
  }

  get at(): number {
    return this.#reader.at;
  }

  /**
   * Advances to the next record, or returns false at the end of the frame. All entries of the previous record must have
   * been read.
   */
  next(): boolean {
    const reader = this.#reader;
    if (reader.remaining === 0) return false;
    this.kind = reader.u8();
    this.group = reader.u32();
    this.entriesLeft = 0;
    if (this.kind === RecordKind.remove) return true;
    this.term = reader.u64();
    this.vote = reader.u64();
    this.commit = reader.u64();
    this.previousIndex = reader.u64();
    this.previousTerm = reader.u64();
    this.entriesLeft = reader.u32();
    return true;
  }

  nextEntry(): boolean {
    if (this.entriesLeft === 0) return false;
    const reader = this.#reader;
    this.entryAt = reader.at;
    reader.u32();
    const length = reader.u32();
    this.entryIndex = reader.u64();
    this.entryTerm = reader.u64();
    reader.u8();
    // Skip the data without `take`, which would allocate a view for each entry.
    if (length > reader.remaining) throw new ShortInput(`an entry of ${length} bytes, ${reader.remaining} left`);
    reader.at += length;
    this.entryBytes = ENTRY_HEADER_BYTES + length;
    this.entriesLeft -= 1;
    return true;
  }
}
