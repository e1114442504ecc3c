import type { Slot } from "../../base/index.ts";

/** The position of a key scan: after `key`, or at the start of `slot` if `key` is undefined. */
export interface KeyCursor {
  readonly slot: Slot;
  readonly key: string | undefined;
}

/** The arguments of one step of a key scan. */
export interface KeyRange {
  readonly after: KeyCursor;
  /** The last slot of the range, inclusive. */
  readonly toSlot: Slot;
  /** The number of keys to aim for. The result has at most twice as many, except with `keyCounts`. */
  readonly keysMax: number;
  /** Set this to false if neither the expiries nor the kinds are needed. The engine then ignores the values. */
  readonly withExpiries: boolean;
  /** Adds `ScannedKey.row`. It needs `withExpiries`. */
  readonly withRows?: boolean;
  /** Reads past any number of tombstones. By default, many of them end the step early. */
  readonly passesTombstones?: boolean;
  /** Scans only the keys that start with this. The range must be one slot. */
  readonly keyPrefix?: string;
  /** The result leaves out the other keys, whose rows are not decoded. They still count toward the limits. */
  readonly accepts?: (key: string) => boolean;
  /**
   * The database's number of keys in each slot, which its owner keeps up to date in this array. A step then consists of
   * whole slots, unless one is large, and may be answered at once, before the call returns. It cannot be combined with
   * `withRows`, `keyPrefix`, `accepts` or `ofPages`.
   */
  readonly keyCounts?: Uint32Array | undefined;
  /** The result may leave out keys that do not start with this, where that saves work. */
  readonly wantedPrefix?: string | undefined;
  /** Scans the names of pages instead of keys. */
  readonly ofPages?: boolean;
  /**
   * Ends the step once the values of its keys have this size. This bounds the engine's work, because the engine has to
   * read past the values even if only the keys are wanted.
   */
  readonly valueBytesMax?: number;
  /**
   * The work meter, to which the search of the memtable adds its work. With long keys, that search can take a second.
   */
  readonly meter?: { add(bytes: number): void };
}
