import { assert, type ErrorCode, SherdError } from "../../core/base/index.ts";
import type { Damage } from "../../core/env/index.ts";
import type { CompactionPolicy } from "./compaction-policy.ts";
import type { Files } from "./files.ts";

/** What `packages/leveldb/src/exports.cc` exports. Pointers are byte offsets into `memory`. */
interface Exports {
  readonly memory: WebAssembly.Memory;
  __wasm_call_ctors(): void;
  malloc(bytes: number): number;
  reserve(bytes: number): number;
  out(): number;
  outSize(): number;
  open(
    path: number,
    cache: number,
    memtable: number,
    table: number,
    files: number,
    bloomBits: number,
    prefix: number,
  ): number;
  close(): void;
  scheduled(): number;
  background(): number;
  reclaim(freeBytes: number): number;
  writeWouldWait(rotate: number): number;
  write(batch: number, bytes: number, asTable: number): number;
  setCompactionPolicy(tables: number, tablesMax: number, firstLevelBytes: number): void;
  rotate(): number;
  currentLog(): number;
  oldestLog(): number;
  getMany(count: number, bytesMax: number): number;
  range(from: number, to: number, rowsMax: number, bytesMax: number, values: number, snapshot: number): number;
  snapshot(): number;
  release(snapshot: number): void;
  unreadable(): number;
  resume(): void;
}

export interface DatabaseOptions {
  readonly path: string;
  /** Blocks of tables that stay in memory. */
  readonly cacheBytes: number;
  /** Rows that are not in a table yet. Twice as many while a table of them is being written. */
  readonly memtableBytes: number;
  readonly tableBytes: number;
  /** A batch from this size on becomes a table at once, instead of being written twice. */
  readonly directTableBytesMin: number;
  readonly openTablesMax: number;
  /** Of each key in a table's filter. */
  readonly filterBits: number;
  /** Keys that differ in so many first bytes never share a block. */
  readonly prefixBytes: number;
  /** Memory besides the cache and memtables: for batches, and the indexes and filters of open tables. Grows if need be. */
  readonly otherBytes: number;
}

/** What a step of reclamation did, by the numbers of `Reclaimer::Step` in `packages/leveldb/src/reclaim.h`. */
const RECLAIM_STEPS = ["idle", "sampled", "rewritten", "needsFlush"] as const;
export type ReclaimStep = (typeof RECLAIM_STEPS)[number];

const OK = 0;
const DAMAGED = 1;

/** Replies of the imports that LevelDB tells apart (`Refusal` in env.cc). */
const MISSING = -1;
const UNREADABLE = -2;
const REFUSED = -3;

/** What the system says of bytes that were there and cannot be read any more. */
const UNREADABLE_CODES: ReadonlySet<unknown> = new Set(["EIO", "EBADMSG", "EUCLEAN"]);

/** LevelDB fills in the first eight bytes of a batch; the count of rows follows. */
const BATCH_ROWS_AT = 8;
const BATCH_HEAD_BYTES = 12;

/** A reply that has so much takes no further value, whatever was asked for: memory that the module has taken once it never gives back. */
const REPLY_BYTES_MAX = 16 << 20;

const WASM_PAGE_BYTES = 1 << 16;

/**
 * One instance of LevelDB, with calls that end before they return. What they reply is a copy.
 *
 * Inside of a call LevelDB may ask `onYield` whether anybody waits, and `Files.sync` may serve others. Then this object
 * can be called again, as from a second thread, with two exceptions: background work and closing come from outside, and a
 * write is not begun inside of a write.
 *
 * @throws SherdError SHERD_STORE_DAMAGED, SHERD_DISK_FULL or SHERD_ENGINE_FAILED, from each call
 */
export class Database {
  readonly #exports: Exports;
  /** All of the module's memory; empty once that has grown, which detaches it. */
  #memory = new Uint8Array(0);
  /** Why the system refused something last. LevelDB's texts say only what it was about. */
  #systemError: NodeJS.ErrnoException | undefined;

  constructor(module: WebAssembly.Module, files: Files, onYield: () => void, serve: () => void) {
    const host = this.#imports(files, onYield, serve);
    this.#exports = new WebAssembly.Instance(module, { host }).exports as unknown as Exports;
    this.#exports.__wasm_call_ctors();
  }

