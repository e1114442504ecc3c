import { u32At } from "../../base/index.ts";
import { putU32 } from "./page.ts";

/**
 * A page map is a bitmap that says which pages of a range of consecutive numbers exist (docs/formats/values.md):
 *
 *   u8 0xff | u8 height | u32 first page number | bitmap, lowest bit first
 *
 * No B+tree page starts with 0xff. A map of height 1 lists other maps, and one of height 0 lists pages with data. Bits
 * beyond the end of the bitmap are 0.
 */
const MARKER = 0xff;
const HEADER_BYTES = 6;

export const isPageMap = (page: Uint8Array): boolean => page[0] === MARKER;
export const listsMaps = (map: Uint8Array): boolean => map[1] === 1;

export function emptyPageMap(height: 0 | 1, firstPage: number): Uint8Array {
  const map = new Uint8Array(HEADER_BYTES);
  map[0] = MARKER;
  map[1] = height;
  putU32(map, 2, firstPage);
  return map;
}

/** The offset of the byte that holds a bit. */
export const offsetOfBit = (bit: number): number => HEADER_BYTES + (bit >>> 3);

export const hasBit = (map: Uint8Array, bit: number): boolean =>
  (((map[offsetOfBit(bit)] ?? 0) >>> (bit & 7)) & 1) === 1;

/** Returns the byte at `offsetOfBit(bit)` with that bit set. */
export const byteWithBit = (map: Uint8Array, bit: number): number => (map[offsetOfBit(bit)] ?? 0) | (1 << (bit & 7));

/** Returns the numbers of the pages that exist. */
export function mappedPages(map: Uint8Array): number[] {
  const first = u32At(map, 2);
  const pages: number[] = [];
  for (let bit = 0, end = (map.length - HEADER_BYTES) * 8; bit < end; bit += 1)
    if (hasBit(map, bit)) pages.push(first + bit);
  return pages;
}
