import { assert } from "../../base/index.ts";

/** A chunk takes 4 KiB, so thousands of idle groups are cheap and a busy group never copies a large array. */
const CHUNK_ENTRIES = 512;
const FIELDS = 2;

/**
 * Maps the retained entries of one group to their location on disk. Each entry takes 8 bytes, for its offset and size,
 * and the segment numbers are run-length encoded. Segment numbers never decrease with the index, because an entry that
 * replaces another is written later.
 */
export class EntryIndex {
  #chunks: Uint32Array[] = [];
  /** The log index of the first element of the first chunk. */
  #base = 0;
  #first = 0;
  #end = 0;
  #runs: { first: number; readonly segmentNumber: number }[] = [];

  /** Forgets all entries. The next entry will have this index. */
  clear(index: number): void {
    this.#chunks = [];
    this.#runs = [];
    this.#base = index;
    this.#first = index;
    this.#end = index;
  }

  push(segmentNumber: number, offset: number, bytes: number): void {
    const element = this.#end - this.#base;
    const chunkNumber = Math.floor(element / CHUNK_ENTRIES);
    let chunk = this.#chunks[chunkNumber];
    if (chunk === undefined) {
      chunk = new Uint32Array(CHUNK_ENTRIES * FIELDS);
      this.#chunks.push(chunk);
    }
    const field = (element % CHUNK_ENTRIES) * FIELDS;
    chunk[field] = offset;
    chunk[field + 1] = bytes;
    const run = this.#runs.at(-1);
    if (run === undefined || run.segmentNumber !== segmentNumber) {
      assert(run === undefined || run.segmentNumber < segmentNumber, "a group's entries lie in ascending segments");
      this.#runs.push({ first: this.#end, segmentNumber });
    }
    this.#end += 1;
  }

  /** Forgets the entries after `index`. */
  truncateAfter(index: number): void {
    if (index + 1 >= this.#end) return;
    this.#end = Math.max(index + 1, this.#first);
    const chunks = Math.ceil((this.#end - this.#base) / CHUNK_ENTRIES);
    this.#chunks.length = chunks;
    while ((this.#runs.at(-1)?.first ?? -1) >= this.#end) this.#runs.pop();
  }

  /** Forgets the entries up to and including `index`. */
  dropThrough(index: number): void {
    if (index < this.#first) return;
    this.#first = Math.min(index + 1, this.#end);
    const wholeChunks = Math.floor((this.#first - this.#base) / CHUNK_ENTRIES);
    if (wholeChunks > 0) {
      this.#chunks.splice(0, wholeChunks);
      this.#base += wholeChunks * CHUNK_ENTRIES;
    }
    while (this.#runs.length > 1 && (this.#runs[1]?.first ?? 0) <= this.#first) this.#runs.shift();
    if (this.#first === this.#end) this.#runs = [];
    else if (this.#runs[0] !== undefined) this.#runs[0].first = Math.max(this.#runs[0].first, this.#first);
  }

  offset(index: number): number {
    return this.#field(index, 0);
  }

  bytes(index: number): number {
    return this.#field(index, 1);
  }

  segmentNumber(index: number): number {
    assert(index >= this.#first && index < this.#end, "the location of a retained entry is known");
    let low = 0;
    for (let high = this.#runs.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#runs[middle]?.first ?? 0) <= index) low = middle;
      else high = middle - 1;
    }
    return this.#runs[low]?.segmentNumber ?? 0;
  }

  /** Returns the index of the first entry in this or a later segment, or the next index if there is no such entry. */
  firstIn(segmentNumber: number): number {
    for (const run of this.#runs) if (run.segmentNumber >= segmentNumber) return run.first;
    return this.#end;
  }

  #field(index: number, field: number): number {
    assert(index >= this.#first && index < this.#end, "the location of a retained entry is known");
    const element = index - this.#base;
    const chunk = this.#chunks[Math.floor(element / CHUNK_ENTRIES)];
    return chunk?.[(element % CHUNK_ENTRIES) * FIELDS + field] ?? 0;
  }
}
