import type { Slot } from "../../../base/index.ts";
import type { Block } from "./block-pool.ts";
import type { KeyIndex } from "./key-index.ts";

/**
 * An outdated row of the *key expiry index*, which the next flush must delete. That index is a set of rows in the
 * engine that list keys by expiry time, for active expiry. It is unrelated to the in-memory `KeyIndex`.
 */
export interface StaleExpiry {
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  /** The key's bytes as a latin1 string. */
  readonly key: string;
  readonly expiresAtMs: number;
}

/** The rows that a flush writes, as captured by `freeze`. */
export interface FrozenRows {
  readonly blocks: readonly Block[];
  readonly staleExpiries: readonly StaleExpiry[];
}
