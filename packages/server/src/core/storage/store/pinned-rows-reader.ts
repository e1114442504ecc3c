import {
  compareBytes,
  concatBytes,
  coverageProbe,
  latin1,
  type PrefixId,
  type Slot,
  type SlotRange,
} from "../../base/index.ts";
import type { EngineSnapshot, Env, RangeOptions, RangeResult } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import {
  KEY_HEADER_BYTES,
  keySlot,
  PAGE_SLOT_OFFSET,
  PREFIX_BYTES,
  prefixStart,
  RowClass,
  type RowCodec,
  rowKey,
} from "./engine-format.ts";
import { KEY_SCAN_ENGINE_STEPS_MAX } from "./limits.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { KeyedRow, KeyedRows, PageName, PinnedRows, RawRows } from "./pinned-rows.ts";
import { successor } from "./range-reader.ts";
import type { Row } from "./row.ts";

/** One read ends after this many rows or bytes. The main thread verifies them in about 2 ms. */
const READ_ROWS_MAX = 1_000;
const READ_BYTES_MAX: number = 512 * 1024;
/** A search for pages reads sequentially while at least one in this many rows is wanted. Otherwise it seeks. */
const SKIP_SCAN_FACTOR = 4;
/** The maximum number of engine reads in one search for pages, so that scattered pages do not make it take long. */
const PAGE_READS_MAX = 256;

type EngineRows = RangeResult["rows"];

/** Reads pinned rows from an engine snapshot. */
export class PinnedRowsReader implements PinnedRows {
  readonly #env: Env;
  readonly #codec: RowCodec;
  readonly #keyspace: MemoryKeyspace;
  readonly #snapshot: EngineSnapshot;
  readonly #prefixes: ReadonlyMap<number, PrefixId>;
  readonly #corruptionCount: number;
  #isClosed = false;

  /**
   * Pass the keyspace's `corruptionCount` from before the flush, so that rows discarded during the flush are noticed.
   */
  constructor(env: Env, codec: RowCodec, keyspace: MemoryKeyspace, snapshot: EngineSnapshot, corruptionCount: number) {
    this.#env = env;
    this.#codec = codec;
    this.#keyspace = keyspace;
    this.#snapshot = snapshot;
    this.#corruptionCount = corruptionCount;
    this.#prefixes = new Map(keyspace.databases.inEngine.map(({ number, durablePrefix }) => [number, durablePrefix]));
  }

