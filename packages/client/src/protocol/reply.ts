import { shareClasses } from "./shared-classes.ts";

/** An error reply. It is a value rather than an exception, because the commands of a pipeline fail independently. */
export class RespError {
  /** The full error text, such as `MOVED 866 10.0.0.1:7379`. */
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }

  /** The error prefix (the first word), such as ERR, MOVED, CLUSTERDOWN or INDETERMINATE. */
  get kind(): string {
    const space = this.message.indexOf(" ");
    return space < 0 ? this.message : this.message.slice(0, space);
  }
}

/**
 * A RESP3 map, in wire order. It is not a `Map`, because most keys are byte arrays, which a `Map` compares by identity.
 */
export class RespMap {
  /** The pairs of keys and values. */
  readonly entries: readonly (readonly [RespValue, RespValue])[];

  constructor(entries: readonly (readonly [RespValue, RespValue])[]) {
    this.entries = entries;
  }
}

/** A RESP3 push message (`>`). The server sends it out of band, not as the reply to a command. */
export class RespPush {
  /** The elements of the message. The first is its kind, such as `message` or `invalidate`. */
  readonly items: readonly RespValue[];

  constructor(items: readonly RespValue[]) {
    this.items = items;
  }
}

/**
 * A parsed reply. Simple and verbatim strings are `string`s. Bulk strings are `Uint8Array`s that the caller may keep.
 * An integer is a `bigint` only if a `number` would lose precision. All RESP2 and RESP3 nulls are `null`, and a set is
 * an array.
 */
export type RespValue =
  | string
  | number
  | bigint
  | boolean
  | null
  | Uint8Array
  | RespError
  | RespMap
  | RespPush
  | readonly RespValue[];

/** The server sent invalid RESP or exceeded a parser limit. The stream cannot be resynchronized, so close it. */
export class RespProtocolError extends Error {
  override readonly name = "RespProtocolError";
}

/**
 * Maximum length of a simple string, error or header. It is far above any real one, and bounds memory if CRLF is
 * missing.
 */
const LINE_BYTES_MAX = 64 * 1024;
/** Redis' limit on string length. Memory is allocated as the bytes arrive, not when the header declares a length. */
const BULK_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Maximum nesting depth. Real replies nest at most 130 deep (JSON.RESP in EXEC); without a limit, little input could
 * exhaust memory.
 */
const DEPTH_MAX = 256;
/** Maximum number of elements in one aggregate. The largest reply of a node has 19 million. */
const ITEMS_MAX = 32 * 1024 * 1024;

const CR = 0x0d;
const LF = 0x0a;

type Aggregate = "array" | "map" | "push" | "attribute";

interface OpenAggregate {
  readonly type: Aggregate;
  missing: number;
  readonly items: RespValue[];
}

const decoder = new TextDecoder();
const EMPTY = new Uint8Array(0);
const INTEGER = /^[+-]?\d{1,19}$/;
const BIG_NUMBER = /^[+-]?\d{1,4096}$/;
const DOUBLE = /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/;

/**
 * An incremental parser for RESP2 and RESP3 replies. The stream can be split into chunks at any byte. No byte is parsed
 * twice, so the cost of a chunk depends on its own length, not on the length of the reply that it belongs to.
 *
 * @example
 * ```ts
 * import { RespReplyParser } from "@sherd/client/protocol";
 *
 * const parser = new RespReplyParser();
 * parser.push(Buffer.from("+OK\r\n:4")); // ["OK"]
 * parser.push(Buffer.from("2\r\n")); // [42]
 * ```
 */
export class RespReplyParser {
  /** The input buffer. `#bytes[#at .. #end)` has not been parsed yet. */
  #bytes: Uint8Array = EMPTY;
  #at = 0;
  #end = 0;
  /** True if `#bytes` is the parser's own buffer, which it may append to. Otherwise it is the caller's chunk. */
  #owned = false;
  /** Where the search for CRLF resumes, so that a line that arrives in pieces is not rescanned from its start. */
  #searched = 0;
  /** The length of the bulk string whose header has been read, or -1 if there is none. */
  #bulkBytes = -1;
  #bulkType = 0;
  readonly #open: OpenAggregate[] = [];
  #failed: RespProtocolError | undefined;

