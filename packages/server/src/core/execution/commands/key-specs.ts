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
  /** All arguments after the keyword are keys. The keyword may also be a key, so clients cannot rely on the search. */
  readonly isList?: boolean;
}

/** Keys whose names a command derives from stored data, as SORT does for a pattern. */
export interface DerivedKeys {
  /** The option that names the keys, in upper case. */
  readonly option: string;
  /** All of the keys start with these bytes. */
  readonly prefix: Uint8Array;
}
