import {
  ByteWriter,
  copyPart,
  digitsOf,
  KIB,
  LEVEL_NEWEST,
  type Level,
  putDigits,
  unreachable,
  utf8Bytes,
} from "../../base/index.ts";
import { type Aggregate, ChunkedBulk, doubleText, NIL, OK, ONE, Packed, type Reply, ZERO } from "../commands/index.ts";
import { sendChunks } from "./send-chunks.ts";

/**
 * A value of at least this size is given to the socket without a copy. Smaller values are cheaper to copy into one
 * buffer.
 */
export const REPLY_UNCOPIED_BYTES_MIN: number = 32 * KIB;

const CR = 0x0d;
const LF = 0x0a;
const DIGIT_ZERO = 0x30;
const DOLLAR = 0x24;
const COLON = 0x3a;
const PLUS = 0x2b;
const MINUS = 0x2d;
const COMMA = 0x2c;
const STAR = 0x2a;
const TILDE = 0x7e;
const PERCENT = 0x25;

const WIRE_OK = utf8Bytes("+OK\r\n");
const WIRE_NIL_2 = utf8Bytes("$-1\r\n");
const WIRE_NIL_ARRAY_2 = utf8Bytes("*-1\r\n");
const WIRE_NIL_3 = utf8Bytes("_\r\n");
const WIRE_PAIR = utf8Bytes("*2\r\n");
const WIRE_ZERO = utf8Bytes(":0\r\n");
const WIRE_ONE = utf8Bytes(":1\r\n");

export type RespVersion = 2 | 3;

/**
 * Encodes one connection's replies as RESP, and buffers them until the connection writes them to its socket.
 *
 * Small replies are copied into one buffer, which is reused. A large value is not copied: the output then becomes a
 * list of buffers, one of which is a view of the value.
 *
 * Some commands on collections return a `Packed` reply, whose items are already encoded as RESP2. The writer adds only
 * the header, unless the client uses RESP3 and the items look different there. A large `Packed` reply comes in chunks:
 * its `leadingChunks`, followed by its `bytes`.
 */
export class ReplyWriter {
  resp: RespVersion = 2;
  /** The format level whose text doubles get. Only a script needs an older one. */
  level: Level = LEVEL_NEWEST;
  /** The buffer to which new output is appended. */
  #buffer: ByteWriter = new ByteWriter(OUTPUT_BYTES_INITIAL);
  /** The connection's own buffer, while `#buffer` is from the pool. */
  #kept: ByteWriter | undefined;
  /** The output that precedes `#buffer`: full buffers, views of large values, and a copy of the output before each view. */
  #finished: (ByteWriter | Uint8Array | ChunkedBulk)[] = [];
  #finishedBytes = 0;
  #finishedSpareBytes = 0;

  get length(): number {
    return this.#finishedBytes + this.#buffer.length;
  }

  /** The allocated size of the output buffers, of which `length` bytes are used. */
  get capacityBytes(): number {
    return this.#finishedBytes + this.#finishedSpareBytes + this.#buffer.raw.length + (this.#kept?.raw.length ?? 0);
  }

