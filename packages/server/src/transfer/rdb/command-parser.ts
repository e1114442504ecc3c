import { STRING_BYTES_MAX } from "../../core/base/index.ts";

/** A command of an append-only file or of a replication stream. */
export interface LoggedCommand {
  /** The name and the arguments. */
  readonly words: readonly Uint8Array[];
  /** The offset of the byte after it. */
  readonly end: number;
}

interface ParsedCommand extends LoggedCommand {
  /** The offset of its first byte, after any annotations. */
  readonly start: number;
}

/** Thrown for bytes that are not a command. */
export class InvalidCommand extends Error {}

/** A longer line is neither a length nor an annotation such as `#TS:1767225600`. */
const LINE_BYTES_MAX = 1_024;
/** A command is held in memory. These are far above what sherd accepts. */
const WORDS_MAX = 10_000_000;
const COMMAND_BYTES_MAX = 2 * STRING_BYTES_MAX;
const [STAR, DOLLAR, HASH, CR, LF] = Buffer.from("*$#\r\n");

/** Splits RESP into commands, and tells the offset of each. */
export class CommandParser {
  /** The offset after the last whole command or annotation. */
  end: number;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;
  /** The offset of `#bytes` in the stream. */
  #start: number;
  /** A long argument is collected here, and joined once it is complete. */
  #waiting: Uint8Array[] = [];
  #missingBytes = 0;
  #words: Uint8Array[] = [];
  #wordsLeft = 0;

  constructor(offset: number) {
    this.#start = offset;
    this.end = offset;
  }

  /** Returns the commands that these bytes complete. */
  push(chunk: Uint8Array): ParsedCommand[] {
    this.#waiting.push(chunk);
    this.#missingBytes -= chunk.length;
    if (this.#missingBytes > 0) return [];
    this.#start += this.#at;
    this.#bytes = Buffer.concat([this.#bytes.subarray(this.#at), ...this.#waiting.splice(0)]);
    this.#at = 0;
    const commands: ParsedCommand[] = [];
    while (this.#wordsLeft === 0 ? this.#readHeader() : this.#readWord()) {
      if (this.#wordsLeft > 0) continue;
      const start = this.end;
      this.end = this.#start + this.#at;
      if (this.#words.length > 0) commands.push({ words: this.#words, start, end: this.end });
      this.#words = [];
    }
    return commands;
  }

  /** Returns the offset after the current line, or 0 if that has not arrived. */
  #lineEnd(): number {
    const end = this.#bytes.indexOf(LF as number, this.#at) + 1;
    if ((end === 0 ? this.#bytes.length : end) - this.#at > LINE_BYTES_MAX) this.#fail("a line is too long");
    return end;
  }

  #number(type: number | undefined, end: number, max: number): number {
    const bytes = this.#bytes;
    let value = end - this.#at > 3 && bytes[this.#at] === type && bytes[end - 2] === CR ? 0 : Number.NaN;
    for (let at = this.#at + 1; at < end - 2; at += 1) {
      const digit = (bytes[at] as number) - 0x30;
      value = digit >= 0 && digit <= 9 ? value * 10 + digit : Number.NaN;
    }
    if (Number.isNaN(value)) this.#fail("this is not a command");
    return value <= max ? value : this.#fail("a command is too large");
  }

  #readHeader(): boolean {
    const end = this.#lineEnd();
    if (end === 0) return false;
    const first = this.#bytes[this.#at];
    if (first !== HASH && first !== LF) this.#wordsLeft = this.#number(STAR, end, WORDS_MAX);
    this.#at = end;
    return true;
  }

  #readWord(): boolean {
    const from = this.#lineEnd();
    if (from === 0) return false;
    const to = from + this.#number(DOLLAR, from, COMMAND_BYTES_MAX - (this.#start + from - this.end));
    this.#missingBytes = to + 2 - this.#bytes.length;
    if (this.#missingBytes > 0) return false;
    if (this.#bytes[to] !== CR || this.#bytes[to + 1] !== LF) this.#fail("an argument has a wrong length");
    this.#words.push(this.#bytes.subarray(from, to));
    this.#wordsLeft -= 1;
    this.#at = to + 2;
    return true;
  }

  #fail(what: string): never {
    throw new InvalidCommand(`${what} (at byte ${this.#start + this.#at} of the commands)`);
  }
}
