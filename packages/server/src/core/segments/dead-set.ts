import { ByteReader, ByteWriter } from "../base/index.ts";

const CHUNK_SHIFT = 12;
const CHUNK_DOCUMENTS: number = 1 << CHUNK_SHIFT;
const CHUNK_BYTES: number = CHUNK_DOCUMENTS / 8;

/** An immutable set of a segment's documents. A larger set shares the unchanged chunks of its bitmap with this one. */
export class DeadSet {
  static readonly EMPTY: DeadSet = new DeadSet([], 0);
  readonly size: number;
  readonly #chunks: readonly (Uint8Array | undefined)[];

  private constructor(chunks: readonly (Uint8Array | undefined)[], size: number) {
    this.#chunks = chunks;
    this.size = size;
  }

  has(document: number): boolean {
    const chunk = this.#chunks[document >>> CHUNK_SHIFT];
    return chunk !== undefined && ((chunk[(document >>> 3) % CHUNK_BYTES] as number) & (1 << (document & 7))) !== 0;
  }

  with(documents: Iterable<number>): DeadSet {
    const chunks = this.#chunks.slice();
    let { size } = this;
    for (const document of documents) {
      const index = document >>> CHUNK_SHIFT;
      while (chunks.length <= index) chunks.push(undefined);
      if (chunks[index] === this.#chunks[index]) chunks[index] = chunks[index]?.slice() ?? new Uint8Array(CHUNK_BYTES);
      const [chunk, at, bit] = [chunks[index] as Uint8Array, (document >>> 3) % CHUNK_BYTES, 1 << (document & 7)];
      if (((chunk[at] as number) & bit) === 0) size += 1;
      chunk[at] = (chunk[at] as number) | bit;
    }
    return size === this.size ? this : new DeadSet(chunks, size);
  }

  /** Returns the documents that are not in the set. */
  liveAmong(documents: Uint32Array): Uint32Array {
    if (this.size === 0) return documents;
    const live = new Uint32Array(documents.length);
    let count = 0;
    for (let at = 0; at < documents.length; at += 1) {
      const document = documents[at] as number;
      if (!this.has(document)) live[count++] = document;
    }
    return count === documents.length ? documents : live.subarray(0, count);
  }

  /** Returns the documents that `earlier` lacks. This is quick if one set has grown from the other. */
  addedSince(earlier: DeadSet): number[] {
    const added: number[] = [];
    for (const [index, chunk] of this.#chunks.entries()) {
      if (chunk === earlier.#chunks[index]) continue;
      for (let document = index * CHUNK_DOCUMENTS; document < (index + 1) * CHUNK_DOCUMENTS; document += 1)
        if (this.has(document) && !earlier.has(document)) added.push(document);
    }
    return added;
  }

  /** The u32 size, and for each chunk a byte that says whether its bitmap follows. */
  encode(): Uint8Array {
    const out = new ByteWriter(4 + this.#chunks.length * (1 + CHUNK_BYTES));
    out.u32(this.size);
    for (const chunk of this.#chunks) {
      out.u8(chunk === undefined ? 0 : 1);
      if (chunk !== undefined) out.bytes(chunk);
    }
    return out.view();
  }

  static decode(bytes: Uint8Array): DeadSet {
    const input = new ByteReader(bytes);
    const size = input.u32();
    const chunks: (Uint8Array | undefined)[] = [];
    while (input.remaining > 0) chunks.push(input.u8() === 0 ? undefined : input.take(CHUNK_BYTES).slice());
    return new DeadSet(chunks, size);
  }
}
