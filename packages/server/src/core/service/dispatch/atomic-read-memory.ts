/**
 * Limits the values that one connection's atomic reads hold between their two rounds. The oldest read is exempt, so that
 * the connection always makes progress.
 */
export class AtomicReadMemory {
  /** The bytes of each read that is in an attempt, oldest first. */
  readonly #held: Map<object, number> = new Map();
  #bytes = 0;

  /** A read that begins again without a release holds nothing, but keeps its position. */
  begin(read: object): void {
    this.#bytes -= this.#held.get(read) ?? 0;
    this.#held.set(read, 0);
  }

  /** Returns false if the read must discard these bytes, and run again later. */
  grow(read: object, bytes: number, bytesMax: number): boolean {
    if (this.#bytes + bytes > bytesMax && this.#held.keys().next().value !== read) return false;
    this.#held.set(read, (this.#held.get(read) ?? 0) + bytes);
    this.#bytes += bytes;
    return true;
  }

  release(read: object): void {
    this.#bytes -= this.#held.get(read) ?? 0;
    this.#held.delete(read);
  }
}
