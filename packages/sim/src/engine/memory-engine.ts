import { assert, ByteWriter, crc32, latin1, latin1Bytes } from "sherd/core/base";
import type {
  Engine,
  EngineBatch,
  EngineSnapshot,
  EngineWatcher,
  Ingestion,
  KeyBounds,
  PackedStep,
  RangeOptions,
  RangeResult,
} from "sherd/core/env";
import { PackedRowCursor, PREFIX_BYTES, SteppedRangeRead } from "sherd/core/storage/store";
import { MemoryTables } from "./memory-tables.ts";

/** Keys are latin1 strings, so string order equals byte order. */
type Rows = Map<string, Uint8Array>;

/** The key prefix of the store's own rows. */
const STORE_ROWS = "\0\0\0\0";

/** Beyond this number, the oldest tombstone is dropped, as if by a compaction. */
const TOMBSTONES_MAX = 200;

/** The state that survives a crash. */
export interface MemoryImage {
  readonly rows: ReadonlyMap<string, Uint8Array>;
  readonly tables?: MemoryTables;
}

/** The previous values of the rows that a batch changed. */
type Undo = ReadonlyMap<string, Uint8Array | undefined>;

/**
 * An in-memory engine for the simulator and for tests. `schedule` controls all timing. A request takes effect in one
 * scheduled step and completes in a later one, so other events can come in between, as with a real disk.
 */
export class MemoryEngine implements Engine {
  /** If set, deletions leave tombstones, and a step of a range read yields after this many. */
  tombstonesPerStep: number | undefined;
  /** `dropTables` removes every second run of this many rows. */
  rowsPerTable: number = Number.POSITIVE_INFINITY;
  #snapshots = 0;
  readonly #tombstones: Set<string> = new Set();
  readonly #schedule: (run: () => void) => void;
  readonly #rows: Rows;
  readonly #batchesPerLog: number;
  readonly #tables: MemoryTables;
  #watcher: EngineWatcher | undefined;
  /** The number of the current log file. Earlier files count as flushed to SSTables. */
  #log = 1;
  readonly #undoLog: Undo[] = [];
  /** The sorted keys, which may include deleted ones. The next range read merges `#added` into them. */
  #sorted: string[] = [];
  #added: string[] = [];
  #writing = false;
  #compacting = false;
  #running = 0;
  #dead = false;
  #closing: (() => void) | undefined;

  constructor(schedule: (run: () => void) => void, image?: MemoryImage, batchesPerLog = 1) {
    this.#schedule = schedule;
    this.#batchesPerLog = batchesPerLog;
    this.#rows = new Map(image?.rows);
    this.#tables = image?.tables ?? new MemoryTables();
    this.#added = [...this.#rows.keys()];
  }

