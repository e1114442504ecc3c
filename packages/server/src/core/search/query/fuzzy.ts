import { EMPTY_BYTES } from "../../base/index.ts";
import type { TermPattern } from "../model.ts";
import { isPiece } from "../text/tokenizer.ts";

const CHARACTER_BYTES_MAX = 4;

/** Stores the bytes of each character as one number. Returns their count, or -1 if `out` is too short. */
function readCharacters(bytes: Uint8Array, from: number, to: number, out: Int32Array): number {
  let count = 0;
  for (let at = from; at < to; count += 1) {
    if (count === out.length) return -1;
    const end = Math.min(to, at + CHARACTER_BYTES_MAX);
    let character = bytes[at++] as number;
    while (character >= 0x80 && at < end && ((bytes[at] as number) & 0xc0) === 0x80)
      character = (character << 8) | (bytes[at++] as number);
    out[count] = character;
  }
  return count;
}

/** Selects the words that differ from one by at most `editsMax` inserted, deleted or replaced characters. */
export class FuzzyPattern implements TermPattern {
  readonly prefix: Uint8Array = EMPTY_BYTES;
  readonly isOpenEnded = false;
  readonly #editsMax: number;
  readonly #wanted: Int32Array;
  readonly #other: Int32Array;
  /** One row of Levenshtein's table, of which only the cells near the diagonal are computed. */
  readonly #row: Int32Array;

  constructor(word: Uint8Array, editsMax: number) {
    const characters = new Int32Array(word.length);
    this.#editsMax = editsMax;
    this.#wanted = characters.subarray(0, readCharacters(word, 0, word.length, characters));
    this.#other = new Int32Array(this.#wanted.length + editsMax);
    this.#row = new Int32Array(this.#wanted.length + 1);
  }

  matches(bytes: Uint8Array, from: number, to: number): boolean {
    const [wanted, other, row, editsMax] = [this.#wanted, this.#other, this.#row, this.#editsMax];
    const length = readCharacters(bytes, from, to, other);
    if (length < 0 || length < wanted.length - editsMax || isPiece(bytes, from, to)) return false;
    for (let column = 0; column < row.length; column += 1) row[column] = column;
    for (let line = 1; line <= length; line += 1) {
      const first = Math.max(1, line - editsMax);
      const last = Math.min(wanted.length, line + editsMax);
      let diagonal = row[first - 1] as number;
      let left = line;
      let least = left;
      row[first - 1] = left;
      for (let column = first; column <= last; column += 1) {
        const above = row[column] as number;
        left = Math.min(left + 1, above + 1, diagonal + (wanted[column - 1] === other[line - 1] ? 0 : 1));
        row[column] = left;
        diagonal = above;
        least = Math.min(least, left);
      }
      if (least > editsMax) return false;
    }
    return (row[wanted.length] as number) <= editsMax;
  }
}
