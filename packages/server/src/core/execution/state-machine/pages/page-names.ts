/**
 * The names of the rows that hold pages. A name is the u48 value id followed by the u32 page number. Both are
 * big-endian, so the pages of a value are stored next to each other.
 */

import { putU32BigEndian } from "../../../base/index.ts";

const VALUE_ID_BYTES = 6;
export const PAGE_NAME_BYTES = 10;

/** Writes a name into `name`, which has PAGE_NAME_BYTES, and returns that buffer. */
export function fillPageName(name: Uint8Array, valueId: number, page: number): Uint8Array {
  const high = Math.floor(valueId / 2 ** 32);
  name[0] = high >>> 8;
  name[1] = high;
  putU32BigEndian(name, 2, valueId >>> 0);
  putU32BigEndian(name, VALUE_ID_BYTES, page);
  return name;
}

const bigEndian = (bytes: Uint8Array, from: number, to: number): number => {
  let number = 0;
  for (let at = from; at < to; at += 1) number = number * 256 + (bytes[at] as number);
  return number;
};

export const valueIdOfPage = (name: Uint8Array): number => bigEndian(name, 0, VALUE_ID_BYTES);
export const pageNumberOf = (name: Uint8Array): number => bigEndian(name, VALUE_ID_BYTES, PAGE_NAME_BYTES);
