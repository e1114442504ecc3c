/**
 * Positions as the scores of a sorted set, in Redis' encoding. The map is a grid of 2^26 columns and rows. A score
 * interleaves the bits of the column (odd bits) and of the row (even bits), so each cell of a coarser grid is one
 * contiguous score range.
 */

/** In degrees. */
export interface Position {
  readonly longitude: number;
  readonly latitude: number;
}

export const LONGITUDE_MAX = 180;
/** The limit of the Web Mercator projection. */
export const LATITUDE_MAX = 85.051_128_78;
export const GRID_BITS = 26;
const GRID_SIZE = 1 << GRID_BITS;
const TWO_32 = 0x1_0000_0000;

/** Moves bit n of the lowest 16 bits to bit 2n. */
function spread(word: number): number {
  let bits = word & 0xffff;
  bits = (bits | (bits << 8)) & 0x00ff_00ff;
  bits = (bits | (bits << 4)) & 0x0f0f_0f0f;
  bits = (bits | (bits << 2)) & 0x3333_3333;
  return (bits | (bits << 1)) & 0x5555_5555;
}

/** The inverse of `spread`. It ignores the odd bits. */
function gather(word: number): number {
  let bits = word & 0x5555_5555;
  bits = (bits | (bits >> 1)) & 0x3333_3333;
  bits = (bits | (bits >> 2)) & 0x0f0f_0f0f;
  bits = (bits | (bits >> 4)) & 0x00ff_00ff;
  return (bits | (bits >> 8)) & 0xffff;
}

export const interleave = (column: number, row: number): number =>
  (2 * spread(column >>> 16) + spread(row >>> 16)) * TWO_32 + (2 * spread(column) + spread(row));

/** Returns the cell that contains a coordinate, if `size` cells divide [-max, max]. For `max` itself that is `size`. */
export const cellOf = (degrees: number, max: number, size: number): number =>
  Math.floor(((degrees + max) / (2 * max)) * size);

function centerOf(cell: number, max: number): number {
  const edge = (at: number): number => -max + (at / GRID_SIZE) * (2 * max);
  return Math.min(max, (edge(cell) + edge(cell + 1)) / 2);
}

export const scoreOfPosition = ({ longitude, latitude }: Position): number =>
  interleave(cellOf(longitude, LONGITUDE_MAX, GRID_SIZE), cellOf(latitude, LATITUDE_MAX, GRID_SIZE));

/** Returns the center of the score's cell. ZADD can store any score, and each gives some position on the map. */
export function positionOfScore(score: number): Position {
  const whole = Math.trunc(score);
  const [high, low] = [Math.floor(whole / TWO_32) >>> 0, whole >>> 0];
  return {
    longitude: centerOf(gather(high >>> 1) * 0x1_0000 + gather(low >>> 1), LONGITUDE_MAX),
    latitude: centerOf(gather(high) * 0x1_0000 + gather(low), LATITUDE_MAX),
  };
}

const ALPHABET = "0123456789bcdefghjkmnpqrstuvwxyz";
const LETTERS = 10;
const POLE = 90;

/** Returns the standard geohash, whose grid reaches the poles. As in Redis, its eleventh character is always 0. */
export function geohashOf({ longitude, latitude }: Position): string {
  const size = GRID_SIZE / 2;
  let bits = interleave(cellOf(longitude, LONGITUDE_MAX, size) % size, cellOf(latitude, POLE, size));
  let text = "0";
  for (let left = LETTERS; left > 0; left -= 1, bits = Math.floor(bits / ALPHABET.length))
    text = ALPHABET.charAt(bits % ALPHABET.length) + text;
  return text;
}
