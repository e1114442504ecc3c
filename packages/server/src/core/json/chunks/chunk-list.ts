import { copyPart, smallBytes } from "../../base/index.ts";
import type { Charge } from "../limits.ts";
import type { Range } from "../text.ts";
import type { ChunkSummary } from "./summary.ts";

/** The work of decoding, passing or encoding one summary. */
export const SUMMARY_WORK = 32;

export interface Chunk {
  readonly summary: ChunkSummary;
  /** The page that holds the chunk, if it is stored. */
  readonly page: number | undefined;
  /** A stored chunk has no bytes until the command has loaded it. */
  bytes: Uint8Array | undefined;
}

/** Bounds the memory of one command's maps of keys. Further members are compared one by one. */
export class KeyBudget {
  keysLeft = 500_000;
}

/** One command's access to the chunks of a document. */
export interface ChunkSource {
  /** The target length of the chunks of all but very long documents. */
  readonly chunkBytes: number;
  readonly charge: Charge;
  readonly budget: KeyBudget;
  /** Sets the bytes of the chunks that have none, or throws. */
  load(chunks: readonly Chunk[]): void;
}

/** Returns the index of the last number that is at most `value`, or 0. The numbers must be sorted. */
export function lastAtMost(numbers: readonly number[], value: number): number {
  let low = 0;
  for (let high = numbers.length - 1; low < high; ) {
    const middle = (low + high + 1) >>> 1;
    if ((numbers[middle] as number) <= value) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Reads a text by offset, and loads only the chunks that this needs. */
export class ChunkList {
  readonly length: number = 0;
  readonly chunks: readonly Chunk[];
  readonly source: ChunkSource;
  readonly #starts: number[] = [];

  constructor(chunks: readonly Chunk[], source: ChunkSource) {
    source.charge(SUMMARY_WORK * chunks.length);
    this.chunks = chunks;
    this.source = source;
    for (const { summary } of chunks) {
      this.#starts.push(this.length);
      this.length += summary.length;
    }
  }

  indexAt(offset: number): number {
    return lastAtMost(this.#starts, offset);
  }

  /** The index after the last chunk gives the end of the text. */
  startOf(index: number): number {
    return this.#starts[index] ?? this.length;
  }

  chunk(index: number): Chunk {
    return this.chunks[index] as Chunk;
  }

  bytesOf(index: number): Uint8Array {
    const chunk = this.chunk(index);
    if (chunk.bytes === undefined) this.source.load([chunk]);
    return chunk.bytes as Uint8Array;
  }

  byteAt(at: number): number | undefined {
    const index = this.indexAt(at);
    return this.bytesOf(index)[at - this.startOf(index)];
  }

  view(range: Range): Uint8Array {
    const index = this.indexAt(range.start);
    if (range.end > this.startOf(index + 1)) return this.read(range);
    return this.bytesOf(index).subarray(range.start - this.startOf(index), range.end - this.startOf(index));
  }

  read(range: Range): Uint8Array {
    this.source.charge(range.end - range.start);
    const out = smallBytes(range.end - range.start);
    this.copyTo(out, 0, range);
    return out;
  }

  /** Returns the bytes of all chunks. Like `copyTo`, it charges only for loading them. */
  loadAll(): Uint8Array[] {
    this.source.load(this.chunks);
    return this.chunks.map(({ bytes }) => bytes as Uint8Array);
  }

  copyTo(out: Uint8Array, at: number, { start, end }: Range): void {
    if (start === end) return;
    const first = this.indexAt(start);
    const last = this.indexAt(end - 1);
    if (first < last) this.source.load(this.chunks.slice(first, last + 1));
    for (let index = first; index <= last; index += 1) {
      const bytes = this.bytesOf(index);
      const base = this.startOf(index);
      const from = Math.max(start, base);
      copyPart(out, at + from - start, bytes, from - base, Math.min(bytes.length, end - base));
    }
  }
}
