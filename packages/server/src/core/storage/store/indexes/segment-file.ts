import { assert, ByteWriter, EMPTY_BYTES, type PrefixId, u32At } from "../../../base/index.ts";
import type { Engine, Env } from "../../../env/index.ts";
import { NO_SLOT, PREFIX_BYTES, prefixStart, RowClass, type RowCodec, rowKey } from "../engine-format.ts";
import type { PrefixGc } from "../prefix-gc.ts";
import type { WriteQueue } from "../write-queue.ts";
import type { BlockCache, CachedBlock, Caching } from "./block-cache.ts";
import type { BlockReader } from "./block-reader.ts";

export interface SegmentFileDependencies {
  readonly env: Env;
  readonly engine: Engine;
  readonly codec: RowCodec;
  readonly writes: WriteQueue;
  readonly gc: PrefixGc;
  readonly cache: BlockCache;
  readonly reader: BlockReader;
  /** Blocks are collected until they have this size. */
  readonly tableBytes: number;
}

/** Fewer blocks than this share of a table go to the engine's log, because many small SSTables would slow reads. */
const TABLE_SHARE_MIN: number = 1 / 4;

/** A larger block is stored in pieces of this size, because the engine's memory grows with its largest row, and stays. */
const PIECE_BYTES: number = 256 * 1024;
const LENGTH_BYTES = 4;

const nameOf = (number: number): string =>
  String.fromCharCode(number >>> 24, (number >>> 16) & 0xff, (number >>> 8) & 0xff, number & 0xff);

type OnBlock = (block: Uint8Array | undefined) => void;

/**
 * The blocks of one index segment, under a key prefix of their own. They are written once, in order. The file is deleted
 * when its last reference is released, and at the next start unless an `IndexRoot` has published it.
 */
export class SegmentFile {
  readonly prefix: PrefixId;
  /** This process has written a block in pieces, which release 0.8.0 cannot read. */
  hasPieces = false;
  readonly #deps: SegmentFileDependencies;
  readonly #cached: Map<number, CachedBlock> = new Map();
  /** The callbacks of the blocks that are being read. */
  readonly #reading: Map<number, OnBlock[]> = new Map();
  #references = 1;
  #blocks = 0;
  /** The blocks that are in no write yet, as `PackedRows`. */
  #filling: { readonly rows: ByteWriter; count: number } | undefined;
  #writesInFlight = 0;
  #onWritten: (() => void) | undefined;

  /** The caller has the first reference. */
  constructor(deps: SegmentFileDependencies, prefix: PrefixId) {
    this.#deps = deps;
    this.prefix = prefix;
  }

