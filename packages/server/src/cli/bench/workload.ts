import { SeededRandom } from "../../core/base/index.ts";
import type { IntegerRange, Mix } from "../options/options.ts";
import { randomText } from "../random-text.ts";

export type OperationName = "put" | "get" | "delete";
export const OPERATIONS: readonly OperationName[] = ["put", "get", "delete"];

/**
 * How gets and deletes choose keys. `fresh` draws a new random key each time, so nearly all of them miss. `known` picks
 * a key that this worker has put and not deleted, so all of them hit.
 */
type KeyChoice = "fresh" | "known";

export interface Workload {
  readonly mix: Mix;
  readonly keyChoice: KeyChoice;
  /** The number of keys loaded before the measurement, summed over all workers. */
  readonly loadedKeys: number;
  readonly keyBytes: IntegerRange;
  readonly valueBytes: IntegerRange;
}

export type PresetName = "hits" | "original" | "original-thirds";

const HALF_PUTS: Mix = { put: 0.5, get: 0.25, delete: 0.25 };
const THIRDS: Mix = { put: 1 / 3, get: 1 / 3, delete: 1 / 3 };

export const PRESETS: Readonly<Record<PresetName, Pick<Workload, "mix" | "keyChoice" | "loadedKeys">>> = {
  hits: { mix: HALF_PUTS, keyChoice: "known", loadedKeys: 10_000 },
  original: { mix: HALF_PUTS, keyChoice: "fresh", loadedKeys: 0 },
  "original-thirds": { mix: THIRDS, keyChoice: "fresh", loadedKeys: 1_000 },
};

/**
 * The number of keys that a worker remembers. Beyond it, puts overwrite existing keys. This bounds both the worker's
 * memory and the growth of the store.
 */
const KNOWN_KEYS_MAX = 100_000;

/**
 * The prefixes that keep the benchmark's keys apart from user data. A key gets the longest prefix that leaves enough
 * random characters. The prefixes contain no capital letters or digits, which the random part consists of.
 */
const KEY_PREFIXES = ["sherd-bench:", "~"] as const;
const RANDOM_CHARACTERS_MIN = 12;

/** The offset between a worker's two independent random streams. It exceeds every worker number. */
const WORKERS_END = 2 ** 16;

/**
 * Generates one worker's operations. They depend only on the seed, the worker's number and, for `known`, the replies.
 */
export class OperationSource {
  readonly #workload: Workload;
  readonly #random: SeededRandom;
  /** Used only for the keys of puts. `putKeys` replays this stream, so the keys need not be stored for the cleanup. */
  readonly #keys: SeededRandom;
  readonly #newKeys: () => SeededRandom;
  #keysPut = 0;
  readonly #known: Uint8Array[] = [];
  /** The key of the operation that `next` chose. */
  key: Uint8Array = new Uint8Array(0);
  /** The value, if that operation is a put. */
  value: Uint8Array = new Uint8Array(0);

  constructor(workload: Workload, seed: number, worker: number) {
    this.#workload = workload;
    this.#random = new SeededRandom(seed, worker);
    this.#newKeys = () => new SeededRandom(seed, WORKERS_END + worker);
    this.#keys = this.#newKeys();
  }

  /** An upper bound on the number of keys that this worker has created. */
  get keysPut(): number {
    return this.#keysPut;
  }

  /** Generates the keys of all puts again. */
  *putKeys(): Generator<Uint8Array> {
    const random = this.#newKeys();
    for (let n = 0; n < this.#keysPut; n += 1) yield this.#freshKey(random);
  }

  /** Chooses the next operation; `key` and `value` hold it until the next call. */
  next(): OperationName {
    const { mix, keyChoice } = this.#workload;
    const roll = this.#random.unit();
    const wanted: OperationName = roll < mix.put ? "put" : roll < mix.put + mix.get ? "get" : "delete";
    if (wanted === "put") return this.nextPut();
    if (keyChoice === "fresh") {
      this.key = this.#freshKey(this.#random);
      return wanted;
    }
    // All of this worker's keys are deleted or not yet acknowledged. Put instead, because a miss would distort the
    // results.
    if (this.#known.length === 0) return this.nextPut();
    const position = this.#random.below(this.#known.length);
    this.key = this.#known[position] as Uint8Array;
    if (wanted === "delete") this.#forget(position);
    return wanted;
  }

  nextPut(): "put" {
    if (this.#known.length >= KNOWN_KEYS_MAX) {
      this.key = this.#known[this.#random.below(this.#known.length)] as Uint8Array;
    } else {
      this.key = this.#freshKey(this.#keys);
      this.#keysPut += 1;
    }
    this.value = randomText(this.#random, this.#random.between(this.#workload.valueBytes));
    return "put";
  }

  /** Records that a put was acknowledged, so later gets and deletes can use its key. */
  stored(key: Uint8Array): void {
    if (this.#workload.keyChoice === "known" && this.#known.length < KNOWN_KEYS_MAX) this.#known.push(key);
  }

  #freshKey(random: SeededRandom): Uint8Array {
    const length = random.between(this.#workload.keyBytes);
    const [long, short] = KEY_PREFIXES;
    const prefix = length - long.length >= RANDOM_CHARACTERS_MIN ? long : short;
    return Buffer.concat([Buffer.from(prefix, "latin1"), randomText(random, length - prefix.length)], length);
  }

  #forget(position: number): void {
    const last = this.#known.pop() as Uint8Array;
    if (position < this.#known.length) this.#known[position] = last;
  }
}
