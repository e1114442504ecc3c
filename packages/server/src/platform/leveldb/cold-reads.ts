import type { Database, ReadGate } from "./database.ts";
import type { Extent, Files, PageCacheLoader } from "./files.ts";
import type { Request } from "./messages.ts";
import { ReadAhead } from "./read-ahead.ts";
import { ReadLatency, SLOW_FROM_MS, waitMsOf } from "./read-latency.ts";

type Lookup = Extract<Request, { readonly kind: "getMany" }>;

/** Further requests read their blocks one by one. The store has only a few in flight. */
export const PARKED_REQUESTS_MAX = 16;
/**
 * A request is parked again for each table that one of its keys must open or search in vain, and when a compaction has
 * moved its rows. After this many rounds it reads the remaining blocks itself, so that it cannot starve.
 */
export const ROUNDS_MAX = 8;
/** After this many loaded blocks, blocks are read directly until one is slow. That shows when reads have become fast. */
export const BLOCKS_PER_PROBE = 512;
/** Opening a table reads its index and filter, which are usually within this share at its end. */
const TABLE_TAIL_SHARE = 1 / 32;
const TABLE_TAIL_BYTES_MAX = 1 << 20;

/** The state of a request that has had to wait. */
interface Parked {
  round: number;
  /** The round in which each extent was found missing, by file and offset. */
  readonly missedIn: Map<string, number>;
  missing: Extent[];
}

/**
 * Overlaps the reads from a slow disk, although LevelDB reads one block at a time.
 *
 * A request's lookups run without disk access, which shows the next block that each key needs. The request is *parked*
 * while those blocks are loaded into the page cache, and then runs again from the start. Its result always comes from
 * one run, so whatever happens to the database while it is parked can only cost another round.
 */
export class ColdReads implements ReadGate {
  /** The database must use these files, which measure its reads. */
  readonly files: Files;
  readonly #loader: PageCacheLoader;
  readonly #latency: ReadLatency = new ReadLatency();
  readonly #parked: Map<Lookup, Parked> = new Map();
  /** The tables that the running request has evicted from LevelDB's cache, but whose blocks it has yet to load. */
  readonly #evicted: number[] = [];
  #isLookingUp = false;
  #isCallerBlocked = false;
  /** The state of the running request, if it has missed a block. */
  #current: Parked | undefined;
  /** The next read is of a block that was not loaded, so its duration says something about the disk. */
  #samplesNextRead = false;
  #blocksUntilProbe = 0;

  constructor(files: Files, loader: PageCacheLoader, nowMs: () => number) {
    this.#loader = loader;
    const readAhead = new ReadAhead(loader);
    this.files = {
      ...files,
      read: (file, to, at, bytes, offset) => {
        const beganMs = nowMs();
        const readBytes = files.read(file, to, at, bytes, offset);
        const waitMs = waitMsOf(nowMs() - beganMs, readBytes);
        if (!this.#isLookingUp) readAhead.onRead(file, offset, readBytes, waitMs);
        else if (this.#samplesNextRead) this.#sample(waitMs);
        this.#samplesNextRead = false;
        return readBytes;
      },
      close: (file) => {
        readAhead.onClose(file);
        if (this.#current?.missing.some((extent) => extent.file === file) === true) this.#evicted.push(file);
        else files.close(file);
      },
    };
  }

  get areSlow(): boolean {
    return this.#latency.isSlow;
  }

  get overlap(): boolean {
    return this.areSlow && this.#loader.isAvailable;
  }

  get hasParkedRequests(): boolean {
    return this.#parked.size > 0;
  }

  /** Returns the result, or parks the request. A parked request is passed to `onReady`, and must then be repeated. */
  getMany(database: Database, request: Lookup, onReady: (request: Lookup) => void): Uint8Array | undefined {
    this.#current = this.#parked.get(request);
    this.#parked.delete(request);
    this.#isLookingUp = true;
    try {
      const result = database.getMany(request.count, request.keys, request.bytesMax, this);
      if (this.#current === undefined || this.#current.missing.length === 0) return result;
      this.#current.round += 1;
      this.#parked.set(request, this.#current);
      this.#loader.load(this.#current.missing.splice(0), () => onReady(request));
      return undefined;
    } finally {
      this.#isLookingUp = false;
      this.#current = undefined;
      for (const file of this.#evicted.splice(0)) this.files.close(file);
    }
  }

  /** Looks up one key for a caller that is blocked meanwhile. It is never parked, and all its reads are measured. */
  getNow(database: Database, key: Uint8Array): Uint8Array {
    this.#isLookingUp = true;
    this.#isCallerBlocked = true;
    try {
      return database.getMany(1, key, Number.POSITIVE_INFINITY, this);
    } finally {
      this.#isLookingUp = false;
      this.#isCallerBlocked = false;
    }
  }

  mayOpen(path: string, fileBytes: number): boolean {
    const bytes = Math.min(Math.ceil(fileBytes * TABLE_TAIL_SHARE), TABLE_TAIL_BYTES_MAX);
    return this.mayRead(path, fileBytes - bytes, bytes);
  }

  mayRead(file: number | string, offset: number, bytes: number): boolean {
    const round = this.#current?.round ?? 0;
    const missedIn = this.#current?.missedIn.get(`${file} ${offset}`);
    if (missedIn !== undefined) return missedIn < round;
    if (!this.#mayPark(round) || this.#blocksUntilProbe === 0) {
      this.#samplesNextRead = true;
      return true;
    }
    this.#blocksUntilProbe -= 1;
    this.#current ??= { round, missedIn: new Map(), missing: [] };
    this.#current.missedIn.set(`${file} ${offset}`, round);
    this.#current.missing.push({ file, offset, bytes });
    return false;
  }

  #sample(waitMs: number): void {
    this.#latency.add(waitMs);
    if (waitMs >= SLOW_FROM_MS) this.#blocksUntilProbe = BLOCKS_PER_PROBE;
  }

  #mayPark(round: number): boolean {
    return !this.#isCallerBlocked && this.overlap && round < ROUNDS_MAX && this.#parked.size < PARKED_REQUESTS_MAX;
  }
}
