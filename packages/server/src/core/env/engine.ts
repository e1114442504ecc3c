/**
 * The replaceable store of one node: sorted bytes. Small on purpose: a new engine is one file that passes
 * `store/testing/conformance.ts`.
 *
 * Every failure ends the node through `Env.fatal`; completions mean success and are never delivered inside the call.
 * Damage is the exception: what an engine finds unreadable is reported for the rows concerned, because other replicas
 * of the node live in the same engine and must go on.
 *
 * A read shows one state of the engine, as it was at some moment between the call and its completion. Byte arrays
 * handed out belong to the receiver and never change. Those put into a batch are copied before the call returns; keys
 * and bounds of a read must not change until it has answered.
 */
export interface Engine {
  /**
   * Values in the order of the keys; undefined where there is none, null where the engine cannot read the bytes. Then
   * `damage` says for people which file they lie in, and where. The values end with the one by which they have `bytesMax`, or
   * as much as the engine gives at once: there are fewer than keys then, one at least, and nothing is said of the other keys.
   */
  getMany(
    keys: readonly Uint8Array[],
    done: (values: (Uint8Array | null | undefined)[], damage?: string) => void,
    bytesMax?: number,
  ): void;
  range(options: RangeOptions, done: (result: RangeResult) => void): void;
  batch(): EngineBatch;
  /** What the engine held when this was called, whatever is written later. */
  snapshot(): EngineSnapshot;
  /** Called once, before the first batch. */
  watch(watcher: EngineWatcher): void;
  /**
   * Everything written before the call lies in tables when `done` is called, and the watcher has been told. Costs a table,
   * however small: for what the node's own log cannot write again, and for when that log grows too long.
   */
  settle(done: () => void): void;
  /** Bytes on disk, roughly. */
  sizeBytes(done: (bytes: number) => void): void;
  /** Waits for what is under way. Snapshots are closed with it. */
  close(done: () => void): void;
}

/**
 * What an engine says unasked. It keeps new rows in logs of its own, numbered in order, until it has moved them into
 * tables. Of a damaged log, all behind the damage is gone at the next start, without an error: like a torn end, it cannot
 * be told from what was never written. So who writes must be able to write again what no table holds yet.
 */
export interface EngineWatcher {
  /** Everything that went through the logs up to this one lies in tables. */
  onSettled(log: number): void;
  /**
   * A compaction met bytes that it cannot read. It is paused until `resume`, and then leaves them out; reads and writes go
   * on. Older versions of the lost rows may come to light again: nobody may read the ranges after `resume`.
   */
  onDamage(damages: readonly Damage[], resume: () => void): void;
}

/** Bytes of a table that cannot be read. Rows outside of the range are not concerned. */
export interface Damage {
  /** Inclusive. */
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
  /** File and place, for people. */
  readonly where: string;
}

export interface RangeOptions {
  /** First key, inclusive. */
  readonly from: Uint8Array;
  /** End, exclusive. */
  readonly to: Uint8Array;
  readonly rowsMax: number;
  /** Ends the range early, after the row that passes it. */
  readonly bytesMax: number;
  /** False: keys alone, every value is empty. */
  readonly values: boolean;
}

export interface RangeResult {
  readonly rows: readonly (readonly [key: Uint8Array, value: Uint8Array])[];
  /** False when the limits ended the range early: continue behind the last key. */
  readonly complete: boolean;
  /** The engine cannot read bytes of this range, in the file and at the place that this names: rows are missing. */
  readonly damage: string | undefined;
}

export interface EngineBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  delete(key: Uint8Array): void;
  readonly rows: number;
  /**
   * All of it or nothing, and durable (synced), when `done` is called. One batch is written at a time.
   * `log`: of the engine's own logs, the one that holds the batch until it has moved into tables; if it went there at once, the one
   * that is told to be settled next.
   */
  write(done: (log: number) => void): void;
}

export interface EngineSnapshot {
  range(options: RangeOptions, done: (result: RangeResult) => void): void;
  close(): void;
}