  /**
   * Passes all output to `send`, in order. `send` returns true if the writer may reuse the buffer, and false if the
   * socket still needs it. Views of large values are safe either way, because the store never changes bytes that a
   * reply refers to.
   */
  sendTo(send: (bytes: Uint8Array) => boolean): void {
    if (this.#finished.length > 0) {
      const finished = this.#finished;
      this.#finished = [];
      this.#finishedBytes = 0;
      this.#finishedSpareBytes = 0;
      for (const part of finished) {
        if (part instanceof ChunkedBulk) sendChunks(part.chunks, send);
        else if (!(part instanceof ByteWriter)) send(part);
        else if (send(part.view())) addToPool(part);
      }
    }
    if (this.#buffer.length === 0) return;
    const isReusable = send(this.#buffer.view());
    if (isReusable && this.#buffer.raw.length <= OUTPUT_BYTES_KEPT) return this.#buffer.reset();
    if (isReusable) addToPool(this.#buffer);
    this.#buffer = this.#kept ?? new ByteWriter(OUTPUT_BYTES_INITIAL);
    this.#kept = undefined;
  }

  /** Copies all output to `target` at offset `at`, and empties the writer. A short reply needs no allocation. */
  moveTo(target: Uint8Array, at: number): void {
    const { raw, length } = this.#buffer;
    if (this.#finished.length === 0 && raw.length <= OUTPUT_BYTES_KEPT) {
      copyPart(target, at, raw, 0, length);
      return this.#buffer.reset();
    }
    let next = at;
    this.sendTo((bytes) => {
      target.set(bytes, next);
      next += bytes.length;
      return true;
    });
  }

  /**
   * Call this before a value is appended. Output beyond OUTPUT_BYTES_KEPT goes into buffers from the pool, one after the
   * other, because growing a large buffer for each write would cause full garbage collections.
   */
  #makeRoom(bytes: number): void {
    const buffer = this.#buffer;
    const capacity = buffer.raw.length;
    const needed = buffer.length + bytes + HEADERS_BYTES;
    if (needed <= capacity || needed <= OUTPUT_BYTES_KEPT) return;
    const pooledBytes = bufferPool.at(-1)?.raw.length ?? 0;
    if (Math.max(needed, 2 * capacity) > POOLED_BYTES_MAX && buffer.length > 0) {
      this.#finished.push(buffer);
      this.#finishedBytes += buffer.length;
      this.#finishedSpareBytes += capacity - buffer.length;
      this.#buffer = (pooledBytes >= bytes + HEADERS_BYTES && bufferPool.pop()) || new ByteWriter(POOLED_BYTES_MAX);
    } else if (pooledBytes >= needed) {
      this.#buffer = bufferPool.pop() as ByteWriter;
      this.#buffer.bytes(buffer.view());
      buffer.reset();
      if (capacity <= OUTPUT_BYTES_KEPT) this.#kept = buffer;
    }
  }

  /** Appends a reply. The most frequent replies, such as the OK of SET, are tested first. */
  reply(reply: Reply): void {
    if (reply === OK) this.#buffer.bytes(WIRE_OK);
    else if (reply instanceof ChunkedBulk) this.#largeBulk(reply);
    else if (reply.type === "bulk") this.#bulk(reply.bytes);
    else if (reply === NIL) this.#nil();
    else if (reply === ONE) this.#buffer.bytes(WIRE_ONE);
    else if (reply === ZERO) this.#buffer.bytes(WIRE_ZERO);
    else if (reply instanceof Packed && (this.resp === 2 || !reply.differsInResp3)) this.#packed(reply);
    else if (reply instanceof Packed && reply.type === "pairs" && reply.leadingChunks.length === 0)
      this.#packedPairs(reply);
    else this.#otherReply(reply);
  }

  #packed({ type, count, leadingChunks, bytes }: Packed): void {
    this.aggregateHeader(type, count);
    for (const part of leadingChunks) this.encoded(part);
    this.encoded(bytes);
  }

  /** Starts an aggregate of `count` items, in which a key and its value count as two. The caller adds the items. */
  aggregateHeader(type: Aggregate["type"], count: number): void {
    if (this.resp === 2) this.#header(STAR, type === "mapOrPairs" ? count / 2 : count);
    else if (type === "array") this.#header(STAR, count);
    else if (type === "set") this.#header(TILDE, count);
    else this.#header(type === "pairs" ? STAR : PERCENT, count / 2);
  }

  /** Starts a bulk string. The caller adds its bytes and the line ending. */
  bulkHeader(length: number): void {
    this.#header(DOLLAR, length);
  }

  /** Converts packed members and scores to RESP3, where each pair is an array and the score is a double. */
  #packedPairs({ count, bytes }: Packed): void {
    const out = this.#buffer;
    this.#header(STAR, count / 2);
    // A double's prefix is never longer than the bulk string header that it replaces.
    const first = out.skip(bytes.length + (count / 2) * WIRE_PAIR.length);
    const { raw } = out;
    let to = first;
    for (let at = 0; at < bytes.length; ) {
      for (const byte of WIRE_PAIR) raw[to++] = byte;
      const member = bulkIn(bytes, at);
      for (; at < member.end; at += 1) raw[to++] = bytes[at] as number;
      const score = bulkIn(bytes, at);
      raw[to++] = COMMA;
      for (at = score.from; at < score.end; at += 1) raw[to++] = bytes[at] as number;
    }
    out.rewind(to);
  }

  /** Appends a line that consists of a type byte and a number, such as `*3`. */
  #header(type: number, value: number): void {
    const out = this.#buffer;
    const digits = digitsOf(value);
    const at = out.skip(digits + 3);
    out.raw[at] = type;
    putNumberLine(out.raw, at + 1, digits, value);
  }