  get #isLost(): boolean {
    const { state, corruptionCount } = this.#keyspace.lifecycle;
    return this.#isClosed || state !== "live" || corruptionCount !== this.#corruptionCount;
  }

  keys(
    database: number,
    slots: SlotRange,
    after: Uint8Array | undefined,
    done: (found: KeyedRows | undefined) => void,
    mayYield = false,
  ): void {
    const prefix = this.#prefixes.get(database);
    if (prefix === undefined) return done(this.#isLost ? undefined : { rows: [], complete: true });
    const start = rowKey(prefix, slots.from as Slot, RowClass.primary, after === undefined ? "" : latin1(after));
    const from = after === undefined ? start : successor(start);
    const to = rowKey(prefix, (slots.to + 1) as Slot, 0 as RowClass, "");
    this.#read(
      { from, to, rowsMax: READ_ROWS_MAX, ...(mayYield && { stepsMax: KEY_SCAN_ENGINE_STEPS_MAX }) },
      (result) => {
        const rows = result && this.#decode(result.rows);
        const last = result?.yieldedAfter;
        const yieldedAfter = last && { slot: keySlot(last), key: last.subarray(KEY_HEADER_BYTES) };
        done(rows && { rows, complete: result?.complete === true, yieldedAfter });
      },
    );
  }

  /** An engine snapshot has only range reads, so this is a skip scan. */
  pages(
    database: number,
    names: readonly PageName[],
    done: (pages: readonly (Uint8Array | null)[] | undefined) => void,
  ): void {
    const prefix = this.#prefixes.get(database);
    if (prefix === undefined || names.length === 0) return done(this.#isLost ? undefined : names.map(() => null));
    const keys = names.map(({ slot, name }) =>
      rowKey(prefix, (slot + PAGE_SLOT_OFFSET) as Slot, RowClass.page, latin1(name)),
    );
    const to = successor(keys.at(-1) as Uint8Array);
    const pages: (Uint8Array | null)[] = [];
    let [bytes, reads] = [0, 0];
    const step = (rowsMax: number): void =>
      this.#read({ from: keys[pages.length] as Uint8Array, to, rowsMax }, (result) => {
        if (result === undefined) return done(undefined);
        const before = pages.length;
        if (!this.#match(keys, result, pages)) return done(undefined);
        for (const [, value] of result.rows) bytes += value.length;
        reads += 1;
        if (pages.length === keys.length || bytes >= READ_BYTES_MAX || reads >= PAGE_READS_MAX) return done(pages);
        coverageProbe("store: pinned pages need another engine read");
        step(Math.min(READ_ROWS_MAX, SKIP_SCAN_FACTOR * (pages.length - before)));
      });
    step(Math.min(names.length, SKIP_SCAN_FACTOR ** 2));
  }

  raw(
    database: number,
    from: Uint8Array,
    to: Uint8Array | undefined,
    done: (found: RawRows | undefined) => void,
  ): void {
    if (this.#isLost) return done(undefined);
    const prefix = this.#prefixes.get(database);
    if (prefix === undefined) return done({ rows: [], complete: true, corruption: undefined });
    const keyOf = (rest: Uint8Array): Uint8Array => concatBytes([prefixStart(prefix), rest]);
    const bounds = { from: keyOf(from), to: to === undefined ? prefixStart(prefix + 1) : keyOf(to) };
    this.#snapshot.range({ ...bounds, rowsMax: READ_ROWS_MAX, bytesMax: READ_BYTES_MAX, values: true }, (result) => {
      if (this.#isLost) return done(undefined);
      done({
        ...result,
        rows: result.rows.map(([key, value]) => ({
          key: key.subarray(PREFIX_BYTES),
          value,
          isValid: this.#codec.isValid(key, value),
        })),
      });
    });
  }

  close(): void {
    if (!this.#isClosed) this.#snapshot.close();
    this.#isClosed = true;
  }

  /**
   * Appends each wanted page that the range read covers, or null if it is missing. Returns false after reporting
   * corruption.
   */
  #match(keys: readonly Uint8Array[], { rows, complete }: RangeResult, pages: (Uint8Array | null)[]): boolean {
    for (const [key, value] of rows) {
      while (pages.length < keys.length) {
        const order = compareBytes(keys[pages.length] as Uint8Array, key);
        if (order > 0) break;
        const page = order < 0 ? null : this.#rowOf(key, value)?.payload;
        if (page === undefined) return false;
        pages.push(page);
      }
    }
    while (complete && pages.length < keys.length) pages.push(null);
    return true;
  }

  #decode(found: EngineRows): KeyedRow[] | undefined {
    const rows: KeyedRow[] = [];
    for (const [key, value] of found) {
      const row = this.#rowOf(key, value);
      if (row === undefined) return undefined;
      rows.push({ slot: keySlot(key), key: key.subarray(KEY_HEADER_BYTES), row });
    }
    return rows;
  }

  #rowOf(key: Uint8Array, value: Uint8Array): Row | undefined {
    const row = this.#codec.readRow(key, value);
    if (row === undefined) this.#reportCorruption(`The row ${JSON.stringify([...key])}`);
    return row;
  }

  #read(range: Omit<RangeOptions, "bytesMax" | "values">, done: (result: RangeResult | undefined) => void): void {
    if (this.#isLost) return done(undefined);
    this.#snapshot.range({ ...range, bytesMax: READ_BYTES_MAX, values: true }, (result) => {
      if (!this.#isLost && result.corruption !== undefined) this.#reportCorruption("A key range", result.corruption);
      done(this.#isLost ? undefined : result);
    });
  }

  #reportCorruption(what: string, where?: string): void {
    const { group, prefix, lifecycle } = this.#keyspace;
    const error = corruptionError(
      `${what} cannot be read for an export of group ${group} (key prefix ${prefix})`,
      where,
    );
    lifecycle.reportCorruption(this.#env, error);
  }
}
