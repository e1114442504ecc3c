import { DISK_RESERVE_BYTES } from "../../base/index.ts";
import {
  LOG_ABSENT_BYTES_MAX,
  LOG_ARCHIVE_BYTES_MIN,
  LOG_DISK_SHARE,
  LOG_FLOOR_BYTES_PER_SECOND,
  LOG_INDEXED_ENTRIES_MIN,
  LOG_PINNED_BYTES_MAX,
  LOG_RETAINED_BYTES_MAX,
  LOG_SEGMENT_BYTES,
  LOG_START_GRACE_MS,
  LOG_VOTE_ONLY_BYTES_MAX,
} from "./limits.ts";
import type { Segments } from "./segments.ts";
import type { LogOptions, LogRoom } from "./types.ts";

/** Computes how large the WAL may become for each kind of reader. `LogRoom` documents the public members. */
export class Room implements LogRoom {
  readonly floorBytesPerSecond: number;
  dataBytes = 0;
  diskFreeBytes: number = Number.POSITIVE_INFINITY;
  /**
   * While this is true, pins are ignored, and the WAL keeps only what fits into its existing files. A snapshot costs
   * less than a full disk, which stops the whole node.
   */
  diskNearlyFull = false;
  readonly configuredBytes: number;
  readonly #options: LogOptions;
  readonly #segments: Segments;
  #diskBytes = Number.POSITIVE_INFINITY;
  #indexBytes = Number.POSITIVE_INFINITY;
  #grace: { bytes: number; readonly untilMs: number } | undefined;

  constructor(options: LogOptions, segments: Segments) {
    this.#options = options;
    this.#segments = segments;
    this.configuredBytes = options.retainedBytesMax ?? LOG_RETAINED_BYTES_MAX;
    this.floorBytesPerSecond = options.floorBytesPerSecond ?? LOG_FLOOR_BYTES_PER_SECOND;
  }

  setDiskFreeBytes(bytes: number): void {
    this.diskFreeBytes = bytes;
    this.#diskBytes = LOG_DISK_SHARE * (bytes - DISK_RESERVE_BYTES + this.#segments.fileBytes);
  }

  /** Call this on each tick, before anything is dropped, with the WAL's size and its number of entries. */
  update(bytes: number, entries: number, nowMs: number): void {
    const entriesMax = this.#options.indexedEntriesMax ?? LOG_INDEXED_ENTRIES_MIN;
    this.#indexBytes = entries === 0 ? Number.POSITIVE_INFINITY : (bytes / entries) * entriesMax;
    this.#grace ??= {
      bytes: bytes > this.configuredBytes + this.#segmentBytes ? 2 * bytes : 0,
      untilMs: nowMs + LOG_START_GRACE_MS,
    };
    if (nowMs >= this.#grace.untilMs) this.#grace.bytes = 0;
  }

  get usualBytes(): number {
    return this.diskNearlyFull ? Math.min(this.configuredBytes, this.#segments.retainableBytes) : this.configuredBytes;
  }

  get absentBytes(): number {
    const ceiling = this.#options.absentBytesMax ?? this.#options.retainedBytesMax ?? LOG_ABSENT_BYTES_MAX;
    const wanted = Math.max(this.usualBytes, Math.min(this.dataBytes, ceiling), this.#grace?.bytes ?? 0);
    return Math.min(wanted, this.pinnedBytes);
  }

  /** The limit for an archiver that makes no progress. */
  get archiveBytes(): number {
    return Math.max(this.absentBytes, this.#usualPlus(Math.min(LOG_ARCHIVE_BYTES_MIN, this.#pinnedBytesMax)));
  }

  /** The limit for a replica or an archiver that makes progress. */
  get pinnedBytes(): number {
    const bytes = Math.min(this.#usualPlus(this.#pinnedBytesMax), this.#diskBytes, this.#indexBytes);
    return Math.max(this.usualBytes, bytes);
  }

  get voteOnlyBytes(): number {
    return this.#usualPlus(this.#options.voteOnlyBytesMax ?? LOG_VOTE_ONLY_BYTES_MAX);
  }

  get backlogBytesMax(): number {
    // The first pinned entry may be at the end of its segment.
    return Math.max(0, this.pinnedBytes - this.#segmentBytes);
  }

  get limitedBy(): LogRoom["limitedBy"] {
    if (this.diskNearlyFull || this.#diskBytes <= this.pinnedBytes) return "disk";
    return this.#indexBytes <= this.pinnedBytes ? "memory" : "size";
  }

  get #segmentBytes(): number {
    return this.#options.segmentBytes ?? LOG_SEGMENT_BYTES;
  }

  get #pinnedBytesMax(): number {
    return this.#options.pinnedBytesMax ?? LOG_PINNED_BYTES_MAX;
  }

  #usualPlus(bytes: number): number {
    return this.usualBytes + (this.diskNearlyFull ? 0 : bytes);
  }
}