  /**
   * Parses a chunk and returns the replies that it completes. The caller may reuse the chunk afterwards.
   *
   * @throws `RespProtocolError` on invalid input, and on every later call.
   */
  push(chunk: Uint8Array): RespValue[] {
    if (this.#failed !== undefined) throw this.#failed;
    this.#append(chunk);
    const replies: RespValue[] = [];
    try {
      while (this.#element(replies)) {
        // Each iteration consumes one header, string or scalar.
      }
    } catch (error) {
      if (error instanceof RespProtocolError) this.#failed = error;
      throw error;
    }
    this.#keepRest();
    return replies;
  }

  #append(chunk: Uint8Array): void {
    const rest = this.#end - this.#at;
    if (rest === 0) {
      this.#bytes = chunk;
      this.#at = 0;
      this.#end = chunk.length;
      this.#owned = false;
      this.#searched = 0;
      return;
    }
    // `#keepRest` has moved the unparsed bytes to the front of the parser's own buffer.
    const needed = this.#end + chunk.length;
    if (needed > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, this.#end));
      this.#bytes = grown;
    }
    this.#bytes.set(chunk, this.#end);
    this.#end = needed;
  }

  /** Copies the unparsed bytes to the front of the parser's own buffer, because the caller may reuse its chunk. */
  #keepRest(): void {
    const rest = this.#end - this.#at;
    if (rest === 0) {
      this.#bytes = EMPTY;
      this.#owned = false;
      this.#searched = 0;
    } else if (!this.#owned) {
      this.#bytes = this.#bytes.slice(this.#at, this.#end);
      this.#owned = true;
      this.#searched = Math.max(0, this.#searched - this.#at);
    } else if (this.#at > 0) {
      this.#bytes.copyWithin(0, this.#at, this.#end);
      this.#searched = Math.max(0, this.#searched - this.#at);
    }
    this.#at = 0;
    this.#end = rest;
  }

  /** Consumes one element. Returns false if the element is incomplete. */
  #element(replies: RespValue[]): boolean {
    if (this.#bulkBytes >= 0) return this.#bulk(replies);
    const lineEnd = this.#lineEnd();
    if (lineEnd < 0) return false;
    const bytes = this.#bytes;
    const type = bytes[this.#at] as number;
    const from = this.#at + 1;
    this.#at = lineEnd + 2;
    this.#searched = this.#at;
    switch (type) {
      case 0x2b: // +
        this.#emit(simple(bytes, from, lineEnd), replies);
        return true;
      case 0x2d: // -
        this.#emit(new RespError(text(bytes, from, lineEnd)), replies);
        return true;
      case 0x3a: // :
        this.#emit(integer(bytes, from, lineEnd), replies);
        return true;
      case 0x24: // $
      case 0x3d: // =
      case 0x21: // !
        this.#bulkHeader(type, size(bytes, from, lineEnd, BULK_BYTES_MAX), replies);
        return true;
      case 0x2a: // *
      case 0x7e: // ~
        this.#aggregate("array", size(bytes, from, lineEnd, ITEMS_MAX), replies);
        return true;
      case 0x25: // %
        this.#aggregate("map", size(bytes, from, lineEnd, ITEMS_MAX) * 2, replies);
        return true;
      case 0x3e: // >
        this.#aggregate("push", size(bytes, from, lineEnd, ITEMS_MAX), replies);
        return true;
      case 0x7c: // |
        this.#aggregate("attribute", size(bytes, from, lineEnd, ITEMS_MAX) * 2, replies);
        return true;
      default:
        this.#emit(scalar(type, text(bytes, from, lineEnd)), replies);
        return true;
    }
  }

  /** Returns the index of the CR that ends the line at `#at`, or -1 if the line is incomplete. */
  #lineEnd(): number {
    const bytes = this.#bytes;
    let at = Math.max(this.#searched, this.#at + 1);
    while (at + 1 < this.#end && !(bytes[at] === CR && bytes[at + 1] === LF)) at += 1;
    if (at - this.#at > LINE_BYTES_MAX) throw new RespProtocolError(`a line is longer than ${LINE_BYTES_MAX} bytes`);
    this.#searched = at;
    return at + 1 < this.#end ? at : -1;
  }

  #bulkHeader(type: number, length: number, replies: RespValue[]): void {
    if (length < 0) {
      this.#emit(null, replies);
      return;
    }
    this.#bulkBytes = length;
    this.#bulkType = type;
  }

  #bulk(replies: RespValue[]): boolean {
    const length = this.#bulkBytes;
    const end = this.#at + length;
    if (this.#end < end + 2) return false;
    if (this.#bytes[end] !== CR || this.#bytes[end + 1] !== LF) {
      throw new RespProtocolError("a bulk string does not end at its declared length");
    }
    const bytes = this.#bytes.slice(this.#at, end);
    this.#at = end + 2;
    this.#searched = this.#at;
    this.#bulkBytes = -1;
    if (this.#bulkType === 0x24) this.#emit(bytes, replies);
    else if (this.#bulkType === 0x21) this.#emit(new RespError(decoder.decode(bytes)), replies);
    // A verbatim string starts with its format and a colon, such as `txt:`.
    else this.#emit(decoder.decode(bytes.subarray(4)), replies);
    return true;
  }

  #aggregate(type: Aggregate, items: number, replies: RespValue[]): void {
    if (items < 0) {
      this.#emit(null, replies);
      return;
    }
    if (this.#open.length >= DEPTH_MAX) throw new RespProtocolError(`a reply nests deeper than ${DEPTH_MAX}`);
    const open: OpenAggregate = { type, missing: items, items: [] };
    if (open.missing > 0) this.#open.push(open);
    else if (type !== "attribute") this.#emit(finishAggregate(open), replies);
  }

  /** Adds a complete value to the innermost open aggregate, and closes every aggregate that this completes. */
  #emit(value: RespValue, replies: RespValue[]): void {
    let done = value;
    for (;;) {
      const open = this.#open.at(-1);
      if (open === undefined) {
        replies.push(done);
        return;
      }
      open.items.push(done);
      open.missing -= 1;
      if (open.missing > 0) return;
      this.#open.pop();
      // Attributes are metadata for the next value. This parser discards them.
      if (open.type === "attribute") return;
      done = finishAggregate(open);
    }
  }
}

function finishAggregate(open: OpenAggregate): RespValue {
  if (open.type === "push") return new RespPush(open.items);
  if (open.type !== "map") return open.items;
  const entries: (readonly [RespValue, RespValue])[] = [];
  for (let i = 0; i < open.items.length; i += 2) {
    entries.push([open.items[i] as RespValue, open.items[i + 1] as RespValue]);
  }
  return new RespMap(entries);
}

const text = (bytes: Uint8Array, from: number, to: number): string => decoder.decode(bytes.subarray(from, to));

function isText(bytes: Uint8Array, from: number, to: number, ascii: string): boolean {
  if (to - from !== ascii.length) return false;
  for (let i = 0; i < ascii.length; i += 1) if (bytes[from + i] !== ascii.charCodeAt(i)) return false;
  return true;
}

/** The most frequent replies need no decoder. */
const simple = (bytes: Uint8Array, from: number, to: number): string =>
  isText(bytes, from, to, "OK") ? "OK" : isText(bytes, from, to, "QUEUED") ? "QUEUED" : text(bytes, from, to);

/** Fast path: parses 1 to 15 decimal digits without creating a string. Returns -1 for any other input. */
function digits(bytes: Uint8Array, from: number, to: number): number {
  if (to === from || to - from > 15) return -1;
  let value = 0;
  for (let i = from; i < to; i += 1) {
    const digit = (bytes[i] as number) - 0x30;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}

/** Parses a length or a count. The value -1 is RESP2's null. */
function size(bytes: Uint8Array, from: number, to: number, max: number): number {
  const value = digits(bytes, from, to);
  if (value >= 0 && value <= max) return value;
  const line = text(bytes, from, to);
  if (line === "-1") return -1;
  throw new RespProtocolError(`a length is invalid or too large: ${JSON.stringify(line.slice(0, 32))}`);
}

function integer(bytes: Uint8Array, from: number, to: number): number | bigint {
  const small = digits(bytes, from, to);
  if (small >= 0) return small;
  const line = text(bytes, from, to);
  if (!INTEGER.test(line)) throw new RespProtocolError(`an integer is malformed: ${JSON.stringify(line.slice(0, 32))}`);
  const value = Number(line);
  return Number.isSafeInteger(value) ? value : BigInt(line);
}

function scalar(type: number, line: string): RespValue {
  switch (type) {
    case 0x5f: // _
      if (line === "") return null;
      break;
    case 0x23: // #
      if (line === "t") return true;
      if (line === "f") return false;
      break;
    case 0x2c: // ,
      if (DOUBLE.test(line)) return Number(line);
      if (line === "inf" || line === "+inf") return Number.POSITIVE_INFINITY;
      if (line === "-inf") return Number.NEGATIVE_INFINITY;
      if (line === "nan") return Number.NaN;
      break;
    case 0x28: // (
      if (BIG_NUMBER.test(line)) return BigInt(line);
      break;
  }
  throw new RespProtocolError(
    `a reply is malformed: type byte ${type}, followed by ${JSON.stringify(line.slice(0, 32))}`,
  );
}

shareClasses({ RespError, RespMap, RespPush, RespProtocolError });