  /** Appends bytes that are already encoded, such as a message for several connections. Large parts are not copied. */
  encoded(bytes: Uint8Array, uncopiedBytesMin: number = REPLY_UNCOPIED_BYTES_MIN): void {
    if (bytes.length >= uncopiedBytesMin) return this.#appendUncopied(bytes);
    this.#makeRoom(bytes.length);
    this.#buffer.bytes(bytes);
  }

  #otherReply(reply: Reply): void {
    switch (reply.type) {
      case "simple":
        return this.#line(PLUS, reply.text);
      case "error":
        // A script may return an error that is a single word.
        return this.#line(MINUS, reply.text === "" ? reply.kind : `${reply.kind} ${reply.text}`);
      case "nil":
        return this.#nil();
      case "nilArray":
        return this.#buffer.bytes(this.resp === 3 ? WIRE_NIL_3 : WIRE_NIL_ARRAY_2);
      case "integer":
        return this.#integer(reply.value);
      case "bulk":
        return this.#bulk(reply.bytes);
      case "array":
        return this.#items("*", reply.items);
      case "push":
        return this.#items(this.resp === 3 ? ">" : "*", reply.items);
      case "byProtocol":
        return this.reply(reply.items[this.resp === 2 ? 0 : 1]);
      case "consecutiveReplies":
        for (const each of reply.replies) this.reply(each);
        return;
      case "set":
        return this.#items(this.resp === 3 ? "~" : "*", reply.items);
      case "map":
        this.#text(this.resp === 3 ? `%${reply.entries.length}\r\n` : `*${reply.entries.length * 2}\r\n`);
        for (const [key, value] of reply.entries) {
          this.reply(key);
          this.reply(value);
        }
        return;
      case "pairs":
        return this.#pairs(reply.entries);
      case "mapOrPairs":
        if (this.resp === 3) return this.#otherReply({ type: "map", entries: reply.entries });
        this.#text(`*${reply.entries.length}\r\n`);
        for (const items of reply.entries) this.#items("*", items);
        return;
      case "double":
        return this.#double(reply.value, reply.decimals);
      case "boolean":
        if (this.resp === 3) return this.#text(reply.value ? "#t\r\n" : "#f\r\n");
        return this.reply(reply.value ? ONE : ZERO);
      case "bigNumber":
        return this.resp === 3 ? this.#text(`(${reply.text}\r\n`) : this.#bulk(utf8Bytes(reply.text));
      case "verbatim": {
        const text = utf8Bytes(reply.text);
        if (this.resp === 2) return this.#bulk(text);
        this.#text(`=${text.length + 4}\r\n${reply.format}:`);
        this.#buffer.bytes(text);
        return this.#text("\r\n");
      }
      default:
        return unreachable(reply);
    }
  }

  #nil(): void {
    this.#buffer.bytes(this.resp === 3 ? WIRE_NIL_3 : WIRE_NIL_2);
  }

  #items(type: string, items: readonly Reply[]): void {
    this.#text(`${type}${items.length}\r\n`);
    for (const item of items) this.reply(item);
  }

  #bulk(bytes: Uint8Array): void {
    const length = bytes.length;
    if (length >= REPLY_UNCOPIED_BYTES_MIN) return this.#largeBulk(bytes);
    this.#makeRoom(length);
    const out = this.#buffer;
    const digits = digitsOf(length);
    let at = out.skip(digits + length + 5);
    const raw = out.raw;
    raw[at] = DOLLAR;
    at = putNumberLine(raw, at + 1, digits, length);
    raw.set(bytes, at);
    at += length;
    raw[at] = CR;
    raw[at + 1] = LF;
  }

  #largeBulk(bytes: Uint8Array | ChunkedBulk): void {
    this.bulkHeader(bytes.length);
    this.#appendUncopied(bytes);
    this.#text("\r\n");
  }

  #appendUncopied(bytes: Uint8Array | ChunkedBulk): void {
    if (this.#buffer.length > 0) this.#finished.push(this.#buffer.copy());
    this.#finished.push(bytes);
    this.#finishedBytes += this.#buffer.length + bytes.length;
    this.#buffer.reset();
  }

  #integer(value: number | bigint): void {
    if (typeof value === "bigint" || value < 0 || value > 0xffff_ffff) return this.#text(`:${value}\r\n`);
    this.#header(COLON, value);
  }

  #pairs(entries: readonly (readonly [Reply, Reply])[]): void {
    this.#text(`*${this.resp === 3 ? entries.length : entries.length * 2}\r\n`);
    for (const pair of entries) {
      if (this.resp === 3) this.#text("*2\r\n");
      for (const one of pair) this.reply(one);
    }
  }

  #double(value: number, decimals?: number): void {
    if (Number.isSafeInteger(value) && value >= 0) return this.#integralDouble(value);
    const text = doubleText(value, this.level, decimals);
    if (this.resp === 3) return this.#text(`,${text}\r\n`);
    this.#header(DOLLAR, text.length);
    this.#text(`${text}\r\n`);
  }

  #integralDouble(value: number): void {
    if (this.resp === 3) return this.#header(COMMA, value);
    const digits = digitsOf(value);
    this.#header(DOLLAR, digits);
    const out = this.#buffer;
    const at = out.skip(digits + 2);
    putNumberLine(out.raw, at, digits, value);
  }

  /** Appends a simple string or an error. Line breaks become spaces, because a line break would end the reply early. */
  #line(type: number, text: string): void {
    this.#buffer.u8(type);
    this.#text(text.includes("\r") || text.includes("\n") ? text.replace(/[\r\n]/g, " ") : text);
    this.#text("\r\n");
  }

  #text(text: string): void {
    const out = this.#buffer;
    if (text.length > SHORT_TEXT_MAX) return out.bytes(utf8Bytes(text));
    const before = out.length;
    const at = out.skip(text.length);
    const { raw } = out;
    for (let i = 0; i < text.length; i += 1) {
      const code = text.charCodeAt(i);
      if (code > ASCII_MAX) {
        out.rewind(before);
        return out.bytes(utf8Bytes(text));
      }
      raw[at + i] = code;
    }
  }
}