  /**
   * Simulates a power failure: durable writes remain, and no request in flight completes. The last `lost` batches of
   * the current log file are lost too, as if that file were corrupt.
   */
  crash(lost = 0): MemoryImage {
    this.#dead = true;
    const rows = new Map(this.#rows);
    for (const undo of this.#undoLog.splice(Math.max(0, this.#undoLog.length - lost)).reverse()) {
      for (const [key, value] of undo) {
        if (value === undefined) rows.delete(key);
        else rows.set(key, value);
      }
    }
    return { rows, tables: this.#tables };
  }

  /** Returns a copy of the durable rows, while the engine goes on. */
  copy(): MemoryImage {
    return { rows: new Map(this.#rows) };
  }

  watch(watcher: EngineWatcher): void {
    this.#watcher = watcher;
    this.#compact();
  }

  writeMemtable(done: () => void): void {
    this.#request(
      () => undefined,
      () => {
        this.#beginLog();
        done();
      },
    );
  }

  #beginLog(): void {
    this.#undoLog.length = 0;
    this.#log += 1;
    this.#watcher?.onFlushedToTables(this.#log - 1);
  }

  /** Flips one bit of a random value. Returns false if there is no value to corrupt. */
  flipBit(random32: () => number): boolean {
    const rows = [...this.#rows].filter(([, value]) => value.length > 0);
    const row = rows[random32() % Math.max(1, rows.length)];
    if (row === undefined) return false;
    const [key, value] = row;
    const flipped = value.slice();
    const at = random32() % flipped.length;
    flipped[at] = (flipped[at] as number) ^ (1 << (random32() % 8));
    this.#rows.set(key, flipped);
    return true;
  }

  /**
   * Makes up to `rowsMax` consecutive rows under one random key prefix unreadable. A compaction meets them soon.
   * Returns false if no keyspace has rows.
   */
  loseRows(random32: () => number, rowsMax: number): boolean {
    this.#sort();
    const names = this.#sorted.filter((name) => this.#rows.has(name) && !name.startsWith(STORE_ROWS));
    const first = names[random32() % Math.max(1, names.length)];
    if (first === undefined) return false;
    const prefix = first.slice(0, STORE_ROWS.length);
    const from = names.indexOf(first);
    const lost = names.slice(from, from + 1 + (random32() % rowsMax)).filter((name) => name.startsWith(prefix));
    this.corruptRange(first, `${lost.at(-1)}\0`);
    return true;
  }

  /** Makes all rows in the range [from, to) unreadable. */
  corruptRange(from: string, to: string): void {
    this.#tables.corruptRange(from, to);
    this.#compact();
  }

  /** Starts a compaction, which pauses on the unreadable ranges until the watcher resumes it. */
  #compact(): void {
    const { corruptions } = this.#tables;
    const watcher = this.#watcher;
    if (corruptions.length === 0 || watcher === undefined || this.#compacting) return;
    this.#compacting = true;
    this.#schedule(() => {
      if (!this.#dead) watcher.onCorruption(corruptions, () => this.#skipUnreadable(corruptions.length));
    });
  }

  #skipUnreadable(known: number): void {
    this.#compacting = false;
    // More ranges have become unreadable, and the watcher does not know about them yet.
    if (this.#tables.corruptions.length > known) return this.#compact();
    for (const [name, value] of this.#tables.skipUnreadable()) {
      if (value === undefined) this.#rows.delete(name);
      else {
        if (!this.#rows.has(name)) this.#added.push(name);
        this.#rows.set(name, value);
      }
    }
  }

  getMany(
    keys: readonly Uint8Array[],
    done: (values: (Uint8Array | null | undefined)[], corruption?: string) => void,
    bytesMax: number = Number.POSITIVE_INFINITY,
  ): void {
    const names = keys.map(latin1);
    let where: string | undefined;
    const read = (name: string): Uint8Array | null | undefined => {
      const lost = this.#tables.lost(name);
      where ??= lost;
      return lost === undefined ? this.#rows.get(name)?.slice() : null;
    };
    const readSome = (): (Uint8Array | null | undefined)[] => {
      const values: (Uint8Array | null | undefined)[] = [];
      let bytes = 0;
      for (const name of names) {
        const value = read(name);
        values.push(value);
        bytes += value?.length ?? 0;
        if (bytes >= bytesMax) break;
      }
      return values;
    };
    this.#request(readSome, (values) => done(values, where));
  }

  getNow(key: Uint8Array): Uint8Array | "absent" | "unread" {
    const name = latin1(key);
    if (this.#dead || this.#tables.lost(name) !== undefined) return "unread";
    return this.#rows.get(name)?.slice() ?? "absent";
  }

  range(options: RangeOptions, done: (result: RangeResult) => void): void {
    this.#readInSteps(options, done, (bounds) => {
      this.#sort();
      return readRange(this.#sorted, this.#rows, this.#tables, bounds);
    });
  }

  #readInSteps(
    options: RangeOptions,
    done: (result: RangeResult) => void,
    read: (bounds: Bounds) => RangeResult,
  ): void {
    const readStep = (step: RangeOptions, onStep: (result: RangeResult) => void): void => {
      const bounds = copyBounds(step);
      this.#request(() => {
        const last = this.#lastKeyOfStep(bounds);
        if (last === undefined) return read(bounds);
        const result = read({ ...bounds, to: `${last}\0` });
        return result.complete ? { ...result, complete: false, yieldedAfter: latin1Bytes(last) } : result;
      }, onStep);
    };
    new SteppedRangeRead(readStep, options, done).start();
  }

