import type { SipHashSeeds } from "./siphash.ts";

export interface MemoryRowsOptions {
  /** Random seeds for the key hash, so that clients cannot provoke collisions. */
  readonly seeds: readonly [number, number];
  /** Further random seeds, for `KeyHash.fingerprint`. */
  readonly fingerprintSeeds: SipHashSeeds;
  /** When only a row's metadata was requested, a value larger than this is not cached. */
  readonly smallValueBytesMax: number;
  /** Beyond this size, the key index keeps no entries for rows that are not in memory. */
  readonly keyIndexBytesMax: number;
  /** See `StoreOptions`. */
  readonly keyIndexShrinkAboveBytes?: number | undefined;
  readonly keyFilterBytesMax?: number | undefined;
  /** How many bytes of free blocks are kept for reuse. It should be the size of one flush. Defaults to FLUSH_BYTES. */
  readonly spareBytesMax?: number;
  /** Tests use small blocks. */
  readonly blockWords?: number;
  readonly overwritesFreedBlocks?: boolean;
}
