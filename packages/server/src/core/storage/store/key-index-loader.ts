import { coverageProbe, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { Engine, EngineSnapshot, Env, KeyBounds, RangeResult } from "../../env/index.ts";
import type { Databases } from "./databases.ts";
import { KEY_HEADER_BYTES, keySlot, RowClass, type RowCodec, rowKey } from "./engine-format.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { KEY_INDEX_LOOKUPS_MIN, KEY_INDEX_RANGE_SLOTS, KEY_INDEX_START_BYTES_MAX } from "./limits.ts";
import { RangeReader } from "./range-reader.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import type { StoreOptions } from "./types.ts";

/** One lookup in the engine is taken to cost as much as a scan of this many uncompressed bytes. */
const SCAN_BYTES_PER_LOOKUP = 8 * 1024;
/** The main thread adds the keys of one engine read in one event. */
const READ_LIMITS = { rowsMax: 4_000, bytesMax: 1_048_576 } as const;

/** The parts of a keyspace that the loader needs. */
interface KeyspaceParts {
  readonly databases: Databases;
  readonly lifecycle: Lifecycle;
}

/** The engine lookups in one range of slots that a complete index would have avoided. */
interface Demand {
  lookups: number;
  /** The range is queued when `lookups` reaches this number. */
  queueAt: number;
}

/** A request to load the slots `[from, end)`: either one range with its `demand`, or a whole database. */
interface Load {
  readonly keyIndex: KeyIndex;
  readonly from: number;
  readonly end: number;
  readonly demand?: Demand;
}

interface Scan extends Load {
  readonly snapshot: EngineSnapshot;
  readonly reader: RangeReader;
  /** False if the index was full when the scan began. The keys then go to its filters, which need no values. */
  readonly values: boolean;
}

/**
 * Loads the key indexes from the engine in the background. The engine stores keys next to their values, so a scan reads
 * both, and must be worth that cost:
 * - After a start, whole databases are loaded as long as they fit into KEY_INDEX_START_BYTES_MAX together.
 * - Any other range of slots is loaded once its avoidable lookups have cost about as much as its scan will.
 *
 * The loader scans an engine snapshot while writes continue. A key that was written meanwhile already has a newer
 * entry, which the loader leaves alone. A key that was deleted meanwhile keeps a tombstone (`KeyIndex.isLoading`).
 */
export class KeyIndexLoader {
  readonly #engine: Engine;
  readonly #env: Env;
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  readonly #keyspaces: () => readonly KeyspaceParts[];
  readonly #beginsMs: number;
  readonly #lookupsMin: number;
  readonly #rangeSlots: number;
  readonly #demands: WeakMap<KeyIndex, Map<number, Demand>> = new WeakMap();
  /** Holds each database and each of its ranges at most once. */
  readonly #waiting: Load[] = [];
  #startBytesLeft: number;
  #scan: Scan | undefined;
  #isReading = false;
  #stopped = false;

  constructor(
    env: Env,
    engine: Engine,
    codec: RowCodec,
    rows: MemoryRows,
    keyspaces: () => readonly KeyspaceParts[],
    options: StoreOptions,
  ) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#rows = rows;
    this.#keyspaces = keyspaces;
    this.#beginsMs = env.monotonicMs() + (options.keyIndexLoadAfterMs ?? 0);
    this.#lookupsMin = options.keyIndexLookupsMin ?? KEY_INDEX_LOOKUPS_MIN;
    this.#rangeSlots = options.keyIndexRangeSlots ?? KEY_INDEX_RANGE_SLOTS;
    this.#startBytesLeft = options.keyIndexStartBytesMax ?? KEY_INDEX_START_BYTES_MAX;
  }

  /** Queues a database, which is loaded if it is small. */
  add(keyIndex: KeyIndex): void {
    if (!keyIndex.hasAllKeys(0, SLOT_COUNT)) this.#waiting.push({ keyIndex, from: 0, end: SLOT_COUNT });
  }

  /** Counts an engine lookup whose result a complete index would have known. */
  countLookup(keyIndex: KeyIndex, slot: Slot): void {
    if (keyIndex.isPageIndex || keyIndex.isComplete(slot) || this.#rows.keyIndexes.isExhausted) return;
    let demands = this.#demands.get(keyIndex);
    if (demands === undefined) {
      demands = new Map();
      this.#demands.set(keyIndex, demands);
    }
    const from = slot - (slot % this.#rangeSlots);
    let demand = demands.get(from);
    if (demand === undefined) {
      demand = { lookups: 0, queueAt: this.#lookupsMin };
      demands.set(from, demand);
    }
    demand.lookups += 1;
    if (demand.lookups === demand.queueAt) this.#waiting.push({ keyIndex, from, end: from + this.#rangeSlots, demand });
  }

  tick(): void {
    if (this.#scan === undefined && this.#waiting.length > 0) this.#env.requestIteration();
  }

  stop(): void {
    this.#stopped = true;
    if (this.#scan !== undefined) this.#close(this.#scan);
  }

  /** Starts an engine request, unless one is in flight. */
  runIteration(): void {
    if (this.#stopped || this.#isReading) return;
    const scan = this.#scan;
    if (scan !== undefined) this.#read(scan);
    else if (this.#waiting.length > 0 && this.#env.monotonicMs() >= this.#beginsMs)
      this.#begin(this.#waiting.shift() as Load);
  }

  #read(scan: Scan): void {
    scan.reader.next(this.#await((result) => this.#addKeys(scan, result)));
  }

  /** Returns the callback for an engine request, and pauses the loader until it is called. */
  #await<Result>(take: (result: Result) => void): (result: Result) => void {
    this.#isReading = true;
    return (result) => {
      this.#isReading = false;
      if (this.#stopped) return;
      take(result);
      this.#env.requestIteration();
    };
  }

  #begin(load: Load): void {
    const { keyIndex, from, end } = load;
    if (!this.#isLive(keyIndex) || keyIndex.hasAllKeys(from, end) || this.#rows.keyIndexes.isExhausted) {
      this.#forgetDemand(load);
      return this.#env.requestIteration();
    }
    keyIndex.beginLoading(from, end);
    const bounds = boundsOf(load);
    const snapshot = this.#engine.snapshot();
    const values = !this.#rows.keyIndexes.isFull;
    const scan = {
      ...load,
      snapshot,
      values,
      reader: new RangeReader(snapshot, { ...bounds, ...READ_LIMITS, values }),
    };
    this.#scan = scan;
    const onSize = ([bytes]: readonly number[]): void => {
      if (!this.#admit(load, bytes as number)) this.#close(scan);
    };
    this.#engine.rangeSizes([bounds], this.#await(onSize));
  }

  /** Returns false if the keyspace no longer serves, or the database was cleared. */
  #isLive(keyIndex: KeyIndex): boolean {
    return this.#keyspaces().some(
      ({ lifecycle, databases }) =>
        lifecycle.state === "live" && databases.all.some((database) => database.keyIndex === keyIndex),
    );
  }

  /** Decides whether a scan of this many bytes goes ahead. */
  #admit({ demand }: Load, bytes: number): boolean {
    if (demand !== undefined) {
      const lookupsNeeded = Math.ceil(bytes / SCAN_BYTES_PER_LOOKUP);
      if (demand.lookups >= lookupsNeeded) return true;
      // The margin keeps a growing range from being measured after every few lookups.
      demand.queueAt = lookupsNeeded + this.#lookupsMin;
      return false;
    }
    if (bytes > this.#startBytesLeft) return false;
    this.#startBytesLeft -= bytes;
    return true;
  }

  #addKeys(scan: Scan, { rows, complete, corruption }: RangeResult): void {
    const { keyIndex, end } = scan;
    // Corruption only stops the scan. The first fetch of an affected row reports it.
    if (!keyIndex.isLoading(end - 1) || corruption !== undefined) return this.#finish(scan);
    const { currentKey, keyIndexes } = this.#rows;
    if (keyIndexes.isExhausted) return this.#finish(scan);
    // Clients pay for lookups until this scan ends, so the engine reads on while these keys are added.
    if (!complete && scan.demand !== undefined) this.#read(scan);
    let slot = scan.from;
    for (const [key, value] of rows) {
      slot = keySlot(key);
      currentKey.set(key, KEY_HEADER_BYTES);
      if (scan.values) this.#rows.addCold(keyIndex, slot, this.#codec.readRow(key, value));
      else this.#rows.addOmitted(keyIndex, slot);
    }
    keyIndex.markLoadedBelow(complete ? end : slot);
    if (complete) this.#finish(scan);
  }

  #finish(scan: Scan): void {
    coverageProbe(scan.demand === undefined ? "store: key index scan finished" : "store: key index scan on demand");
    this.#forgetDemand(scan);
    this.#close(scan);
  }

  /** If the range stays incomplete or becomes so again, new lookups must pay for its next scan. */
  #forgetDemand({ keyIndex, from, demand }: Load): void {
    if (demand !== undefined) this.#demands.get(keyIndex)?.delete(from);
  }

  #close({ keyIndex, snapshot }: Scan): void {
    keyIndex.endLoading();
    snapshot.close();
    this.#scan = undefined;
  }
}

const boundsOf = ({ keyIndex: { prefix }, from, end }: Load): KeyBounds => ({
  from: rowKey(prefix, from as Slot, RowClass.primary, ""),
  to: rowKey(prefix, (end - 1) as Slot, (RowClass.primary + 1) as RowClass, ""),
});
