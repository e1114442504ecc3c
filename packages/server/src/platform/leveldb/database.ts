import { type ErrorCode, SherdError } from "../../core/base/index.ts";
import type { Corruption, KeyBounds } from "../../core/env/index.ts";
import type { CompactionPolicy } from "./compaction-policy.ts";
import type { Exports } from "./exports.ts";
import type { Files } from "./files.ts";
import { OutOfMemoryError } from "./out-of-memory.ts";
import type { ReclaimEffort } from "./reclaim-policy.ts";

export interface DatabaseOptions {
  readonly path: string;
  /** The size of the block cache. */
  readonly cacheBytes: number;
  /** The size of the memtable. A second one exists while the first is being written to an SSTable. */
  readonly memtableBytes: number;
  readonly tableBytes: number;
  /** A batch of this size or more is written directly as a table, without going through the log. */
  readonly directTableBytesMin: number;
  /** The limits of the table cache: the number of open tables, and the size of their indexes and filters. */
  readonly openTablesMax: number;
  readonly tableCacheBytes: number;
  /** Bloom filter bits per key. */
  readonly filterBits: number;
  /** Keys that differ within this many leading bytes never share a block. */
  readonly prefixBytes: number;
  /** The manifest is rewritten once it has this size, and four times the size with which it began. */
  readonly manifestRewriteBytesMin: number;
  /** A range read yields after this much work. See `packages/leveldb/src/range_step.h`. */
  readonly rangeStepBytes: number;
}

export interface LsmState {
  /** The compaction that has yielded to the caller. */
  readonly compaction:
    | { readonly lsmLevel: number; readonly inputBytes: number; readonly readBytes: number }
    | undefined;
  readonly lsmLevel0Tables: number;
  readonly lsmLevelBytes: Float64Array;
}

/** Decides whether a lookup may access the disk now. See `packages/leveldb/src/read_gate.h`. */
export interface ReadGate {
  mayRead(file: number, offset: number, bytes: number): boolean;
  mayOpen(path: string, fileBytes: number): boolean;
}

const OPEN_GATE: ReadGate = { mayRead: () => true, mayOpen: () => true };

/** A piece of a batch that has been copied into the module's memory. `write` frees it. */
export interface CopiedPiece {
  readonly address: number;
  readonly length: number;
}

const lengthOf = (pieces: readonly { readonly length: number }[]): number =>
  pieces.reduce((sum, { length }) => sum + length, 0);

/** What a step of reclamation did, by the numbers of `Reclaimer::Step` in `packages/leveldb/src/reclaim.h`. */
const RECLAIM_STEPS = ["idle", "sampled", "rewritten", "needsMemtableWrite"] as const;
export type ReclaimStep = (typeof RECLAIM_STEPS)[number];

/** `FullCompaction::Progress` in `packages/leveldb/src/full_compaction.h`. */
type FullCompactionProgress = Readonly<Record<"tablesLeft" | "tablesWithoutSpace" | "corruptTables" | "bytes", number>>;

const OK = 0;
const CORRUPT = 1;

/** The error results that a file operation can return to LevelDB (`HostError` in env.cc). */
const MISSING = -1;
const UNREADABLE = -2;
const FAILED = -3;

/** System error codes which mean that stored bytes have become unreadable. */
const UNREADABLE_CODES: ReadonlySet<unknown> = new Set(["EIO", "EBADMSG", "EUCLEAN"]);

/** LevelDB fills in the first eight bytes of a batch; the count of rows follows. */
const BATCH_ROWS_AT = 8;
const BATCH_HEADER_BYTES = 12;

/** `getMany` stops adding values at this size, because the module never returns memory that it has allocated. */
const REPLY_BYTES_MAX = 16 << 20;

/**
 * One instance of LevelDB. All calls are synchronous and return copies.
 *
 * During a call, LevelDB may call `onYield`, and `Files.sync` may serve waiting requests. This object may then be
 * reentered, as if from a second thread. There are two exceptions: background work and closing start only outside of
 * all calls, and a write never starts inside another write.
 *
 * @throws SherdError SHERD_STORE_DAMAGED, SHERD_DISK_FULL or SHERD_ENGINE_FAILED, from each call
 * @throws OutOfMemoryError from each call
 */
