/**
 * The postings of a word. All numbers are varints. A posting has the distance from the previous document of its block,
 * the length of its *occurrences*, and those. An occurrence has twice the distance from the previous position, plus 1
 * if its field follows. The field is otherwise that of the previous occurrence. Document, position and field begin at 0.
 */

import { type ByteWriter, copyPart } from "../../base/index.ts";

function writeVarint(out: ByteWriter, value: number): void {
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) out.u8((rest & 0x7f) | 0x80);
  out.u8(rest);
}

export function writePosting(out: ByteWriter, distance: number, bytes: Uint8Array, from: number, to: number): void {
  writeVarint(out, distance);
  writeVarint(out, to - from);
  const at = out.skip(to - from);
  copyPart(out.raw, at, bytes, from, to);
}

/** `field` is negative if it is that of the previous occurrence. */
export function writeOccurrence(out: ByteWriter, distance: number, field: number): void {
  writeVarint(out, 2 * distance + (field < 0 ? 0 : 1));
  if (field >= 0) writeVarint(out, field);
}

/** Passes some postings, and the occurrences of each. Malformed bytes give wrong numbers, but never a long loop. */
export class PostingReader {
  document = 0;
  /** The bytes of the current posting's occurrences. */
  from = 0;
  to: number;
  /** The current occurrence. */
  position = 0;
  field = 0;
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at = 0;

  constructor(bytes: Uint8Array, from: number, to: number) {
    this.#bytes = bytes;
    this.to = from;
    this.#end = to;
  }

  #varint(): number {
    const bytes = this.#bytes;
    let byte = bytes[this.#at++] as number;
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80 && shift < 32; shift += 7) {
      byte = bytes[this.#at++] as number;
      value |= (byte & 0x7f) << shift;
    }
    return value & 0x7fff_ffff;
  }

  next(): boolean {
    if (this.to >= this.#end) return false;
    this.#at = this.to;
    this.document += this.#varint();
    const length = this.#varint();
    this.from = Math.min(this.#at, this.#end);
    this.to = Math.min(this.#at + length, this.#end);
    this.position = 0;
    this.field = 0;
    return true;
  }

  nextOccurrence(): boolean {
    if (this.#at >= this.to) return false;
    const code = this.#varint();
    this.position += code >>> 1;
    if ((code & 1) === 1) this.field = this.#varint();
    return true;
  }
}
