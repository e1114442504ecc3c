import { checkArguments, encodeCommand } from "./encode.ts";

const STAR = 0x2a;
const DOLLAR = 0x24;
const CR = 0x0d;
const LF = 0x0a;
const DIGIT_ZERO = 0x30;
const ASCII_END = 0x80;

/** Commands share buffers of this size, because allocating a buffer costs more than encoding a short command. */
const CHUNK_BYTES = 64 * 1024;
/** Commands with a longer argument go through `encodeCommand`, whose native copy is faster for them. */
const SHORT_ARG_MAX = 512;
/** An upper bound on the framing of one argument: its header and the CRLF after it. */
const HEADER_BYTES_MAX = 12;

/**
 * Encodes short commands into shared buffers to reduce garbage collection. The output equals that of `encodeCommand`,
 * and stays valid after later calls.
 *
 * @example
 * ```ts
 * import { CommandWriter } from "@sherd/client/protocol";
 *
 * const writer = new CommandWriter();
 * socket.write(writer.encode(["SET", "greeting", "hello"]));
 * ```
 */
export class CommandWriter {
  #chunk: Uint8Array = new Uint8Array(CHUNK_BYTES);
  #at = 0;

  /** Encodes a command. The arguments in `prefix` are placed in front of `args`. */
  encode(args: readonly (string | Uint8Array)[], prefix: readonly string[] = []): Uint8Array {
    checkArguments(args);
    let bytesNeeded = HEADER_BYTES_MAX;
    for (const arg of args) bytesNeeded += arg.length > SHORT_ARG_MAX ? CHUNK_BYTES : arg.length + HEADER_BYTES_MAX;
    for (const arg of prefix) bytesNeeded += arg.length + HEADER_BYTES_MAX;
    if (bytesNeeded > CHUNK_BYTES) return encodeCommand([...prefix, ...args]);
    if (this.#at + bytesNeeded > CHUNK_BYTES) {
      this.#chunk = new Uint8Array(CHUNK_BYTES);
      this.#at = 0;
    }
    const from = this.#at;
    this.#header(STAR, prefix.length + args.length);
    const complete = prefix.every((arg) => this.#text(arg)) && args.every((arg) => this.#argument(arg));
    if (complete) return this.#chunk.subarray(from, this.#at);
    // An argument is not ASCII, so its UTF-8 length differs from its character count. Use the general encoder.
    this.#at = from;
    return encodeCommand([...prefix, ...args]);
  }

  #argument(arg: string | Uint8Array): boolean {
    if (typeof arg === "string") return this.#text(arg);
    this.#header(DOLLAR, arg.length);
    this.#chunk.set(arg, this.#at);
    this.#at += arg.length;
    this.#lineEnd();
    return true;
  }

  /** Writes a string argument. Returns false if the string is not ASCII. */
  #text(text: string): boolean {
    this.#header(DOLLAR, text.length);
    const chunk = this.#chunk;
    let at = this.#at;
    for (let i = 0; i < text.length; i += 1) {
      const code = text.charCodeAt(i);
      if (code >= ASCII_END) return false;
      chunk[at] = code;
      at += 1;
    }
    this.#at = at;
    this.#lineEnd();
    return true;
  }

  #header(type: number, value: number): void {
    this.#chunk[this.#at] = type;
    let digits = 1;
    for (let rest = value; rest >= 10; rest = Math.floor(rest / 10)) digits += 1;
    let rest = value;
    for (let i = this.#at + digits; i > this.#at; i -= 1) {
      this.#chunk[i] = DIGIT_ZERO + (rest % 10);
      rest = Math.floor(rest / 10);
    }
    this.#at += 1 + digits;
    this.#lineEnd();
  }

  #lineEnd(): void {
    this.#chunk[this.#at] = CR;
    this.#chunk[this.#at + 1] = LF;
    this.#at += 2;
  }
}
