import { KEY_BYTES_MAX } from "../../../core/base/index.ts";
import { scoreIn, smallValue } from "../../../core/execution/commands/index.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import { Packer } from "../values/packer.ts";
import { type Chunk, disposeValue, type Value } from "../values/value.ts";
import type { KeyLine } from "./line.ts";
import { skipPlainWords } from "./plain-words.ts";

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const FIRST_PRINTABLE = 0x20;
const DIGIT_ZERO = 0x30;
/** Every number with this many digits is a safe integer. */
const SAFE_DIGITS_MAX = 15;

const ascii = (text: string): Uint8Array => Buffer.from(text, "latin1");
const KEY = ascii('{"key":');
const STRING_VALUE = ascii(',"value":');
const COLLECTIONS = (["hash", "set", "zset", "list"] as const).map((type) => ({
  type,
  opening: ascii(`,"type":"${type}","value":[`),
}));
const CLOSING_BRACKET = ascii("]");
const EXPIRY = ascii(',"expiresAtMs":');
const LINE_END = ascii("}\n");
const NO_ITEMS: Chunk = [];

const packer = new Packer();

/**
 * Parses the lines of keys as `LineBuffer` writes them, if they have no escapes and no base64. The strings of such a
 * line are already the bytes that they stand for, so they need neither `JSON.parse` nor an object each. That is
 * several times faster.
 */
export class PlainLineParser {
  readonly #bytes: Buffer;
  /** Caches `#bytes.buffer`, because that getter calls into native code each time. */
  readonly #buffer: ArrayBufferLike;
  readonly #view: DataView;
  readonly #offset: number;
  readonly #assembles: boolean;
  #at = 0;

  /** `bytes` is valid UTF-8 that ends with a line feed. Without `assembles`, the results have no value. */
  constructor(bytes: Buffer, assembles: boolean) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#assembles = assembles;
  }

  /**
   * Returns what `parseLine` would, with `value` in place of the items. Returns undefined for any other line, which may
   * still be valid. That includes a line with an invalid score, because `LineChecks` needs its items.
   */
  parse(start: number): KeyLine | undefined {
    this.#at = start;
    if (!this.#skip(KEY) || !this.#skipString(KEY_BYTES_MAX)) return undefined;
    const key = this.#assembles ? this.#bytes.subarray(start + KEY.length + 1, this.#at - 1) : this.#bytes;
    const type = this.#skip(STRING_VALUE) ? "string" : COLLECTIONS.find(({ opening }) => this.#skip(opening))?.type;
    if (type === undefined) return undefined;
    const valueStart = this.#at;
    const isValid = type === "string" ? this.#skipString(UNSPLIT_STRING_BYTES_MAX) : this.#readItems(type);
    let value: Value | undefined;
    if (this.#assembles && type !== "string") value = packer.end();
    else if (this.#assembles && isValid) value = this.#unquoted(valueStart, this.#at);
    const expiresAtMs = isValid && this.#skip(EXPIRY) ? this.#readInteger() : undefined;
    if (isValid && !Number.isNaN(expiresAtMs) && this.#skip(LINE_END))
      return { kind: "key", key, type, expiresAtMs, items: NO_ITEMS, value, chunks: 0 };
    if (value !== undefined) disposeValue(value);
    return undefined;
  }

  #readItems(type: smallValue.CollectionName): boolean {
    const isPair = smallValue.partsPerElement(type) === 2;
    if (this.#assembles) packer.begin(type);
    do {
      const start = this.#at;
      if (!this.#skipString(UNSPLIT_STRING_BYTES_MAX)) return false;
      const middle = this.#at;
      if (isPair && !(this.#skipComma() && this.#skipString(UNSPLIT_STRING_BYTES_MAX))) return false;
      if (type === "zset" && Number.isNaN(scoreIn(this.#unquoted(middle + 1, this.#at)))) return false;
      if (this.#assembles) packer.addRanges(this.#bytes, start + 1, middle - 1, middle + 2, this.#at - 1);
    } while (this.#skipComma());
    return this.#skip(CLOSING_BRACKET);
  }

  #unquoted(start: number, end: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.#offset + start + 1, end - start - 2);
  }

  #skipString(bytesMax: number): boolean {
    const bytes = this.#bytes;
    const start = this.#at;
    if (bytes[start] !== QUOTE) return false;
    let at = skipPlainWords(this.#view, start + 1, bytes.length);
    let byte = bytes[at] as number;
    while (byte >= FIRST_PRINTABLE && byte !== QUOTE && byte !== BACKSLASH) byte = bytes[++at] as number;
    this.#at = at + 1;
    return byte === QUOTE && at - start - 1 <= bytesMax;
  }

  /** Returns NaN unless the number is a positive safe integer in JSON's syntax. */
  #readInteger(): number {
    const start = this.#at;
    let value = 0;
    for (; ; this.#at += 1) {
      const digit = (this.#bytes[this.#at] as number) - DIGIT_ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    return value > 0 && this.#bytes[start] !== DIGIT_ZERO && this.#at - start <= SAFE_DIGITS_MAX ? value : Number.NaN;
  }

  #skipComma(): boolean {
    const isComma = this.#bytes[this.#at] === COMMA;
    if (isComma) this.#at += 1;
    return isComma;
  }

  #skip(expected: Uint8Array): boolean {
    const bytes = this.#bytes;
    const start = this.#at;
    for (let at = 0; at < expected.length; at += 1) if (bytes[start + at] !== expected[at]) return false;
    this.#at = start + expected.length;
    return true;
  }
}
