/**
 * The positions of a command's keys, as in Redis: the command name is at 0, and a negative `last` counts from the end.
 * All three are 0 for a command without keys.
 */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

export const ONE_KEY = { first: 1, last: 1, step: 1 } as const;
export const TWO_KEYS = { first: 1, last: 2, step: 1 } as const;
export const ALL_KEYS = { first: 1, last: -1, step: 1 } as const;
/** One key, after the name of a subcommand. */
export const SUBCOMMAND_KEY = { first: 2, last: 2, step: 1 } as const;
export const NO_KEYS = { first: 0, last: 0, step: 0 } as const;

/**
 * How a command uses a key, as the flags of a Redis key specification: RO (read), RW (read and write), OW (overwrite)
 * or RM (remove), followed by the effects on the value. ACL rules for keys are checked against the effects.
 */
export type KeyUse =
  `${"RO" | "RW" | "OW" | "RM"}${"" | " access"}${"" | " update" | " insert" | " delete" | " update delete"}${"" | " variable_flags"}`;

/**
 * One of Redis' key specifications, which tell clients where a command's keys are. Positions count the command name as
 * 0. A specification without a position stands for keys that only the server can find.
 */
export interface KeySpec {
  readonly use: KeyUse;
  /** The position of the key or, with `countedStep`, of the `numkeys` argument. */
  readonly at?: number;
  /** The distance between the keys that follow `numkeys`. */
  readonly countedStep?: number;
  /** The key follows this keyword, which is searched for from position `from`. */
  readonly afterWord?: string;
  readonly from?: number;
  /**
   * All arguments after the keyword are keys. A key may equal the keyword, so a client's search may find the wrong one.
   */
  readonly isList?: boolean;
}

/** Keys whose names a command derives from stored data, as SORT does for a pattern. */
export interface DerivedKeys {
  /** The option that names the keys, in upper case. */
  readonly option: string;
  /** All of the keys start with these bytes. */
  readonly prefix: Uint8Array;
}

/**
 * The positions of a command's channel arguments, counted as in `KeyPositions`, and what the command does with them.
 */
export interface ChannelSpec {
  readonly first: number;
  readonly last: number;
  readonly step: number;
  /** `pattern` subscribes to patterns. `unsubscribe` needs no ACL permission. */
  readonly use: "publish" | "subscribe" | "pattern" | "unsubscribe";
  /** True for shard channels, which cluster clients route by hash slot like keys. */
  readonly sharded: boolean;
}
