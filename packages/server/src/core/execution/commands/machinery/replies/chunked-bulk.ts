import { concatBytes } from "../../../../base/index.ts";

/**
 * A bulk string that consists of views of pages. Allocating an array for all of it costs more than sending it, so
 * `ReplyWriter` takes the chunks. Other code may treat it as any bulk string, which joins them.
 */
export class ChunkedBulk {
  readonly type = "bulk";
  readonly length: number;
  #chunks: readonly Uint8Array[];

  constructor(chunks: readonly Uint8Array[]) {
    this.#chunks = chunks;
    this.length = chunks.reduce((sum, { length }) => sum + length, 0);
  }

  get chunks(): readonly Uint8Array[] {
    return this.#chunks;
  }

  get bytes(): Uint8Array {
    if (this.#chunks.length !== 1) this.#chunks = [concatBytes(this.#chunks)];
    return this.#chunks[0] as Uint8Array;
  }
}

/** Returns the length of a bulk string without joining its chunks. */
export const bulkLength = (reply: { readonly bytes: Uint8Array }): number =>
  reply instanceof ChunkedBulk ? reply.length : reply.bytes.length;
