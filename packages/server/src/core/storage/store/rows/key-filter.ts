/** A key sets one bit in each word of one bucket, so a stage costs a lookup one miss of the CPU cache. */
const BUCKET_WORDS = 8;
/** With 16 bits per key, a full stage has between one and two false positives in 1,000 lookups. */
const KEYS_PER_BUCKET = 16;
const FIRST_BUCKETS = 8;
/** A filter is allocated in pieces of at most 64 KiB, which fit into the memory that the row cache has freed. */
const PIECE_LOG2 = 11;
const PIECE_BUCKETS = 1 << PIECE_LOG2;
const MULTIPLIER = 0x2c92_77b5;

/** The memory of all key filters of a node. */
export interface FilterMemory {
  bytes: number;
  readonly bytesMax: number;
}

interface Stage {
  readonly buckets: number;
  readonly pieces: readonly Int32Array[];
}

/**
 * A scalable Bloom filter of keys that a `KeyIndex` has omitted. It takes a key's partition and hash code, which an
 * entry of the index has too, so it needs no further hash of the key.
 *
 * The filter grows by adding a stage, and moves nothing. Without memory for that it overfills its last stage, which
 * only causes more false positives.
 */
export class KeyFilter {
  /** The number of added keys, and an estimate of how many of them have been deleted since. */
  keys = 0;
  deletedKeys = 0;
  readonly #memory: FilterMemory;
  readonly #stages: Stage[] = [];
  #buckets = 0;

  constructor(memory: FilterMemory) {
    this.#memory = memory;
    this.#addStage(FIRST_BUCKETS);
  }

  mayContain(partition: number, hashCode: number): boolean {
    const position = positionOf(partition, hashCode);
    const stages = this.#stages;
    for (let number = stages.length - 1; number >= 0; number -= 1) {
      const { buckets, pieces } = stages[number] as Stage;
      const bucket = position % buckets;
      const words = pieces[bucket >>> PIECE_LOG2] as Int32Array;
      let at = (bucket & (PIECE_BUCKETS - 1)) * BUCKET_WORDS;
      const end = at + BUCKET_WORDS;
      for (let bits = hashCode; at < end; at += 1) {
        bits = Math.imul(bits, MULTIPLIER);
        if (((words[at] as number) & (1 << (bits >>> 27))) === 0) break;
      }
      if (at === end) return true;
    }
    return false;
  }

  add(partition: number, hashCode: number): void {
    // A key is omitted again each time that its row leaves the cache.
    if (this.mayContain(partition, hashCode)) return;
    if (this.keys >= this.#buckets * KEYS_PER_BUCKET && this.#memory.bytes < this.#memory.bytesMax)
      this.#addStage(this.#buckets < PIECE_BUCKETS ? 3 * this.#buckets : this.#buckets);
    this.keys += 1;
    const { buckets, pieces } = this.#stages[this.#stages.length - 1] as Stage;
    const bucket = positionOf(partition, hashCode) % buckets;
    const words = pieces[bucket >>> PIECE_LOG2] as Int32Array;
    const start = (bucket & (PIECE_BUCKETS - 1)) * BUCKET_WORDS;
    for (let at = start, bits = hashCode; at < start + BUCKET_WORDS; at += 1) {
      bits = Math.imul(bits, MULTIPLIER);
      words[at] = (words[at] as number) | (1 << (bits >>> 27));
    }
  }

  /** Returns the filter's memory. It must not be used afterwards. */
  release(): void {
    this.#memory.bytes -= this.#buckets * BUCKET_WORDS * 4;
  }

  #addStage(buckets: number): void {
    const pieceBuckets = Math.min(buckets, PIECE_BUCKETS);
    const pieces = Array.from({ length: buckets / pieceBuckets }, () => new Int32Array(pieceBuckets * BUCKET_WORDS));
    this.#stages.push({ buckets, pieces });
    this.#buckets += buckets;
    this.#memory.bytes += buckets * BUCKET_WORDS * 4;
  }
}

/** Returns 30 bits that choose a key's bucket. */
const positionOf = (partition: number, hashCode: number): number =>
  (hashCode ^ Math.imul(partition, 0x9e37_79b1)) >>> 2;