  /** Opens the database or makes one. Returns what its logs had lost, for people; "" if nothing. */
  open(options: DatabaseOptions): string {
    const db = this.#exports;
    // At once, before it is needed: each growth detaches `memory`. What is not used takes no memory of the machine.
    db.memory.grow((options.cacheBytes + 3 * options.memtableBytes + options.otherBytes) / WASM_PAGE_BYTES);
    const path = this.#copyIn(Buffer.from(options.path));
    const { cacheBytes, memtableBytes, tableBytes, openTablesMax, filterBits, prefixBytes } = options;
    this.#check(db.open(path, cacheBytes, memtableBytes, tableBytes, openTablesMax, filterBits, prefixBytes));
    return this.#text();
  }

  close(): void {
    this.#exports.close();
  }

  get hasWork(): boolean {
    return this.#exports.scheduled() !== 0;
  }

  /** Does a piece of background work: writes a table, or compacts some. When it fails once, no write succeeds any more. */
  work(): void {
    this.#check(this.#exports.background());
  }

  /**
   * Samples one table, and rewrites it if enough of it is garbage and the rest fits into `freeBytes`. This is background work:
   * it lets others in, and fails like `work`.
   */
  reclaim(freeBytes: number): ReclaimStep {
    this.#check(this.#exports.reclaim(freeBytes));
    return RECLAIM_STEPS[this.#out()[0] as number] as ReclaimStep;
  }

  /** Would the next write, or `rotate`, need background work to be done first? */
  mustWait(rotate: boolean): boolean {
    return this.#exports.writeWouldWait(rotate ? 1 : 0) !== 0;
  }

  /**
   * `pieces` are the rows of a batch in LevelDB's format. `asTable`: they go to no log, and a new one begins, as with `rotate`. They are
   * durable when that is the oldest, and nothing else may be written before.
   */
  write(pieces: readonly Uint8Array[], rows: number, asTable = false): void {
    let length = BATCH_HEAD_BYTES;
    for (const piece of pieces) length += piece.length;
    const at = this.#exports.malloc(length) >>> 0;
    assert(at !== 0, "a batch fits into the engine's memory");
    const bytes = this.#bytes();
    new DataView(bytes.buffer).setUint32(at + BATCH_ROWS_AT, rows, true);
    let end = at + BATCH_HEAD_BYTES;
    for (const piece of pieces) {
      bytes.set(piece, end);
      end += piece.length;
    }
    this.#check(this.#exports.write(at, length, asTable ? 1 : 0));
  }

  /** From now on; at first as LevelDB does by itself. */
  setCompactionPolicy({ tables, tablesMax, firstLevelBytes }: CompactionPolicy): void {
    this.#exports.setCompactionPolicy(tables, tablesMax, firstLevelBytes);
  }

  /** Begins a new log, so that background work moves all that was written before into tables. */
  rotate(): void {
    this.#check(this.#exports.rotate());
  }

  /** The log that the next write goes to. */
  get currentLog(): number {
    return this.#exports.currentLog();
  }

  /** What went through older logs lies in tables. */
  get oldestLog(): number {
    return this.#exports.oldestLog();
  }

  /** `keys`: each with its length before it. Replies as `exports.cc` says, and so do the other reads. */
  getMany(count: number, keys: Uint8Array, bytesMax: number): Uint8Array {
    this.#copyIn(keys);
    this.#check(this.#exports.getMany(count, Math.min(bytesMax, REPLY_BYTES_MAX)));
    return this.#out();
  }

  range(
    from: Uint8Array,
    to: Uint8Array,
    limits: { readonly rowsMax: number; readonly bytesMax: number; readonly values: boolean },
    snapshot: number,
  ): Uint8Array {
    const at = this.#exports.reserve(from.length + to.length) >>> 0;
    this.#bytes().set(from, at);
    this.#bytes().set(to, at + from.length);
    const { rowsMax, bytesMax, values } = limits;
    this.#check(this.#exports.range(from.length, to.length, rowsMax, bytesMax, values ? 1 : 0, snapshot));
    return this.#out();
  }

  snapshot(): number {
    return this.#exports.snapshot();
  }

  release(snapshot: number): void {
    this.#exports.release(snapshot);
  }

  /** What compactions could not read. They are paused until `resume`. */
  unreadable(): Damage[] {
    const count = this.#exports.unreadable();
    if (count === 0) return [];
    const out = this.#out();
    const view = new DataView(out.buffer);
    let at = 0;
    const next = (): Uint8Array => {
      const from = at + 4;
      at = from + view.getUint32(at, true);
      return out.subarray(from, at);
    };
    return Array.from({ length: count }, () => ({
      from: next(),
      to: next(),
      where: Buffer.from(next()).toString(),
    }));
  }

  resume(): void {
    this.#exports.resume();
  }

  /** Copies to where the module looks for what it is handed, and returns the length. */
  #copyIn(bytes: Uint8Array): number {
    const at = this.#exports.reserve(bytes.length) >>> 0;
    this.#bytes().set(bytes, at);
    return bytes.length;
  }

