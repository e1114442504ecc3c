import { coverageProbe, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env, RangeResult } from "../../env/index.ts";
import { KEY_HEADER_BYTES, keySlot, RowClass, readExpiry, rowKey, slotlessStart } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { successor } from "./range-reader.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";

/** The number of keys in one engine read. Adding them to the key index takes about a millisecond. */
const SCAN_KEYS_PER_READ = 1_000;
const SCAN_BYTES_PER_READ = 1024 * 1024;

interface Scan {
  readonly keyIndex: KeyIndex;
  readonly snapshot: EngineSnapshot;
}

/** The number of ticks between checks for incomplete key indexes. */
const RESCAN_CHECK_TICKS = 20;

/**
 * Loads the key indexes from the engine in the background, one database at a time. Once an index is complete, a lookup
 * of a missing key no longer reads the engine.
 *
 * The loader scans the key expiry index first and then all keys, because each entry of the key index must say whether
 * its key has a TTL. It scans an engine snapshot while writes continue. A key that was written meanwhile already has a
 * newer entry, which the loader leaves alone. A key that was deleted meanwhile keeps a tombstone
 * (`KeyIndex.isLoading`).
 */
export class KeyIndexLoader {
  readonly #engine: Engine;
  readonly #env: Env;
  readonly #rows: MemoryRows;
  readonly #waiting: { readonly keyspace: MemoryKeyspace; readonly database: MemoryDatabase }[] = [];
  #scan: Scan | undefined;
  #nextRead: (() => void) | undefined;
  #stopped = false;
  #ticks = 0;
  readonly #beginsMs: number;

  constructor(env: Env, engine: Engine, rows: MemoryRows, afterMs: number) {
    this.#env = env;
    this.#beginsMs = env.monotonicMs() + afterMs;
    this.#engine = engine;
    this.#rows = rows;
  }

  add(keyspace: MemoryKeyspace, database: MemoryDatabase): void {
    this.#waiting.push({ keyspace, database });
  }

  /**
   * Resumes queued scans. Also queues the indexes that omitted keys at the size limit, once half of the limit is free.
   */
  tick(keyspaces: readonly MemoryKeyspace[]): void {
    if (this.#scan !== undefined) return;
    this.#ticks += 1;
    if (this.#waiting.length === 0 && this.#ticks % RESCAN_CHECK_TICKS === 0 && this.#rows.keyIndexHalfEmpty) {
      for (const keyspace of keyspaces) {
        if (keyspace.lifecycle.state !== "live") continue;
        for (const database of keyspace.databases.all)
          if (database.keyIndex.hasOmittedKeys) this.add(keyspace, database);
      }
    }
    if (this.#waiting.length > 0) this.#env.requestIteration();
  }

  stop(): void {
    this.#stopped = true;
    this.#scan?.snapshot.close();
    this.#scan = undefined;
    this.#nextRead = undefined;
  }

  /** Starts at most one engine read per event-loop iteration. */
  runIteration(): void {
    if (this.#stopped) return;
    if (this.#scan === undefined) this.#startNextScan();
    const next = this.#nextRead;
    this.#nextRead = undefined;
    next?.();
  }

  #startNextScan(): void {
    const next = this.#waiting[0];
    if (next === undefined || this.#env.monotonicMs() < this.#beginsMs) return;
    this.#waiting.shift();
    const { keyIndex } = next.database;
    // Skip a keyspace that no longer serves, and a database that was cleared meanwhile.
    if (next.keyspace.lifecycle.state !== "live" || keyIndex.completeBelowSlot === SLOT_COUNT)
      return this.#env.requestIteration();
    keyIndex.isLoading = true;
    keyIndex.hasOmittedKeys = false;
    this.#scan = { keyIndex, snapshot: this.#engine.snapshot() };
    const from = slotlessStart(keyIndex.prefix, RowClass.expiry);
    this.#nextRead = () => this.#readExpiries(from);
  }

  #readExpiries(from: Uint8Array): void {
    const scan = this.#scan as Scan;
    const { keyIndex } = scan;
    const to = slotlessStart(keyIndex.prefix, RowClass.expiry + 1);
    this.#read(scan, from, to, ({ rows, complete }) => {
      for (const [key] of rows) {
        const expiry = readExpiry(key);
        if (expiry === undefined) continue;
        this.#rows.currentKey.setText(expiry.key);
        this.#rows.addCold(keyIndex, expiry.slot, true);
      }
      const last = rows.at(-1);
      const primary = rowKey(keyIndex.prefix, 0 as Slot, RowClass.primary, "");
      this.#nextRead = () =>
        complete || last === undefined ? this.#readKeys(primary) : this.#readExpiries(successor(last[0]));
    });
  }

  #readKeys(from: Uint8Array): void {
    const scan = this.#scan as Scan;
    const { keyIndex } = scan;
    const to = rowKey(keyIndex.prefix, (SLOT_COUNT - 1) as Slot, (RowClass.primary + 1) as RowClass, "");
    this.#read(scan, from, to, ({ rows, complete }) => {
      let slot = 0;
      for (const [key] of rows) {
        slot = keySlot(key);
        this.#rows.currentKey.set(key.subarray(KEY_HEADER_BYTES));
        this.#rows.addCold(keyIndex, slot, false);
      }
      // The key index has reached its size limit.
      if (!keyIndex.isLoading) return this.#finish(scan, 0);
      const last = rows.at(-1);
      if (complete || last === undefined) return this.#finish(scan, SLOT_COUNT);
      keyIndex.completeBelowSlot = slot;
      this.#nextRead = () => this.#readKeys(successor(last[0]));
    });
  }

  #read(scan: Scan, from: Uint8Array, to: Uint8Array, take: (result: RangeResult) => void): void {
    const limits = { rowsMax: SCAN_KEYS_PER_READ, bytesMax: SCAN_BYTES_PER_READ, values: false };
    scan.snapshot.range({ from, to, ...limits }, (result) => {
      if (this.#scan !== scan) return;
      // Corruption only stops the scan. The first fetch of an affected row reports it.
      if (!scan.keyIndex.isLoading || result.corruption !== undefined) this.#finish(scan, 0);
      else take(result);
      this.#env.requestIteration();
    });
  }

  #finish({ keyIndex, snapshot }: Scan, knownBelow: number): void {
    coverageProbe("store: key index scan finished");
    if (knownBelow > 0) keyIndex.completeBelowSlot = knownBelow;
    keyIndex.isLoading = false;
    snapshot.close();
    this.#scan = undefined;
  }
}
