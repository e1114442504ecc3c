/** Bytes that several parsers read one after the other. Each gives back what it has read beyond its own part. */
export class ByteStream implements AsyncIterable<Uint8Array> {
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #unread: Uint8Array[] = [];

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Returns at least one byte, or undefined at the end. */
  async next(): Promise<Uint8Array | undefined> {
    for (;;) {
      const chunk = this.#unread.pop() ?? ((await this.#chunks.next()).value as Uint8Array | undefined);
      if (chunk?.length !== 0) return chunk;
    }
  }

  unread(bytes: Uint8Array): void {
    this.#unread.push(bytes);
  }

  /** Returns the next `count` bytes, or fewer at the end, without consuming them. */
  async peek(count: number): Promise<Buffer> {
    let bytes = Buffer.alloc(0);
    while (bytes.length < count) {
      const chunk = await this.next();
      if (chunk === undefined) break;
      bytes = Buffer.concat([bytes, chunk]);
    }
    this.unread(bytes);
    return bytes.subarray(0, count);
  }

  /** Yields the next `count` bytes, or fewer at the end. */
  async *take(count: number): AsyncGenerator<Uint8Array> {
    for (let left = count; left > 0; ) {
      const chunk = await this.next();
      if (chunk === undefined) return;
      if (chunk.length > left) this.unread(chunk.subarray(left));
      yield chunk.subarray(0, left);
      left -= chunk.length;
    }
  }

  async skip(count: number): Promise<void> {
    for await (const _ of this.take(count));
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.take(Number.POSITIVE_INFINITY);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
