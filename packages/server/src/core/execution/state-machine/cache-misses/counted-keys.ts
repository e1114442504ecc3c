import { databaseOf, latin1Bytes, type Slot, withDatabaseNumber } from "../../../base/index.ts";
import type { RowToFetch } from "../../../storage/store/index.ts";
import { slotOfKey } from "../../commands/index.ts";

/** The first fetch of a series is one engine read. Each further one is twice as long, up to the maximum. */
const KEYS_AHEAD_MIN = 128;
const KEYS_AHEAD_MAX = 1_024;
/** The guesses are forgotten when there are this many. A counter that is in use is found again after two misses. */
const GUESSES_MAX = 64;
const KEY_BYTES_MAX = 256;
/** The number has no leading zero, and stays a safe integer. */
const COUNTED_KEY = /^(.*\D)([1-9]\d{0,14})$/s;

/**
 * Predicts the keys that a producer names after a counter, as `bull:mail:18` follows `bull:mail:17`. Until the key index
 * is loaded, only the engine knows that such a key is new, and each new job would wait for it.
 */
export class CountedKeys {
  /** The keys whose cache miss would continue a series, each with the number of keys to fetch then. */
  readonly #guesses: Map<string, number> = new Map();

  /** Returns the rows to fetch ahead, if this key continues a series. */
  onMiss(slot: Slot, key: string): RowToFetch[] | undefined {
    const [, prefix, digits] = (key.length <= KEY_BYTES_MAX ? COUNTED_KEY.exec(key) : null) ?? [];
    if (digits === undefined) return undefined;
    const keyAfter = (steps: number): string => `${prefix}${Number(digits) + steps}`;
    const count = this.#guesses.get(key) ?? 0;
    this.#guesses.delete(key);
    if (this.#guesses.size >= GUESSES_MAX) this.#guesses.clear();
    this.#guesses.set(keyAfter(count + 1), Math.min(KEYS_AHEAD_MAX, 2 * count || KEYS_AHEAD_MIN));
    if (count === 0) return undefined;
    return Array.from({ length: count }, (_, at) => {
      const next = keyAfter(at + 1);
      return {
        slot: withDatabaseNumber(databaseOf(slot), slotOfKey(latin1Bytes(next))),
        key: next,
        metadataOnly: true,
      };
    });
  }
}
