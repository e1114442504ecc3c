import { EMPTY_BYTES } from "../../../core/base/index.ts";
import { CHUNK_BYTES } from "../limits.ts";

/*
 * A hole is a long run of zeros in a string or a Bloom filter. It is a view of one shared buffer, so it takes no
 * memory, and code that does not know about holes reads it like any other piece. Nothing may write to a piece.
 */

const ZEROS = Buffer.alloc(CHUNK_BYTES);
/** Zeros are searched for in blocks of this size. A shorter run is not worth a command or a line of its own. */
const BLOCK_BYTES = 1024;

export const isHole = (piece: Uint8Array): boolean => piece.buffer === ZEROS.buffer;

/** `length` is at most CHUNK_BYTES. */
export const holeOf = (length: number): Uint8Array => (length === ZEROS.length ? ZEROS : ZEROS.subarray(0, length));

export function* holesOf(length: number): Generator<Uint8Array> {
  for (let left = length; left > 0; left -= CHUNK_BYTES) yield holeOf(Math.min(left, CHUNK_BYTES));
}

const isZeroBlock = (bytes: Uint8Array, at: number): boolean =>
  bytes[at] === 0 &&
  at + BLOCK_BYTES <= bytes.length &&
  ZEROS.compare(bytes, at, at + BLOCK_BYTES, 0, BLOCK_BYTES) === 0;

/** Cuts a piece into holes and the bytes between them. Those are copied, so that the piece can be freed. */
export function splitAtHoles(piece: Uint8Array): Uint8Array[] {
  if (isHole(piece)) return [piece];
  const parts: Uint8Array[] = [];
  let done = 0;
  for (let at = 0; at < piece.length; at += BLOCK_BYTES) {
    if (!isZeroBlock(piece, at)) continue;
    let start = at;
    while (piece[start - 1] === 0) start -= 1;
    if (start > done) parts.push(Buffer.from(piece.subarray(done, start)));
    while (isZeroBlock(piece, at)) at += BLOCK_BYTES;
    done = at;
    while (piece[done] === 0) done += 1;
    parts.push(...holesOf(done - start));
  }
  if (done === 0) return [piece];
  if (done < piece.length) parts.push(Buffer.from(piece.subarray(done)));
  return parts;
}

/** Bytes of a value, with their offset and the length of the hole before them. */
export interface Extent {
  readonly offset: number;
  readonly zeros: number;
  readonly bytes: Uint8Array;
}

/** If the value ends with a hole, the last extent is empty. */
export function* extentsOf(pieces: Iterable<Uint8Array>): Generator<Extent> {
  let [offset, zeros] = [0, 0];
  for (const bytes of pieces) {
    if (!isHole(bytes)) yield { offset, zeros, bytes };
    zeros = isHole(bytes) ? zeros + bytes.length : 0;
    offset += bytes.length;
  }
  if (zeros > 0) yield { offset, zeros, bytes: EMPTY_BYTES };
}
