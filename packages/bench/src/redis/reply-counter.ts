const [STRING, ARRAY, ERROR, MINUS, NEWLINE, ZERO] = [0x24, 0x2a, 0x2d, 0x2d, 0x0a, 0x30];

/** Counts complete RESP2 replies in a stream without building values, to keep the load generator cheap. */
export class ReplyCounter {
  /** The number of complete replies so far. */
  count = 0;
  /** The last error, or else "null" after a null reply. */
  refusal: string | undefined;
  /** The number of elements that the current reply still lacks. */
  #open = 1;
  /** The remaining bytes of the current bulk string, including its CRLF. */
  #skip = 0;
  /** The type byte of the current line (0 at the start of a line), and the number parsed from it so far. */
  #type = 0;
  #number = 0;
  #isNegative = false;

  take(bytes: Uint8Array, length: number): void {
    let at = 0;
    while (at < length) {
      if (this.#skip > 0) {
        const skipped = Math.min(this.#skip, length - at);
        this.#skip -= skipped;
        at += skipped;
        if (this.#skip === 0) this.#endItem(0);
        continue;
      }
      const byte = bytes[at] as number;
      at += 1;
      if (this.#type === 0) {
        this.#type = byte;
        this.#number = 0;
        this.#isNegative = false;
        if (byte === ERROR) this.refusal = Buffer.from(bytes.subarray(at - 1, Math.min(length, at + 99))).toString();
      } else if (byte === NEWLINE) this.#endLine();
      else if (byte === MINUS) this.#isNegative = true;
      else if (byte >= ZERO) this.#number = this.#number * 10 + byte - ZERO;
    }
  }

  #endLine(): void {
    const type = this.#type;
    this.#type = 0;
    if (type !== STRING && type !== ARRAY) return this.#endItem(0);
    if (this.#isNegative) {
      this.refusal ??= "null";
      this.#endItem(0);
    } else if (type === ARRAY) this.#endItem(this.#number);
    else this.#skip = this.#number + 2;
  }

  /** Completes one element. `items` is the number of nested elements that it announces. */
  #endItem(items: number): void {
    this.#open += items - 1;
    if (this.#open > 0) return;
    this.count += 1;
    this.#open = 1;
  }
}
