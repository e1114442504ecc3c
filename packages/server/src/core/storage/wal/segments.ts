import { assert, coverageProbe } from "../../base/index.ts";
import type { Disk, DiskFile, Env } from "../../env/index.ts";
import { encodeSegmentHeader, type SegmentHeader } from "./format.ts";

/** One use of a segment file. A recycled file becomes a new segment. */
export interface Segment extends SegmentHeader {
  readonly path: string;
  readonly file: DiskFile;
}

/** A segment file that can be recycled. */
export interface FreeFile {
  readonly path: string;
  readonly bytes: number;
}

export const segmentPath = (directory: string, file: number): string =>
  `${directory}/${String(file).padStart(8, "0")}.segment`;

const SEGMENT_NAME = /^(\d{8,})\.segment$/;

export function segmentFileNumber(name: string): number | undefined {
  const digits = SEGMENT_NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * Manages the segment files. A *live* segment is one that is still needed, and the files of older segments are free.
 *
 * The next segment is *prepared* in the background before it is needed: a free file is recycled, or a new file is
 * created and zero-filled, and then the segment header is written. A write of a frame therefore only overwrites
 * existing disk blocks, which is faster to sync than a write that extends a file. Files are never renamed: a file's
 * header says which segment it holds.
 */
export class Segments {
  readonly #env: Env;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #bytes: number;
  readonly #live = new Map<number, Segment>();
  readonly #free: FreeFile[];
  /** Released files that cannot be recycled because the configured segment size has changed. */
  readonly #unusable: FreeFile[] = [];
  readonly #files = new Map<string, DiskFile>();
  readonly #onPrepared: () => void;
  #nextFile: number;
  #nextSegmentNumber: number;
  #firstLive: number;
  #preparing = false;
  #removing = false;
  /** Cancels the file creation in flight. */
  #cancelCreation: (() => void) | undefined;
  #stopped = false;

  constructor(options: {
    readonly env: Env;
    readonly disk: Disk;
    readonly directory: string;
    readonly bytes: number;
    readonly live: readonly (SegmentHeader & { readonly path: string })[];
    readonly free: readonly FreeFile[];
    readonly nextFile: number;
    readonly firstLive: number;
    readonly onPrepared: () => void;
  }) {
    this.#env = options.env;
    this.#disk = options.disk;
    this.#directory = options.directory;
    this.#bytes = options.bytes;
    this.#free = [...options.free];
    this.#nextFile = options.nextFile;
    this.#firstLive = options.firstLive;
    this.#onPrepared = options.onPrepared;
    this.#nextSegmentNumber = options.firstLive;
    for (const segment of options.live) {
      this.#live.set(segment.segmentNumber, { ...segment, file: this.#open(segment.path) });
      this.#nextSegmentNumber = Math.max(this.#nextSegmentNumber, segment.segmentNumber + 1);
    }
  }

  get(segmentNumber: number): Segment | undefined {
    return this.#live.get(segmentNumber);
  }

  /** Returns the size of a segment, or the size that it will have once it is prepared. */
  bytesOf(segmentNumber: number): number {
    return this.#live.get(segmentNumber)?.bytes ?? this.#bytes;
  }

  get hasFreeFile(): boolean {
    return this.#free.length > 0;
  }

  /**
   * The most that the WAL can retain without ever creating another file. The oldest segment is released when a quarter
   * of the last file is used, which leaves time for the flush that this may need.
   */
  get retainableBytes(): number {
    return (this.#fileCount - 3 / 4) * this.#bytes;
  }

  /** See `Log.hasRoomFor`. */
  get usableBytes(): number {
    return (this.#fileCount - 1 / 4) * this.#bytes;
  }

  get fileBytes(): number {
    return this.#fileCount * this.#bytes;
  }

  /** Whether a free file is needed neither for the next segment, nor to retain `usualBytes`. */
  hasSurplus(usualBytes: number): boolean {
    const usualFiles = usualBytes / this.#bytes + 2;
    return this.#fileCount > usualFiles && this.#free.length > (this.#live.size > usualFiles ? 1 : 0);
  }

  /** A WAL needs at least two files in order to recycle them. */
  get #fileCount(): number {
    return Math.max(this.#live.size + this.#free.length + (this.#preparing ? 1 : 0), 2);
  }

  /** True while a file is being created or its header is being written. */
  get busy(): boolean {
    return this.#preparing || this.#removing;
  }

  /**
   * Starts to prepare the first missing segment in the background, unless all segments up to `segmentNumber` exist. If
   * several are missing, the caller must call again when that one is ready.
   */
  prepareUpTo(segmentNumber: number): void {
    if (this.#preparing || this.#stopped || this.#nextSegmentNumber > segmentNumber) return;
    this.#preparing = true;
    const next = (path: string): void => this.#writeHeader(this.#nextSegmentNumber, path);
    const free = this.#free.pop();
    if (free !== undefined) {
      coverageProbe("log: segment file recycled");
      next(free.path);
      return;
    }
    const path = segmentPath(this.#directory, this.#nextFile);
    this.#nextFile += 1;
    this.#cancelCreation = this.#disk.createZeroed(path, this.#bytes, (complete) => {
      this.#cancelCreation = undefined;
      if (complete) return next(path);
      this.#preparing = false;
      this.#onPrepared();
    });
  }

  /**
   * Stops preparing segments because the WAL is closing. Zero-filling a file on a slow disk would delay the shutdown,
   * so it is cancelled. The next start deletes the partial file.
   */
  stopPreparing(): void {
    this.#stopped = true;
    this.#cancelCreation?.();
  }

  /** Frees the segments before `firstLive` for recycling. A durable frame must have declared them unneeded. */
  release(firstLive: number): void {
    for (; this.#firstLive < firstLive; this.#firstLive += 1) {
      const segment = this.#live.get(this.#firstLive);
      assert(segment !== undefined, "segments are released once each, in order");
      this.#live.delete(segment.segmentNumber);
      (segment.bytes === this.#bytes ? this.#free : this.#unusable).push({ path: segment.path, bytes: segment.bytes });
    }
  }

  /** The first segment that has not been released. */
  get firstLive(): number {
    return this.#firstLive;
  }

  /** If there is an unused file that is not being read, deletes it and then calls `done`. */
  removeUnusedFile(reader: { isReading(path: string): boolean }, done: () => void): void {
    const files = this.#unusable.length > 0 ? this.#unusable : this.#free;
    const unused = files.at(-1);
    if (unused === undefined || reader.isReading(unused.path)) return;
    files.pop();
    coverageProbe("log: unused segment file deleted");
    this.#files.get(unused.path)?.close();
    this.#files.delete(unused.path);
    this.#removing = true;
    this.#disk.removeInBackground(unused.path, () => {
      this.#removing = false;
      done();
    });
  }

  close(): void {
    for (const file of this.#files.values()) file.close();
  }

  /** The segment is used only once its header is durable, so no frame precedes its header. */
  #writeHeader(segmentNumber: number, path: string): void {
    const header: SegmentHeader = {
      segmentNumber,
      epochLow: (this.#env.random32() | 1) >>> 0,
      epochHigh: this.#env.random32() >>> 0,
      bytes: this.#bytes,
      firstLive: this.#firstLive,
    };
    const file = this.#open(path);
    file.write(0, [encodeSegmentHeader(header)], () => {
      this.#live.set(segmentNumber, { ...header, path, file });
      this.#nextSegmentNumber = segmentNumber + 1;
      this.#preparing = false;
      this.#onPrepared();
    });
  }

  #open(path: string): DiskFile {
    let file = this.#files.get(path);
    if (file === undefined) {
      file = this.#disk.open(path);
      this.#files.set(path, file);
    }
    return file;
  }
}
