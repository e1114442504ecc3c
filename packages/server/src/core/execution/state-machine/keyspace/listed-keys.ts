/** Bounds the memory of the key lists that KEYS, SCAN and RANDOMKEY need within a transaction or script. */

import { ONE_ENTRY_REQUEST_LIMITS } from "../../../base/index.ts";
import type { ScannedKey } from "../../../storage/store/index.ts";
import { err, type Reply } from "../../commands/index.ts";

/** Keys above this length are long. No key is long below format level 3, so the limit cannot change an old entry. */
const SHORT_KEY_BYTES_MAX: number = ONE_ENTRY_REQUEST_LIMITS.keyBytesMax;

/**
 * The total length of the long keys that a shard lists for a transaction or script. The limit on the number of keys
 * bounds the memory of the other keys. All replicas must have the same limit.
 */
export const LISTED_LONG_KEYS_BYTES_MAX: number = 32 * 1024 * 1024;

export const TOO_MANY_LONG_KEYS: Reply = err(
  `KEYS, SCAN and RANDOMKEY work in a transaction or script only if each shard has at most ${LISTED_LONG_KEYS_BYTES_MAX} bytes of keys that are longer than ${SHORT_KEY_BYTES_MAX} bytes; nothing was done. Find the keys with SCAN beforehand.`,
);

export const longKeyBytesOf = (keys: readonly ScannedKey[]): number =>
  keys.reduce((bytes, { key }) => (key.length > SHORT_KEY_BYTES_MAX ? bytes + key.length : bytes), 0);
