/** The properties of characters. Stored terms depend on them, whereas the runtime's tables change between its versions. */

import { CLASS_RUNS, COMPOSITIONS, FOLDING_RUNS } from "./unicode-tables.ts";

export const CharacterClass = {
  /** Also digits and marks. */
  letter: 0,
  separator: 1,
  /** An emoji or another symbol, which is a word by itself. */
  symbol: 2,
  /** Chinese, Japanese and Thai have no spaces. Each such character is a word, so that a phrase finds any real word. */
  unspaced: 3,
  /** Such as a soft hyphen, a variation selector or a skin tone. */
  ignored: 4,
  /** Two of these are the emoji of a flag. */
  flagHalf: 5,
} as const;

const FIRST_MARK = 0x300;

function numbersIn(table: string): number[] {
  const words = table.trim().split(/\s/);
  return words.map((digits) => Number.parseInt(digits, 36));
}

function readFoldings(): Map<number, number> {
  const table = new Map<number, number>();
  for (const numbers = numbersIn(FOLDING_RUNS); numbers.length > 0; ) {
    const [first, count, stride, distance] = numbers.splice(-4) as [number, number, number, number];
    for (let at = 0; at < count; at += 1) table.set(first + at * stride, first + at * stride + distance);
  }
  return table;
}

/** Returns 8 times the start of each run, plus its class. */
function readClasses(): Uint32Array {
  let start = 0;
  return Uint32Array.from(numbersIn(CLASS_RUNS), (run) => 8 * (start += run >> 3) + (run & 7));
}

function readCompositions(): Map<number, Map<number, number>> {
  const byMark = new Map<number, Map<number, number>>();
  for (const numbers = numbersIn(COMPOSITIONS); numbers.length > 0; ) {
    const [letter, mark, whole] = numbers.splice(-3) as [number, number, number];
    byMark.set(mark, (byMark.get(mark) ?? new Map<number, number>()).set(letter, whole));
  }
  return byMark;
}

let foldings: ReadonlyMap<number, number> | undefined;
let classes: Uint32Array | undefined;
let compositions: ReadonlyMap<number, ReadonlyMap<number, number>> | undefined;

export const foldedOf = (codePoint: number): number => (foldings ??= readFoldings()).get(codePoint) ?? codePoint;

/** The code point must be beyond ASCII. */
export function classOf(codePoint: number): number {
  const runs = (classes ??= readClasses());
  let low = 0;
  for (let high = runs.length; high - low > 1; ) {
    const middle = (low + high) >> 1;
    if ((runs[middle] as number) >> 3 <= codePoint) low = middle;
    else high = middle;
  }
  return (runs[low] as number) & 7;
}

/** Returns the single character for a folded letter with a mark, if there is one. */
export const composedOf = (letter: number, mark: number): number | undefined =>
  mark < FIRST_MARK ? undefined : (compositions ??= readCompositions()).get(mark)?.get(letter);
