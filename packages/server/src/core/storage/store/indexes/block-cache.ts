/** The memory of a cached block besides its bytes. */
const BLOCK_OVERHEAD_BYTES = 256;
/** Up to this share of its limit, the cache takes every block. */
const UNFILTERED_SHARE: number = 3 / 4;
const REFUSED_BITS = 12;
/** A scan displaces only blocks that have not been used for this long. It looks at this many for each of its own. */
const IDLE_SECONDS = 30;
const IDLE_PROBES = 8;

/** Whether the cache keeps a block that has been read. A *scan* reads many blocks, and may be repeated. */
export type Caching = "never" | "normal" | "scan";

export interface CachedBlock {
  readonly bytes: Uint8Array;
  readonly number: number;
  /** The cached blocks of the same segment, by their numbers. */
  readonly siblings: Map<number, CachedBlock>;
  isUsed: boolean;
  /** The cache's `nowSeconds` at the last use. */
  usedSeconds: number;
}

/** Evicts the blocks of index segments with the clock algorithm. A block that a search still holds stays valid. */
export class BlockCache {
  bytes = 0;
  nowSeconds = 0;
  /** The blocks before `#hand` have been passed. */
  #queue: (CachedBlock | undefined)[] = [];
  #hand = 0;
  #bytesMax: number = Number.POSITIVE_INFINITY;
  /** Identifies blocks that have recently been refused. */
  #refused: Int32Array | undefined;

  /**
   * A full cache takes a block only at its second read. Blocks that are read once would displace directories and
   * filters, and would reach V8's old generation, where only a full garbage collection frees them.
   */
  #admits(prefix: number, number: number, bytes: number): boolean {
    if (this.bytes + bytes <= this.#bytesMax * UNFILTERED_SHARE) return true;
    this.#refused ??= new Int32Array(2 ** REFUSED_BITS);
    const id = Math.imul(Math.imul(prefix, 0x9e37_79b1) + number, 0x85eb_ca6b) | 1;
    const slot = id >>> (32 - REFUSED_BITS);
    const isKnown = this.#refused[slot] === id;
    this.#refused[slot] = isKnown ? 0 : id;
    return isKnown;
  }

  /**
   * A scan that fits is cached at its first pass. One that does not fit keeps the part that it has. Otherwise it would
   * displace all other blocks, and each of its own before the next pass needs it.
   */
  #makesRoom(bytes: number): boolean {
    const fits = (): boolean => this.bytes + bytes + BLOCK_OVERHEAD_BYTES <= this.#bytesMax;
    for (let left = IDLE_PROBES; left > 0 && !fits() && this.#hand < this.#queue.length; left -= 1) {
      const block = this.#takeNext();
      if (this.nowSeconds - block.usedSeconds >= IDLE_SECONDS) this.#remove(block);
      else this.#queue.push(block);
    }
    return fits();
  }

  #takeNext(): CachedBlock {
    const block = this.#queue[this.#hand] as CachedBlock;
    this.#queue[this.#hand++] = undefined;
    return block;
  }

  add(siblings: Map<number, CachedBlock>, prefix: number, number: number, bytes: Uint8Array, caching: Caching): void {
    if (caching === "never" || siblings.has(number)) return;
    if (!(caching === "scan" ? this.#makesRoom(bytes.length) : this.#admits(prefix, number, bytes.length))) return;
    const block = { bytes, number, siblings, isUsed: false, usedSeconds: this.nowSeconds };
    siblings.set(number, block);
    this.#queue.push(block);
    this.bytes += bytes.length + BLOCK_OVERHEAD_BYTES;
  }

  /** Removes the blocks of a deleted segment. */
  removeAll(siblings: Map<number, CachedBlock>): void {
    if (siblings.size === 0) return;
    for (const block of siblings.values()) this.#remove(block);
    this.#queue = this.#queue.filter((block) => block !== undefined && block.siblings !== siblings);
    this.#hand = 0;
  }

  evict(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    while (this.bytes > Math.max(0, bytesMax)) {
      const block = this.#takeNext();
      if (block.isUsed) this.#queue.push(block);
      else this.#remove(block);
      block.isUsed = false;
    }
    if (this.#hand === 0 || 2 * this.#hand < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#hand);
    this.#hand = 0;
  }

  #remove({ bytes, number, siblings }: CachedBlock): void {
    siblings.delete(number);
    this.bytes -= bytes.length + BLOCK_OVERHEAD_BYTES;
  }
}
