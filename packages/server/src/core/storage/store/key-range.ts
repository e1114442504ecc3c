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
  /** The number of keys to aim for. The result has at most twice as many. */
  readonly keysMax: number;
  /** Set this to false if the expiries are not needed. The store then reads keys without their values. */
  readonly withExpiries: boolean;
  /** Adds `ScannedKey.row`. It needs `withExpiries`. */
  readonly withRows?: boolean;
  /** Reads past any number of tombstones. By default, many of them end the step early. */
  readonly passesTombstones?: boolean;
  /** Scans only the keys that start with this. The range must be one slot. */
  readonly keyPrefix?: string;
  /** The result leaves out the other keys, whose rows are not decoded. They still count toward the limits. */
  readonly accepts?: (key: string) => boolean;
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
