/** Converts `PackedRows` from and to the module's formats. Both directions move bytes within one buffer. */
import { crc32 } from "node:zlib";
import type { PackedRows } from "../../core/env/index.ts";
import { PACKED_HEADER_BYTES, PackedRowCursor, PREFIX_BYTES } from "../../core/storage/store/index.ts";
import { PUT, putVarint } from "./batch.ts";

/** A row of a range read begins with two lengths of four bytes. */
const RANGE_ROW_HEADER_BYTES = 8;
/** A record of a write batch has a tag, two varints and the key prefix instead of the packed header. */
const GROWTH_BYTES_MAX = 1 + 3 + 5 + PREFIX_BYTES - PACKED_HEADER_BYTES;

interface PackedRange extends PackedRows {
  readonly lastKey: Uint8Array | undefined;
  /** What follows the rows in the input. */
  readonly rest: Uint8Array;
}

/** Packs the `count` rows of a range read with which `bytes` begins, and overwrites them. */
export function packRange(bytes: Uint8Array, count: number): PackedRange {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let lastKey: Uint8Array | undefined;
  let from = 0;
  let to = 0;
  for (let left = count; left > 0; left -= 1) {
    const keyBytes = view.getUint32(from, true);
    const valueBytes = view.getUint32(from + 4, true);
    const keyAt = from + RANGE_ROW_HEADER_BYTES;
    if (left === 1) lastKey = bytes.slice(keyAt, keyAt + keyBytes);
    from = keyAt + keyBytes + valueBytes;
    view.setUint16(to, keyBytes - PREFIX_BYTES, true);
    view.setUint32(to + 2, valueBytes, true);
    bytes.copyWithin(to + PACKED_HEADER_BYTES, keyAt + PREFIX_BYTES, from);
    to += PACKED_HEADER_BYTES + keyBytes - PREFIX_BYTES + valueBytes;
  }
  return { bytes: bytes.subarray(0, to), count, lastKey, rest: bytes.subarray(from) };
}

const CHECKSUMS = { checksum: (bytes: Uint8Array, seed = 0): number => crc32(bytes, seed) };
/** The reply of a range read begins with the number of rows, and two other fields. */
const RANGE_HEADER_BYTES = 12;

/** Implements `RangeOptions.heads` on the reply of a range read, which it overwrites. */
export function cutToHeads(reply: Uint8Array): Uint8Array {
  const view = new DataView(reply.buffer, reply.byteOffset, reply.byteLength);
  const row = new PackedRowCursor(reply);
  let from = RANGE_HEADER_BYTES;
  let to = from;
  for (let left = view.getUint32(0, true); left > 0; left -= 1) {
    row.keyAt = from + RANGE_ROW_HEADER_BYTES + PREFIX_BYTES;
    row.valueAt = from + RANGE_ROW_HEADER_BYTES + view.getUint32(from, true);
    row.end = row.valueAt + view.getUint32(from + 4, true);
    const headBytes = row.headBytes(CHECKSUMS);
    view.setUint32(from + 4, headBytes, true);
    reply.copyWithin(to, from, row.valueAt + headBytes);
    to += row.valueAt + headBytes - from;
    from = row.end;
  }
  reply.copyWithin(to, from);
  return reply.slice(0, to + reply.length - from);
}

/** Returns the rows as records of a write batch, under the given key prefix. */
export function unpackAsPuts(prefix: Uint8Array, { bytes, count }: PackedRows): Uint8Array {
  const shift = count * GROWTH_BYTES_MAX;
  const out = new Uint8Array(shift + bytes.length);
  out.set(bytes, shift);
  let at = 0;
  for (const row = new PackedRowCursor(bytes); row.next(); ) {
    const { keyAt, valueAt, end } = row;
    out[at] = PUT;
    at = putVarint(out, at + 1, PREFIX_BYTES + valueAt - keyAt);
    for (let i = 0; i < PREFIX_BYTES; i += 1, at += 1) out[at] = prefix[i] as number;
    out.copyWithin(at, shift + keyAt, shift + valueAt);
    at = putVarint(out, at + valueAt - keyAt, end - valueAt);
    out.copyWithin(at, shift + valueAt, shift + end);
    at += end - valueAt;
  }
  return out.subarray(0, at);
}
