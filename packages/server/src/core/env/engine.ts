/**
 * A node's storage engine: an ordered map from bytes to bytes. The interface is deliberately small, so that a new
 * engine is one file that passes `store/testing/conformance.ts`.
 *
 * Every failure ends the node through `Env.fatal`. A callback means success and is never called synchronously.
 * Corruption is the exception: it is reported for the affected rows only, because the node's other replicas share the
 * engine and must keep running.
 *
 * A read sees a consistent state of the engine from some moment between the call and its completion. Returned byte
 * arrays belong to the receiver and never change. Arrays put into a batch are copied before the call returns. The keys
 * and bounds of a read must not change until the read completes.
 */
export interface Engine {
  /** True while concurrent calls of `getMany` wait for a slow disk together, so that more of them raise throughput. */
  readonly overlapsReads?: boolean;
  /**
   * Reads values in the order of `keys`. A value is undefined if the key does not exist. It is null if its data is
   * corrupt, and `corruption` then describes the file and offset.
   *
   * The result ends with the value that reaches `bytesMax` or the engine's own limit. It can therefore have fewer
   * values than there are keys, but has at least one. It says nothing about the remaining keys.
   */
  getMany(
    keys: readonly Uint8Array[],
    done: (values: (Uint8Array | null | undefined)[], corruption?: string) => void,
    bytesMax?: number,
  ): void;
  /**
   * A blocking read of one value. While it waits, it calls `keepWaiting` at least every 10 ms. The result is "unread"
   * if that has returned false, or if the value cannot be read; `getMany` then reports why.
   */
  getNow(key: Uint8Array, keepWaiting: () => boolean): Uint8Array | "absent" | "unread";
  /**
   * The engine reads in steps of limited work, and serves other requests between them. A write may therefore be seen by
   * only the later steps. Read a snapshot if all rows must be from one moment.
   */
  range(options: RangeOptions, done: (result: RangeResult) => void): void;
  batch(): EngineBatch;
  /** Begins a bulk write of rows under a 4-byte key prefix. */
  ingest(prefix: Uint8Array): Ingestion;
  /**
   * Removes the SSTables that lie entirely in a range of garbage, after all earlier writes have reached SSTables. Some
   * rows remain, and deleted ones may reappear. If an open snapshot might need the tables, it does nothing, and `isDone`
   * is false.
   */
  dropTables(range: KeyBounds, done: (isDone: boolean) => void): void;
  /** Returns a view of the engine's current state that later writes do not affect. */
  snapshot(): EngineSnapshot;
  /** Must be called once, before the first batch. It reports earlier events to the watcher synchronously. */
  watch(watcher: EngineWatcher): void;
  /**
   * Makes the engine write its own memtable to an SSTable. When `done` is called, all earlier writes are in SSTables
   * and the watcher has been notified. Each call creates an SSTable, however small. Use it only for data that the
   * node's write-ahead log cannot replay, or when that log grows too long.
   */
  writeMemtable(done: () => void): void;
  /** Reports the approximate size on disk. */
  sizeBytes(done: (bytes: number) => void): void;
  /**
   * Estimates the uncompressed bytes in each key range without reading its rows. The result may include overwritten
   * and deleted rows. Rows just before a bound may be counted for the range after it.
   */
  rangeSizes(ranges: readonly KeyBounds[], done: (bytes: readonly number[]) => void): void;
  /**
   * Waits for operations in flight, then closes the engine and its snapshots. If the engine is already closed, `done`
   * may be called synchronously.
   */
  close(done: () => void): void;
}

/**
 * Receives the engine's events. The engine keeps new rows in its own numbered log files until it writes them to
 * SSTables.
 *
 * The engine cannot tell corruption in such a log from a torn write, so the next start silently loses everything after
 * it. The caller must therefore be able to replay every write that is not yet in an SSTable.
 */
