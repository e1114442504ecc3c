import type { EngineBatch } from "../../core/env/index.ts";

export const PUT = 1;
const DELETE = 0;
/** Most batches are small. */
const FIRST_PIECE_BYTES = 4 << 10;
const PIECE_BYTES = 256 << 10;
/** The longest varint that encodes a length. */
const LENGTH_BYTES_MAX = 5;

/** Where a batch goes. Pieces are valid during the call only. */
export interface BatchSink {
  add(piece: Uint8Array): void;
  write(last: Uint8Array, rows: number, done: (log: number) => void): void;
}

/**
 * Encodes rows in LevelDB's batch format. They are sent in pieces through one buffer, because sending them all at once
 * would block the node for as long as it takes to copy megabytes.
 */
export class LevelBatch implements EngineBatch {
  rows = 0;
  /** The current piece, and how much of it is filled. */
  #bytes = new Uint8Array(FIRST_PIECE_BYTES);
  #end = 0;
  readonly #sink: BatchSink;

  constructor(sink: BatchSink) {
    this.#sink = sink;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#begin(PUT, key.length + value.length + 2 * LENGTH_BYTES_MAX);
    this.#add(key);
    this.#add(value);
  }

  delete(key: Uint8Array): void {
    this.#begin(DELETE, key.length + LENGTH_BYTES_MAX);
    this.#add(key);
  }

  write(done: (log: number) => void): void {
    this.#sink.write(this.#bytes.subarray(0, this.#end), this.rows, done);
  }

  #begin(kind: number, bytes: number): void {
    const needed = 1 + bytes;
    if (this.#end + needed > this.#bytes.length) {
      this.#sink.add(this.#bytes.subarray(0, this.#end));
      const room = Math.max(PIECE_BYTES, needed);
      if (room !== this.#bytes.length) this.#bytes = new Uint8Array(room);
      this.#end = 0;
    }
    this.#bytes[this.#end] = kind;
    this.#end += 1;
    this.rows += 1;
  }

  #add(bytes: Uint8Array): void {
    const at = putVarint(this.#bytes, this.#end, bytes.length);
    this.#bytes.set(bytes, at);
    this.#end = at + bytes.length;
  }
}

/** Returns the offset after the varint. */
export function putVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest > 0x7f; rest >>>= 7, at += 1) bytes[at] = rest | 0x80;
  bytes[at] = rest;
  return at + 1;
}