  #lastKeyOfStep({ from, to }: Bounds): string | undefined {
    if (this.tombstonesPerStep === undefined) return undefined;
    return [...this.#tombstones].filter((key) => key >= from && key < to).sort()[this.tombstonesPerStep - 1];
  }

  #addTombstone(key: string): void {
    this.#tombstones.add(key);
    if (this.#tombstones.size > TOMBSTONES_MAX)
      this.#tombstones.delete(this.#tombstones.values().next().value as string);
  }

  batch(): EngineBatch {
    return new MemoryBatch((changes, done) => this.#write(() => this.#apply(changes), done));
  }

  #write(apply: () => void, done: (log: number) => void): void {
    assert(!this.#writing, "one batch is written at a time");
    this.#writing = true;
    this.#request(apply, () => {
      this.#writing = false;
      done(this.#log);
      if (this.#undoLog.length >= this.#batchesPerLog) this.#beginLog();
    });
  }

  ingest(prefix: Uint8Array): Ingestion {
    const changes: Rows = new Map();
    const apply = (asTable: boolean): void => {
      const isNew = [...changes.keys()].every((key) => !this.#rows.has(key));
      this.#apply(changes);
      // A table is not lost with the log.
      if (asTable && isNew) this.#undoLog.pop();
    };
    return {
      add: ({ bytes }) => {
        for (const row = new PackedRowCursor(bytes); row.next(); ) {
          const key = latin1(prefix) + latin1(bytes.subarray(row.keyAt, row.valueAt));
          changes.set(key, new Uint8Array(bytes.subarray(row.valueAt, row.end)));
        }
      },
      write: (asTable, done) =>
        this.#write(
          () => apply(asTable),
          () => done(),
        ),
      discard: () => changes.clear(),
    };
  }

  dropTables(range: KeyBounds, done: (isDone: boolean) => void): void {
    const [from, to] = [latin1(range.from), latin1(range.to)];
    const hasSnapshots = this.#snapshots > 0;
    const find = (): string[] =>
      [...this.#rows.keys()]
        .filter((key) => key >= from && key < to)
        .filter((_key, at) => Math.floor(at / this.rowsPerTable) % 2 === 1);
    this.#request(find, (keys) => {
      if (keys.length === 0 || hasSnapshots) return done(keys.length === 0);
      this.#beginLog();
      for (const key of keys) this.#rows.delete(key);
      done(true);
    });
  }

  snapshot(): EngineSnapshot {
    this.#snapshots += 1;
    const rows = new Map(this.#rows);
    const sorted = [...rows.keys()].sort();
    let open = true;
    const range: EngineSnapshot["range"] = (options, done) => {
      assert(open, "a closed snapshot is not read");
      this.#readInSteps(options, done, (bounds) => readRange(sorted, rows, this.#tables, bounds));
    };
    return {
      range,
      readPacked: (options, done) => range({ ...options, values: true, stepsMax: 1 }, (step) => done(pack(step))),
      close: () => {
        if (open) this.#snapshots -= 1;
        open = false;
      },
    };
  }

  rangeSizes(ranges: readonly KeyBounds[], done: (bytes: readonly number[]) => void): void {
    const names = ranges.map(({ from, to }) => [latin1(from), latin1(to)] as const);
    this.#request(() => {
      this.#sort();
      return names.map(([from, to]) =>
        this.#sorted
          .slice(lowerBound(this.#sorted, from), lowerBound(this.#sorted, to))
          .reduce((bytes, name) => bytes + name.length + (this.#rows.get(name)?.length ?? -name.length), 0),
      );
    }, done);
  }

  sizeBytes(done: (bytes: number) => void): void {
    this.#request(() => {
      let bytes = 0;
      for (const [key, value] of this.#rows) bytes += key.length + value.length;
      return bytes;
    }, done);
  }

  close(done: () => void): void {
    this.#closing = done;
    this.#request(
      () => undefined,
      () => undefined,
    );
  }

  #request<T>(effect: () => T, done: (result: T) => void): void {
    assert(!this.#dead, "an engine is not used after its crash");
    this.#running += 1;
    this.#schedule(() => {
      if (this.#dead) return;
      const result = effect();
      this.#schedule(() => {
        if (this.#dead) return;
        this.#running -= 1;
        done(result);
        if (this.#running === 0) this.#closing?.();
      });
    });
  }

