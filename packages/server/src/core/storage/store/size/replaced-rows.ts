import { latin1, type Slot } from "../../../base/index.ts";
import type { Engine, Env } from "../../../env/index.ts";
import { fillStoredKey, KEY_HEADER_BYTES, type RowCodec } from "../engine-format.ts";
import type { KeyIndex } from "../rows/key-index.ts";
import { type DatabaseSize, invalidateRow, logicalBytesOf, subtractInRow } from "./database-size.ts";

/** The longest string has half as many pages. */
const ROWS_MAX = 262_144;
export const FLUSH_WAIT_MS_MAX = 2_000;
const ROWS_PER_READ = 256;
const BYTES_PER_READ = 1024 * 1024;

interface ReplacedRow {
  readonly size: DatabaseSize;
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  readonly name: string;
}

/**
 * Finds the sizes of rows that were overwritten or deleted although memory knew nothing of them. These are pages, whose
 * index is not loaded after a start. The engine has the old row until the change is flushed, so the command need not
 * wait for the read, but the flush must. If the reads fall too far behind, their databases are counted again instead.
 */
export class ReplacedRows {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  #queue: ReplacedRow[] = [];
  #isReading = false;
  /** The flush in flight waits for this many rows at the front of the queue. */
  #awaited = 0;
  #frozenMs = 0;
  /** The sizes that this flush is going to write. */
  #saved: ReadonlyMap<DatabaseSize, Uint8Array> = new Map();

  constructor(env: Env, engine: Engine, codec: RowCodec) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
  }

  add(size: DatabaseSize, keyIndex: KeyIndex, slot: Slot, name: Uint8Array): void {
    if (this.#queue.length >= ROWS_MAX) size.invalidate();
    if (size.state === "unknown") return;
    size.pendingSlots.set(slot, (size.pendingSlots.get(slot) ?? 0) + 1);
    if (this.#queue.push({ size, keyIndex, slot, name: latin1(name) }) === 1) this.#env.requestIteration();
  }

  onFreeze(saved: ReadonlyMap<DatabaseSize, Uint8Array>): void {
    this.#saved = saved;
    this.#awaited = this.#queue.length;
    if (this.delaysFlush) this.#frozenMs = this.#env.monotonicMs();
  }

  get delaysFlush(): boolean {
    return this.#awaited > 0;
  }

  tick(): void {
    if (!this.delaysFlush || this.#env.monotonicMs() - this.#frozenMs < FLUSH_WAIT_MS_MAX) return;
    for (const row of this.#queue) this.#finish(row, undefined);
    this.#queue = [];
    this.#env.requestIteration();
  }

  runIteration(): void {
    const queue = this.#queue;
    if (this.#isReading || queue.length === 0) return;
    this.#isReading = true;
    const keys = queue.slice(0, ROWS_PER_READ).map(({ keyIndex, slot, name }) => {
      const key = new Uint8Array(KEY_HEADER_BYTES + name.length);
      fillStoredKey(key, 0, keyIndex, slot, name);
      return key;
    });
    const onValues = (values: readonly (Uint8Array | null | undefined)[]): void => {
      this.#isReading = false;
      this.#env.requestIteration();
      if (queue !== this.#queue) return;
      for (const [at, row] of queue.splice(0, values.length).entries()) {
        const value = values[at];
        const old =
          value === undefined || value === null ? undefined : this.#codec.readRow(keys[at] as Uint8Array, value);
        this.#finish(row, value === undefined ? 0 : old && logicalBytesOf(row.name.length, old.payload.length));
      }
    };
    this.#engine.getMany(keys, onValues, BYTES_PER_READ);
  }

  /** `bytes` is undefined if the old row could not be read. */
  #finish({ size, slot }: ReplacedRow, bytes: number | undefined): void {
    const left = (size.pendingSlots.get(slot) as number) - 1;
    if (left === 0) size.pendingSlots.delete(slot);
    else size.pendingSlots.set(slot, left);
    const saved = this.delaysFlush ? this.#saved.get(size) : undefined;
    if (this.delaysFlush) this.#awaited -= 1;
    if (bytes === undefined) {
      size.invalidate();
      if (saved !== undefined) invalidateRow(saved);
    } else if (bytes > 0) {
      size.add(slot, -bytes);
      if (saved !== undefined) subtractInRow(saved, slot, bytes);
    }
  }
}
