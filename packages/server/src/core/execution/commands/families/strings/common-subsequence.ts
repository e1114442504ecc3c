import { onesIn } from "../bitmaps/popcount.ts";

/** A run of `length` bytes that both strings have in common, starting at these positions. */
export interface Match {
  left: number;
  right: number;
  length: number;
}

/**
 * Computes the longest common subsequence with the bit-parallel algorithm of Crochemore et al. (2001), in Hyyrö's form.
 * In a row of the dynamic programming table, each cell equals its left neighbour or exceeds it by one. A row is
 * therefore stored with one bit per cell, which is 0 where the length increases, and is processed 32 cells at a time.
 */
export class CommonSubsequence {
  readonly length: number;
  readonly #left: Uint8Array;
  readonly #right: Uint8Array;
  /** The number of 32-bit words in a row. */
  readonly #words: number;
  /** An initial row of ones, then one row per byte of `left`. Without `withMatches`, only the last row is kept. */
  readonly #rows: Int32Array;

  constructor(left: Uint8Array, right: Uint8Array, withMatches: boolean) {
    const words = (right.length + 31) >>> 5;
    this.#left = left;
    this.#right = right;
    this.#words = words;
    const rows = new Int32Array(withMatches ? (left.length + 1) * words : words);
    rows.fill(-1, 0, words);
    this.#rows = rows;
    const positions = positionsOf(left, right, words);
    const step = withMatches ? words : 0;
    let last = 0;
    for (const byte of left) {
      nextRow(rows, last, last + step, positions.get(byte) as Int32Array);
      last += step;
    }
    let ones = 0;
    for (let at = last; at < last + words; at += 1) ones += onesIn(rows[at] as number);
    this.length = words * 32 - ones;
  }

  /**
   * Returns the runs of the subsequence, last run first. Among equally long subsequences, it picks the same one as
   * Redis.
   */
  matches(): Match[] {
    const left = this.#left;
    const right = this.#right;
    const matches: Match[] = [];
    let i = left.length;
    let j = right.length;
    let open: Match | undefined;
    while (i > 0 && j > 0) {
      if (left[i - 1] === right[j - 1]) {
        i -= 1;
        j -= 1;
        if (open === undefined) {
          open = { left: i, right: j, length: 0 };
          matches.push(open);
        }
        open.left = i;
        open.right = j;
        open.length += 1;
        continue;
      }
      open = undefined;
      // If the cell exceeds its left neighbour, its value came from the cell above.
      const word = this.#rows[i * this.#words + ((j - 1) >>> 5)] as number;
      if (((word >>> ((j - 1) & 31)) & 1) === 0) i -= 1;
      else j -= 1;
    }
    return matches;
  }
}

/** Returns, for each byte value in `left`, a bitmap of its positions in `right`. */
function positionsOf(left: Uint8Array, right: Uint8Array, words: number): Map<number, Int32Array> {
  const positions = new Map<number, Int32Array>();
  for (const byte of left) if (!positions.has(byte)) positions.set(byte, new Int32Array(words));
  const byByte = Array.from({ length: 256 }, (_, byte) => positions.get(byte));
  for (let at = 0; at < right.length; at += 1) {
    const bits = byByte[right[at] as number];
    if (bits !== undefined) bits[at >>> 5] = (bits[at >>> 5] as number) | (1 << (at & 31));
  }
  return positions;
}

/**
 * Computes the row at `to` from the row at `from`. With each row as one long number, the result is (row + (row &
 * positions)) | (row & ~positions).
 */
function nextRow(rows: Int32Array, from: number, to: number, positions: Int32Array): void {
  let carry = 0;
  for (let at = 0; at < positions.length; at += 1) {
    const row = rows[from + at] as number;
    const position = positions[at] as number;
    const common = row & position;
    const sum = (row + common + carry) | 0;
    // This carry formula relies on `common` being a subset of `row`.
    carry = (common | (row & ~sum)) >>> 31;
    rows[to + at] = sum | (row & ~position);
  }
}