  #apply(changes: ReadonlyMap<string, Uint8Array | undefined>): void {
    this.#undoLog.push(new Map([...changes.keys()].map((key) => [key, this.#rows.get(key)])));
    for (const [key, value] of changes) {
      this.#tables.written(key, this.#rows.get(key));
      if (value === undefined) {
        this.#rows.delete(key);
        if (this.tombstonesPerStep !== undefined) this.#addTombstone(key);
        continue;
      }
      if (!this.#rows.has(key)) this.#added.push(key);
      this.#rows.set(key, value);
    }
  }

  #sort(): void {
    if (this.#added.length === 0) return;
    // A key that was deleted and written again is in both lists.
    this.#sorted = [...new Set([...this.#sorted.filter((key) => this.#rows.has(key)), ...this.#added])].sort();
    this.#added = [];
  }
}

class MemoryBatch implements EngineBatch {
  readonly #changes: Map<string, Uint8Array | undefined> = new Map();
  readonly #write: (changes: ReadonlyMap<string, Uint8Array | undefined>, done: (log: number) => void) => void;
  rows = 0;

  constructor(write: (changes: ReadonlyMap<string, Uint8Array | undefined>, done: (log: number) => void) => void) {
    this.#write = write;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.rows += 1;
    this.#changes.set(latin1(key), value.slice());
  }

  delete(key: Uint8Array): void {
    this.rows += 1;
    this.#changes.set(latin1(key), undefined);
  }

  write(done: (log: number) => void): void {
    this.#write(this.#changes, done);
  }
}

function pack({ rows, complete, yieldedAfter, corruption }: RangeResult): PackedStep {
  const out = new ByteWriter();
  for (const [key, value] of rows) {
    out.u16(key.length - PREFIX_BYTES);
    out.u32(value.length);
    out.bytes(key.subarray(PREFIX_BYTES));
    out.bytes(value);
  }
  const continuesAfter = complete ? undefined : (yieldedAfter ?? rows.at(-1)?.[0]);
  return { bytes: out.view(), count: rows.length, continuesAfter, hasYielded: yieldedAfter !== undefined, corruption };
}

interface Bounds {
  readonly from: string;
  readonly to: string;
  readonly rowsMax: number;
  readonly bytesMax: number;
  readonly values: boolean;
  readonly heads?: boolean;
}

const copyBounds = (options: RangeOptions): Bounds => ({
  ...options,
  from: latin1(options.from),
  to: latin1(options.to),
});

function readRange(sorted: readonly string[], rows: Rows, tables: MemoryTables, bounds: Bounds): RangeResult {
  const corruption = tables.lostWithin(bounds.from, bounds.to);
  const found: [Uint8Array, Uint8Array][] = [];
  let bytes = 0;
  for (let at = lowerBound(sorted, bounds.from); at < sorted.length; at += 1) {
    const name = sorted[at] as string;
    if (name >= bounds.to) break;
    const value = rows.get(name);
    if (value === undefined || (corruption !== undefined && tables.lost(name) !== undefined)) continue;
    if (found.length >= bounds.rowsMax || bytes >= bounds.bytesMax) {
      return { rows: found, complete: false, corruption };
    }
    const length = bounds.heads === true ? headBytesOf(name, value) : value.length;
    found.push([latin1Bytes(name), value.slice(0, bounds.values ? length : 0)]);
    bytes += name.length + (bounds.values ? value.length : 0);
  }
  return { rows: found, complete: true, corruption };
}

function headBytesOf(name: string, value: Uint8Array): number {
  const row = new PackedRowCursor(new Uint8Array(name.length + value.length));
  row.bytes.set(latin1Bytes(name));
  row.bytes.set(value, name.length);
  [row.keyAt, row.valueAt, row.end] = [PREFIX_BYTES, name.length, row.bytes.length];
  return row.headBytes({ checksum: crc32 });
}

function lowerBound(sorted: readonly string[], key: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