export class Database {
  readonly #exports: Exports;
  /** A view of the module's memory. Growing the memory detaches the view, which makes it empty. */
  #memory = new Uint8Array(0);
  #rangeStepBytes = 0;
  /**
   * The last error from the system, because LevelDB's own messages name only the file. A successful call clears it. A
   * failed call keeps it, because LevelDB repeats a failure for all later writes.
   */
  #systemError: NodeJS.ErrnoException | undefined;
  /** The last system error that is not a sign of corruption, such as EMFILE. */
  #failure: NodeJS.ErrnoException | undefined;
  #gate: ReadGate = OPEN_GATE;
  #compresses = false;
  #readBytesBeforeWork = 0;
  /** True during `work`. */
  isWorking = false;

  constructor(module: WebAssembly.Module, files: Files, onYield: () => void, serve: () => void) {
    const host = this.#imports(files, this.#keepingSystemError(onYield), this.#keepingSystemError(serve));
    this.#exports = new WebAssembly.Instance(module, { host }).exports as unknown as Exports;
    this.#exports.__wasm_call_ctors();
  }

  /** Opens or creates the database. Returns a description of what its logs have lost, or "" if they lost nothing. */
  open(options: DatabaseOptions): string {
    this.#rangeStepBytes = options.rangeStepBytes;
    const db = this.#exports;
    const path = this.#copyIn(Buffer.from(options.path));
    this.#check(
      db.open(
        path,
        options.cacheBytes,
        options.memtableBytes,
        options.tableBytes,
        options.openTablesMax,
        options.tableCacheBytes,
        options.filterBits,
        options.prefixBytes,
        options.manifestRewriteBytesMin,
      ),
    );
    return this.#text();
  }

  close(): void {
    this.#exports.close();
  }

  /** The most memory that the module has used at any time. It never gives memory back. */
  get memoryBytes(): number {
    return this.#exports.usedBytes();
  }

  get hasWork(): boolean {
    return this.#exports.hasBackgroundWork() !== 0;
  }

  /** Writes the memtable to an SSTable, or runs one compaction. After one failure, all writes fail. */
  work(): void {
    this.#readBytesBeforeWork = this.backgroundReadBytes;
    this.isWorking = true;
    const code = this.#exports.runBackgroundWork();
    this.isWorking = false;
    this.#check(code);
  }

  /** The total that background work has read. Like the sizes in `lsmState`, it counts uncompressed bytes. */
  get backgroundReadBytes(): number {
    return this.#exports.backgroundReadBytes();
  }

  lsmState(): LsmState {
    this.#exports.lsmState();
    const fields = new Float64Array(this.#output().buffer);
    const [lsmLevel = -1, inputBytes = 0, lsmLevel0Tables = 0] = fields;
    const readBytes = this.backgroundReadBytes - this.#readBytesBeforeWork;
    const compaction = lsmLevel === -1 ? undefined : { lsmLevel, inputBytes, readBytes };
    return { compaction, lsmLevel0Tables, lsmLevelBytes: fields.subarray(3) };
  }

  /**
   * Samples one table, and rewrites it if enough of it is garbage and the rest fits into `freeBytes`. This is
   * background work: it yields to requests, and fails like `work`.
   */
  reclaim(freeBytes: number, effort: ReclaimEffort = 0): ReclaimStep {
    this.#check(this.#exports.reclaim(freeBytes, effort));
    return RECLAIM_STEPS[this.#output()[0] as number] as ReclaimStep;
  }

  /** Like `reclaim`, for the next table below LSM level 1. It returns "idle" once after the last one. */
  sweep(freeBytes: number): ReclaimStep {
    this.#check(this.#exports.sweep(freeBytes));
    return RECLAIM_STEPS[this.#output()[0] as number] as ReclaimStep;
  }

  /** Takes on the tables that exist now. Like background work, it starts only outside of all calls. */
  beginFullCompaction(): void {
    this.#exports.beginFullCompaction();
  }

  /** Handles one of those tables, as background work like `reclaim`. Returns false if none can be handled now. */
  stepFullCompaction(freeBytes: number): boolean {
    this.#check(this.#exports.stepFullCompaction(freeBytes));
    return this.#output()[0] !== 0;
  }

  fullCompactionProgress(): FullCompactionProgress {
    this.#exports.fullCompactionProgress();
    const view = new DataView(this.#output().buffer);
    const field = (at: number): number => view.getFloat64(8 * at, true);
    return { tablesLeft: field(0), tablesWithoutSpace: field(1), corruptTables: field(2), bytes: field(3) };
  }

  get compresses(): boolean {
    return this.#compresses;
  }

  /** Applies to the tables that are begun from now on. A database opens with compression off. */
  setCompression(on: boolean): void {
    this.#compresses = on;
    this.#exports.setCompression(on ? 1 : 0);
  }

  /**
   * Returns true if LevelDB would stall the next write until background work is done. Pass `rotate` if that write
   * starts a new log file.
   */
  mustWait(rotate: boolean): boolean {
    return this.#exports.writeWouldWait(rotate ? 1 : 0) !== 0;
  }

  /**
   * Copies a piece of a batch into the module. If its buffer waited for the rest of the batch instead, it would reach
   * V8's old generation, and stay in memory long after the write.
   */
  copyPiece(piece: Uint8Array): CopiedPiece {
    return this.joinPieces([piece]);
  }

  /** Replaces the pieces with one. */
  joinPieces(pieces: readonly (Uint8Array | CopiedPiece)[]): CopiedPiece {
    const length = lengthOf(pieces);
    const address = this.#exports.malloc(length) >>> 0;
    if (address === 0) throw new OutOfMemoryError(this.memoryBytes);
    this.#movePieces(pieces, address);
    return { address, length };
  }

  freePiece({ address }: CopiedPiece): void {
    this.#exports.free(address);
  }

  /** `packages/leveldb/src/whole_tables.h` describes this and the next three. */
  get ingestMustWait(): boolean {
    return this.#exports.ingestMustWait() !== 0;
  }

  ingest({ address, length }: CopiedPiece): boolean {
    this.#check(this.#exports.ingest(address, length));
    return this.#output()[0] !== 0;
  }

  countTables({ from, to }: KeyBounds): number {
    this.#copyIn(Buffer.concat([from, to]));
    return this.#exports.countTables(from.length);
  }

  dropTables({ from, to }: KeyBounds, tablesMax: number): void {
    this.#copyIn(Buffer.concat([from, to]));
    this.#check(this.#exports.dropTables(from.length, tablesMax));
  }

  /**
   * `pieces` are the rows of a batch in LevelDB's format. With `asTable`, they bypass the log and become an SSTable,
   * and a new log file starts. That SSTable is durable once `oldestLog` has reached the new log file. Nothing else may
   * be written until then.
   */
  write(pieces: readonly (Uint8Array | CopiedPiece)[], rows: number, asTable = false): void {
    const at = this.#exports.newBatch(BATCH_HEADER_BYTES + lengthOf(pieces)) >>> 0;
    new DataView(this.#bytes().buffer).setUint32(at + BATCH_ROWS_AT, rows, true);
    this.#movePieces(pieces, at + BATCH_HEADER_BYTES);
    this.#check(this.#exports.write(asTable ? 1 : 0));
  }

  #movePieces(pieces: readonly (Uint8Array | CopiedPiece)[], at: number): void {
    const bytes = this.#bytes();
    let end = at;
    for (const piece of pieces) {
      if ("address" in piece) {
        bytes.copyWithin(end, piece.address, piece.address + piece.length);
        this.#exports.free(piece.address);
      } else bytes.set(piece, end);
      end += piece.length;
    }
  }

  /** Until this is first called, LevelDB's defaults apply. */
  setCompactionPolicy({ tables, tablesMax, lsmLevel1Bytes }: CompactionPolicy): void {
    this.#exports.setCompactionPolicy(tables, tablesMax, lsmLevel1Bytes);
  }

  /** Starts a new log, so that background work moves all earlier writes into SSTables. */
  rotate(): void {
    this.#check(this.#exports.rotate());
  }

  /** The log that the next write goes to. */
  get currentLog(): number {
    return this.#exports.currentLog();
  }

  /** The oldest log that is still needed. The contents of all older logs are in SSTables. */
  get oldestLog(): number {
    return this.#exports.oldestLog();
  }

  /**
   * Each of `keys` is prefixed with its length. `exports.cc` describes the result of this and the other reads. It is
   * empty if `gate` has refused anything.
   */
  getMany(count: number, keys: Uint8Array, bytesMax: number, gate: ReadGate = OPEN_GATE): Uint8Array {
    this.#gate = gate;
    this.#copyIn(keys);
    this.#check(this.#exports.getMany(count, Math.min(bytesMax, REPLY_BYTES_MAX)));
    return this.#output();
  }

  range(
    from: Uint8Array,
    to: Uint8Array,
    limits: { readonly rowsMax: number; readonly bytesMax: number; readonly values: boolean },
    snapshot: number,
  ): Uint8Array {
    const at = this.#exports.reserveInput(from.length + to.length) >>> 0;
    this.#bytes().set(from, at);
    this.#bytes().set(to, at + from.length);
    const { rowsMax, bytesMax, values } = limits;
    this.#failure = undefined;
    this.#check(
      this.#exports.range(from.length, to.length, rowsMax, bytesMax, values ? 1 : 0, snapshot, this.#rangeStepBytes),
    );
    this.#checkNoFailure();
    return this.#output();
  }

  rangeSizes(count: number, keys: Uint8Array): Uint8Array {
    this.#copyIn(keys);
    this.#exports.rangeSizes(count);
    return this.#output();
  }

  snapshot(): number {
    return this.#exports.snapshot();
  }

  release(snapshot: number): void {
    this.#exports.releaseSnapshot(snapshot);
  }

  /** The ranges that compactions could not read. Compactions are paused until `resumeCompactions`. */
  pendingCorruptions(): Corruption[] {
    const count = this.#exports.pendingCorruptions();
    if (count === 0) return [];
    const out = this.#output();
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

  resumeCompactions(): void {
    this.#exports.resumeCompactions();
  }

  /** Copies the bytes into the module's input buffer, and returns their length. */
  #copyIn(bytes: Uint8Array): number {
    const at = this.#exports.reserveInput(bytes.length) >>> 0;
    this.#bytes().set(bytes, at);
    return bytes.length;
  }

  #output(): Uint8Array {
    const from = this.#exports.output() >>> 0;
    return this.#bytes().slice(from, from + (this.#exports.outputSize() >>> 0));
  }

  #text(): string {
    return Buffer.from(this.#output()).toString();
  }

  #check(code: number): void {
    if (code === OK) {
      this.#systemError = undefined;
      return;
    }
    const systemError = this.#systemError;
    const reason = systemError === undefined ? "" : ` (${systemError.message})`;
    throw new SherdError(
      code === CORRUPT ? "SHERD_STORE_DAMAGED" : failureCodeOf(systemError),
      `${this.#text()}${reason}.`,
    );
  }

  /**
   * A scan skips the blocks that it cannot read, and LevelDB reports only one of its errors. The module returns OK if
   * the scan has met any corruption, so another failure would silently leave rows out.
   */
  #checkNoFailure(): void {
    if (this.#failure === undefined) return;
    throw new SherdError(failureCodeOf(this.#failure), `A scan could not read a table (${this.#failure.message}).`);
  }

  /** Wraps a callback that reenters this object, so that its calls do not clear the error of the interrupted call. */
  #keepingSystemError(reenter: () => void): () => void {
    return () => {
      const systemError = this.#systemError;
      reenter();
      this.#systemError = systemError ?? this.#systemError;
    };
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
        return this.#hostError(error as NodeJS.ErrnoException, reading);
      }
    };
    return {
      open: (at: number, bytes: number, write: number) =>
        attempt(() => files.open(text(at, bytes), write !== 0), write === 0),
      // This runs for each block that is read, so it allocates no closure.
      read: (file: number, to: number, bytes: number, offset: number): number => {
        try {
          return files.read(file, this.#bytes(), to >>> 0, bytes >>> 0, offset);
        } catch (error) {
          return this.#hostError(error as NodeJS.ErrnoException, true);
        }
      },
      write: (file: number, from: number, bytes: number) =>
        attempt(() => files.write(file, this.#bytes(), from >>> 0, bytes >>> 0)),
      sync: (file: number, created: number, mayServe: number) =>
        attempt(() => files.sync(file, created !== 0, mayServe === 0 ? undefined : serve)),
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
      mayRead: (file: number, offset: number, bytes: number) => this.#gate.mayRead(file, offset, bytes >>> 0),
      mayOpen: (at: number, bytes: number, fileBytes: number) => this.#gate.mayOpen(text(at, bytes), fileBytes),
      micros: () => performance.now() * 1000,
      yield: onYield,
      outOfMemory: () => {
        throw new OutOfMemoryError(this.memoryBytes);
      },
    };
  }

  #hostError(error: NodeJS.ErrnoException, reading = false): number {
    // This is a bug or an `OutOfMemoryError`, not a system error. Neither the database nor its caller can continue.
    if (error.code === undefined) throw error;
    // LevelDB often expects a file to be missing.
    if (error.code === "ENOENT") return MISSING;
    this.#systemError = error;
    if (reading && UNREADABLE_CODES.has(error.code)) return UNREADABLE;
    this.#failure = error;
    return FAILED;
  }
}

/** Returns the error code for a failure other than corruption. */
export function failureCodeOf(systemError: NodeJS.ErrnoException | undefined): ErrorCode {
  return systemError?.code === "ENOSPC" || systemError?.code === "EDQUOT" ? "SHERD_DISK_FULL" : "SHERD_ENGINE_FAILED";
}