/** Up to this length, a loop is faster than a call of the UTF-8 encoder. */
const SHORT_TEXT_MAX = 32;
const ASCII_MAX = 0x7f;

const OUTPUT_BYTES_INITIAL = 1024;
/** A connection gives up a buffer that has grown beyond this size, so that idle connections hold little memory. */
const OUTPUT_BYTES_KEPT = 16 * 1024;
/** Such a buffer is pooled if it is at most this large, because growing a new buffer to that size is slow. */
const POOLED_BYTES_MAX = 64 * 1024;
const POOLED_BUFFERS_MAX = 32;
const bufferPool: ByteWriter[] = [];
/** The room that is left behind a value, so that its header and the short replies that follow rarely grow the buffer. */
const HEADERS_BYTES = 256;

function addToPool(buffer: ByteWriter): void {
  const capacity = buffer.raw.length;
  buffer.reset();
  if (capacity > OUTPUT_BYTES_KEPT && capacity <= POOLED_BYTES_MAX && bufferPool.length < POOLED_BUFFERS_MAX)
    bufferPool.push(buffer);
}

/** For the encoded bulk string at `at`, returns the offset of its text and the offset after its final CRLF. */
function bulkIn(bytes: Uint8Array, at: number): { readonly from: number; readonly end: number } {
  let length = 0;
  let from = at + 1;
  for (; bytes[from] !== CR; from += 1) length = length * 10 + (bytes[from] as number) - DIGIT_ZERO;
  return { from: from + 2, end: from + length + 4 };
}

/** Writes the number and a line ending, and returns the position after them. */
function putNumberLine(raw: Uint8Array, at: number, digits: number, value: number): number {
  const end = putDigits(raw, at, digits, value);
  raw[end] = CR;
  raw[end + 1] = LF;
  return end + 2;
}
