const FIRST_BYTES = 4096;

/** The contents of an append-only file. */
export class Content {
  #bytes: Uint8Array;
  size: number;

  constructor(bytes: Uint8Array = new Uint8Array(FIRST_BYTES), size = 0) {
    this.#bytes = bytes;
    this.size = size;
  }

  append(bytes: Uint8Array): void {
    const end = this.size + bytes.length;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(2 * this.#bytes.length, end));
      larger.set(this.#bytes.subarray(0, this.size));
      this.#bytes = larger;
    }
    this.#bytes.set(bytes, this.size);
    this.size = end;
  }

  /** A view of the file's own buffer. Modifying it modifies the file. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.size);
  }

  /** Returns a copy of the first `size` bytes. */
  copy(size: number): Content {
    return new Content(this.#bytes.slice(0, size), size);
  }
}