  retain(): void {
    assert(this.#references > 0, "a deleted segment is not used again");
    this.#references += 1;
  }

  release(): void {
    assert(this.#references > 0, "a reference is released once");
    this.#references -= 1;
    if (this.#references > 0) return;
    this.#filling = undefined;
    this.#deps.cache.removeAll(this.#cached);
    // The deletion must not overtake a write of the blocks.
    this.#deps.writes.addCallback(() => this.#deps.gc.add(this.prefix));
  }

  // --- reading

  cached(number: number): Uint8Array | undefined {
    const block = this.#cached.get(number);
    if (block === undefined) return undefined;
    block.isUsed = true;
    block.usedSeconds = this.#deps.cache.nowSeconds;
    return block.bytes;
  }

  /**
   * `done` gets undefined if a block is missing or corrupt. The list must not be empty. Among several blocks, one that is
   * stored in pieces is empty, and must be read alone.
   */
  read(numbers: readonly number[], caching: Caching, done: (blocks: readonly Uint8Array[] | undefined) => void): void {
    const blocks: (Uint8Array | undefined)[] = numbers.map(() => undefined);
    let left = numbers.length;
    for (const [at, number] of numbers.entries()) {
      const onBlock = (block: Uint8Array | undefined): void => {
        if (block !== undefined && block !== EMPTY_BYTES && this.#references > 0)
          this.#deps.cache.add(this.#cached, this.prefix, number, block, caching);
        blocks[at] = block;
        left -= 1;
        if (left === 0) done(blocks.includes(undefined) ? undefined : (blocks as Uint8Array[]));
      };
      this.#share(
        number,
        (then) => this.#readRow(nameOf(number), then),
        (block) => {
          if (block !== undefined) onBlock(block);
          else if (numbers.length > 1) onBlock(EMPTY_BYTES);
          else this.#share(-1 - number, (then) => this.#readPieces(number, then), onBlock);
        },
      );
    }
  }

  /** Starts the read, unless one with this id is in flight. */
  #share(id: number, read: (done: OnBlock) => void, done: OnBlock): void {
    if (this.#reading.get(id)?.push(done) !== undefined) return;
    const waiting = [done];
    this.#reading.set(id, waiting);
    read((block) => {
      this.#reading.delete(id);
      for (const waiter of waiting) waiter(block);
    });
  }

  #readRow(name: string, done: OnBlock): void {
    this.#deps.reader.add(rowKey(this.prefix, NO_SLOT, RowClass.indexBlock, name), done);
  }

  /** The first row has the block's length. */
  #readPieces(number: number, done: OnBlock): void {
    this.#deps.reader.addLarge((release) => {
      const end: OnBlock = (block) => {
        done(block);
        release();
      };
      this.#readRow(nameOf(number) + nameOf(0), (first) => {
        if (first?.length !== LENGTH_BYTES) return end(undefined);
        const block = new Uint8Array(u32At(first, 0));
        const count = Math.ceil(block.length / PIECE_BYTES);
        let [left, isWhole] = [count, true];
        for (let piece = 0; piece < count; piece += 1) {
          this.#readRow(nameOf(number) + nameOf(1 + piece), (bytes) => {
            if (bytes?.length === Math.min(PIECE_BYTES, block.length - piece * PIECE_BYTES))
              block.set(bytes, piece * PIECE_BYTES);
            else isWhole = false;
            left -= 1;
            if (left === 0) end(isWhole ? block : undefined);
          });
        }
      });
    });
  }

  // --- writing

  /** Blocks are numbered from 0. */
  append(block: Uint8Array): void {
    const name = nameOf(this.#blocks++);
    if (block.length <= PIECE_BYTES) return this.#appendRow(name, block);
    this.hasPieces = true;
    const length = new ByteWriter(LENGTH_BYTES);
    length.u32(block.length);
    this.#appendRow(name + nameOf(0), length.view());
    for (let from = 0; from < block.length; from += PIECE_BYTES)
      this.#appendRow(name + nameOf(1 + from / PIECE_BYTES), block.subarray(from, from + PIECE_BYTES));
  }

  #appendRow(name: string, bytes: Uint8Array): void {
    const { codec, tableBytes } = this.#deps;
    codec.buildSlotless(this.prefix, RowClass.indexBlock, name, bytes);
    const [key, { value }] = [codec.key.subarray(PREFIX_BYTES), codec];
    this.#filling ??= { rows: new ByteWriter(this.#blocks === 1 ? 0 : tableBytes + 2 * value.length), count: 0 };
    const { rows } = this.#filling;
    rows.u16(key.length);
    rows.u32(value.length);
    rows.bytes(key);
    rows.bytes(value);
    this.#filling.count += 1;
    if (rows.length >= tableBytes) this.#write();
  }

  /** The writer should call `whenWritten` before it appends more. */
  get isFull(): boolean {
    return this.#writesInFlight > 1;
  }

  /** Calls `done`, possibly at once, when the writes in flight have ended. With `isLast`, all blocks are then durable. */
  whenWritten(isLast: boolean, done: () => void): void {
    if (isLast) this.#write();
    if (this.#writesInFlight === 0) done();
    else this.#onWritten = done;
  }

  #write(): void {
    const { env, engine, writes, tableBytes } = this.#deps;
    const filling = this.#filling;
    if (filling === undefined) return;
    this.#filling = undefined;
    this.#writesInFlight += 1;
    let isDurable = false;
    writes.add({
      begin: () => {
        if (this.#references === 0) return false;
        const ingestion = engine.ingest(prefixStart(this.prefix));
        ingestion.add({ bytes: filling.rows.view(), count: filling.count });
        writes.writtenBytes += filling.rows.length;
        ingestion.write(filling.rows.length >= tableBytes * TABLE_SHARE_MIN, () => {
          isDurable = true;
          env.requestIteration();
        });
        return true;
      },
      get mustWait() {
        return !isDurable;
      },
      fill: () => true,
      written: () => {
        this.#writesInFlight -= 1;
        const done = this.#writesInFlight === 0 ? this.#onWritten : undefined;
        if (done !== undefined) this.#onWritten = undefined;
        done?.();
      },
    });
  }
}