export interface EngineWatcher {
  /** All writes in the engine's logs up to and including `engineLogNumber` are now in SSTables. */
  onFlushedToTables(engineLogNumber: number): void;
  /**
   * A compaction found corrupt data. It pauses until `resume` is called, and then skips that data; reads and writes
   * continue meanwhile. Skipping can expose older versions of the lost rows, so the ranges must not be read after
   * `resume`.
   */
  onCorruption(corruptions: readonly Corruption[], resume: () => void): void;
}

/** A key range of an SSTable that is corrupt. Rows outside the range are not affected. */
export interface Corruption {
  /** Inclusive. */
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
  /** The file and offset, for messages. */
  readonly where: string;
}

export interface KeyBounds {
  /** First key, inclusive. */
  readonly from: Uint8Array;
  /** End, exclusive. */
  readonly to: Uint8Array;
}

export interface RangeOptions extends KeyBounds {
  readonly rowsMax: number;
  /** The result ends after the row that exceeds this size. */
  readonly bytesMax: number;
  /** If false, only keys are read and every value is empty. */
  readonly values: boolean;
  /**
   * With `values`, on the rows of keys: verifies each row's checksum, and returns only the start of its value, which has
   * the kind and the expiry (`PackedRowCursor.headBytes`). A corrupt row has an empty value.
   */
  readonly heads?: boolean;
  /**
   * Ends the read after this many steps, even if it has found only tombstones. The caller must then handle
   * `yieldedAfter`. Without this option, tombstones affect only how long a read takes.
   */
  readonly stepsMax?: number;
}

export interface RangeResult {
  readonly rows: readonly (readonly [key: Uint8Array, value: Uint8Array])[];
  /** False if a limit ended the result early. The caller continues after the last key. */
  readonly complete: boolean;
  /** Set if `stepsMax` ended the result, which may have no rows. The caller continues after this key instead. */
  readonly yieldedAfter?: Uint8Array;
  /** If set, the range contains corrupt data and rows are missing. The text describes the file and offset. */
  readonly corruption: string | undefined;
}

export interface EngineBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  delete(key: Uint8Array): void;
  readonly rows: number;
  /**
   * Writes the batch atomically. It is durable (synced) when `done` is called. Only one batch may be in flight.
   *
   * `engineLogNumber` names the engine's log file that holds the batch until it is in an SSTable. If the batch went
   * directly to an SSTable, it is the number that `onFlushedToTables` reports next.
   */
  write(done: (engineLogNumber: number) => void): void;
}

/** Rows in key order, as in a chunk of a snapshot: u16 key length, u32 value length, key without its prefix, value. */
export interface PackedRows {
  readonly bytes: Uint8Array;
  readonly count: number;
}

/** Collects rows in the engine's memory. It must end with `write` or `discard`. */
export interface Ingestion {
  add(rows: PackedRows): void;
  /**
   * Like `EngineBatch.write`, and it counts as the one batch in flight. With `asTable`, the engine tries to make the rows
   * an SSTable that needs no compaction. They may then outlast earlier writes that are lost with the engine's log, and
   * earlier snapshots may see them.
   */
  write(asTable: boolean, done: () => void): void;
  discard(): void;
}

export type PackedStepOptions = Omit<RangeOptions, "values" | "heads" | "stepsMax">;

export interface PackedStep extends PackedRows, Pick<RangeResult, "corruption"> {
  /** The whole key after which the range continues, or undefined at its end. */
  readonly continuesAfter: Uint8Array | undefined;
  /** The step has ended at the engine's limit of work, perhaps without rows. */
  readonly hasYielded: boolean;
}

export interface EngineSnapshot {
  /** Reads one step of a range within one key prefix, without an object for each row. Both limits must be positive. */
  readPacked(options: PackedStepOptions, done: (step: PackedStep) => void): void;
  range(options: RangeOptions, done: (result: RangeResult) => void): void;
  close(): void;
}
