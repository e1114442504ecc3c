import { EMPTY_BYTES } from "../../base/index.ts";
import type { TermPattern } from "../model.ts";
import { isPiece } from "../text/tokenizer.ts";

const CHARACTER_BYTES_MAX = 4;

/** Stores the bytes of each character as one number. Returns their count, which is at most that of `out`. */
function readCharacters(bytes: Uint8Array, from: number, to: number, out: Int32Array): number {
  let count = 0;
  for (let at = from; at < to && count < out.length; count += 1) {
    const end = Math.min(to, at + CHARACTER_BYTES_MAX);
    let character = bytes[at++] as number;
    while (character >= 0x80 && at < end && ((bytes[at] as number) & 0xc0) === 0x80)
      character = (character << 8) | (bytes[at++] as number);
    out[count] = character;
  }
  return count;
}

/** Returns the length of a beginning that determines a word's first characters, or 0 if longer words could differ in them. */
function lengthOfFirst(characters: Int32Array, count: number, wordBytes: number): number {
  let length = 0;
  for (let at = 0; at < count; at += 1) length += Math.max(1, 4 - (Math.clz32(characters[at] as number) >> 3));
  const isAscii = (characters[count - 1] as number) >>> 7 === 0;
  return isAscii ? length : length < wordBytes ? length + 1 : 0;
}

/** Selects the words that differ from one by at most `editsMax` inserted, deleted or replaced characters. */
export class FuzzyPattern implements TermPattern {
  readonly prefix: Uint8Array = EMPTY_BYTES;
  readonly isOpenEnded = false;
  rejectedBytes = 0;
  readonly #editsMax: number;
  readonly #wanted: Int32Array;
  readonly #other: Int32Array;
  /** One row of Levenshtein's table, of which only the cells near the diagonal are computed. */
  readonly #row: Int32Array;

  constructor(word: Uint8Array, editsMax: number) {
    const characters = new Int32Array(word.length);
    this.#editsMax = editsMax;
    this.#wanted = characters.subarray(0, readCharacters(word, 0, word.length, characters));
    this.#other = new Int32Array(this.#wanted.length + editsMax + 1);
    this.#row = new Int32Array(this.#wanted.length + 1);
  }

  matches(bytes: Uint8Array, from: number, to: number): boolean {
    const [wanted, other, row, editsMax] = [this.#wanted, this.#other, this.#row, this.#editsMax];
    const length = readCharacters(bytes, from, to, other);
    this.rejectedBytes = 0;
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
      if (least <= editsMax) continue;
      this.rejectedBytes = lengthOfFirst(other, line, to - from);
      return false;
    }
    return (
      length >= wanted.length - editsMax && (row[wanted.length] as number) <= editsMax && !isPiece(bytes, from, to)
    );
  }
}