  #out(): Uint8Array {
    const from = this.#exports.out() >>> 0;
    return this.#bytes().slice(from, from + (this.#exports.outSize() >>> 0));
  }

  #text(): string {
    return Buffer.from(this.#out()).toString();
  }

  #check(code: number): void {
    if (code === OK) return;
    const systemError = this.#systemError;
    const reason = systemError === undefined ? "" : ` (${systemError.message})`;
    throw new SherdError(codeOf(code, systemError), `${this.#text()}${reason}.`);
  }

  #bytes(): Uint8Array {
    if (this.#memory.length === 0) this.#memory = new Uint8Array(this.#exports.memory.buffer);
    return this.#memory;
  }

  #imports(files: Files, onYield: () => void, serve: () => void): Record<string, unknown> {
    const text = (at: number, bytes: number): string =>
      Buffer.from(this.#exports.memory.buffer, at >>> 0, bytes >>> 0).toString();
    const attempt = (work: () => number | void, reading = false): number => {
      try {
        return work() ?? 0;
      } catch (error) {
        return this.#refused(error as NodeJS.ErrnoException, reading);
      }
    };
    return {
      open: (at: number, bytes: number, write: number) =>
        attempt(() => files.open(text(at, bytes), write !== 0), write === 0),
      // Called for each block that is read, so without a closure.
      read: (file: number, to: number, bytes: number, offset: number): number => {
        try {
          return files.read(file, this.#bytes(), to >>> 0, bytes >>> 0, offset);
        } catch (error) {
          return this.#refused(error as NodeJS.ErrnoException, true);
        }
      },
      write: (file: number, from: number, bytes: number) =>
        attempt(() => files.write(file, this.#bytes(), from >>> 0, bytes >>> 0)),
      sync: (file: number, created: number, others: number) =>
        attempt(() => files.sync(file, created !== 0, others === 0 ? undefined : serve)),
      close: (file: number) => attempt(() => files.close(file)),
      size: (at: number, bytes: number) => attempt(() => files.size(text(at, bytes)), true),
      remove: (at: number, bytes: number) => attempt(() => files.remove(text(at, bytes))),
      rename: (from: number, bytes: number, to: number, toBytes: number) =>
        attempt(() => files.rename(text(from, bytes), text(to, toBytes))),
      mkdir: (at: number, bytes: number) => attempt(() => files.makeDirectory(text(at, bytes))),
      list: (at: number, bytes: number) =>
        attempt(() => {
          const names = files.list(text(at, bytes)).map((name) => `${name}\0`);
          return this.#copyIn(Buffer.from(names.join("")));
        }, true),
      micros: () => performance.now() * 1000,
      yield: onYield,
    };
  }

  #refused(error: NodeJS.ErrnoException, reading = false): number {
    // Not the system's reply: the database is of no use any more, and neither is who called it.
    if (error.code === undefined) throw error;
    // A missing file is often a reply.
    if (error.code === "ENOENT") return MISSING;
    this.#systemError = error;
    return reading && UNREADABLE_CODES.has(error.code) ? UNREADABLE : REFUSED;
  }
}

function codeOf(code: number, systemError: NodeJS.ErrnoException | undefined): ErrorCode {
  if (code === DAMAGED) return "SHERD_STORE_DAMAGED";
  return systemError?.code === "ENOSPC" || systemError?.code === "EDQUOT" ? "SHERD_DISK_FULL" : "SHERD_ENGINE_FAILED";
}
