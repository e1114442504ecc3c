import { ByteWriter, u16At } from "../../../core/base/index.ts";
import { smallValue } from "../../../core/execution/commands/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import type { DataRecord } from "../record.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { type Chunk, ChunkedValue, fieldExpiryOf } from "../values/value.ts";
import { encodeBytes } from "./json-bytes.ts";
import { skipPlainWords } from "./plain-words.ts";

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const FIRST_PRINTABLE = 0x20;
const LAST_PRINTABLE = 0x7e;
/** Longer bytes are converted by native code, which then outweighs the cost of calling it. */
const COPIED_BYTES_MAX = 16 * 1024;
/** Shorter bytes are copied faster by a loop than by a native call. */
const BULK_COPY_BYTES_MIN = 32;
const FIRST_CAPACITY = 16 * 1024;

/**
 * Collects the lines of keys as UTF-8 (`line.ts` has the other lines). Most keys and members are plain ASCII, and
 * copying their bytes is several times faster than turning each into a string for `JSON.stringify`.
 */
export class LineBuffer {
  #out: ByteWriter;
  /** A view of the writer's array, which the writer replaces when it grows. */
  #words: { readonly raw: Uint8Array; readonly view: DataView } | undefined;

  /** A good estimate saves growing the buffer. */
  constructor(expectedBytes = 0) {
    this.#out = new ByteWriter(FIRST_CAPACITY + expectedBytes);
  }

  get length(): number {
    return this.#out.length;
  }

  /** Returns the bytes so far, and empties the buffer. */
  take(): Uint8Array {
    const bytes = this.#out.view();
    this.#out = new ByteWriter(FIRST_CAPACITY);
    return bytes;
  }

  addText(text: string): void {
    if (text !== "") this.#out.bytes(Buffer.from(text));
  }

  /** A key with its whole value. `opening` is ASCII, and may have further fields, each with its comma. */
  addRecord({ key, value, expiresAtMs }: DataRecord, opening = "{"): void {
    this.#ascii(opening);
    this.#ascii('"key":');
    this.#bytes(key);
    if (value instanceof ChunkedValue) {
      this.#ascii(',"type":"');
      this.#ascii(value.type);
      this.#out.u8(QUOTE);
      if (value.packed !== undefined) this.#packedItems(value.packed);
      else this.#items(value.type, ([] as Chunk).concat(...value.chunks()));
    } else {
      this.#ascii(',"value":');
      this.#bytes(value);
    }
    this.#end(expiresAtMs);
  }

  /** The line of a key whose value follows in chunks. */
  addChunkedKey({ key, expiresAtMs }: DataRecord, type: ValueType, chunkCount: number): void {
    this.#ascii('{"key":');
    this.#bytes(key);
    this.#ascii(`,"type":"${type}","chunks":${chunkCount}`);
    this.#end(expiresAtMs);
  }

  /** Chunks are numbered from 1. `zeros` is the length of the hole before the chunk. */
  addChunk(number: number, type: ValueType, chunk: Chunk, zeros = 0): void {
    this.#ascii(`{"chunk":${number}`);
    if (zeros > 0) this.#ascii(`,"zeros":${zeros}`);
    this.#items(type, chunk);
    this.#end(undefined);
  }

  #end(expiresAtMs: number | undefined): void {
    if (expiresAtMs !== undefined) {
      this.#ascii(',"expiresAtMs":');
      this.#ascii(String(expiresAtMs));
    }
    this.#ascii("}\n");
  }

  #packedItems(packed: Uint8Array): void {
    this.#ascii(',"value":[');
    for (let at = smallValue.HEADER_BYTES; at < packed.length; ) {
      if (at > smallValue.HEADER_BYTES) this.#out.u8(COMMA);
      const from = at + 2;
      at = from + u16At(packed, at);
      this.#bytes(packed, from, at);
    }
    this.#ascii("]");
  }

  #items(type: ValueType, items: Chunk): void {
    this.#ascii(',"value":');
    const { lineForm } = TRANSFER_TYPES[type];
    if (lineForm === "bytes") return this.#bytes(Buffer.concat(items.flat()));
    const isStream = lineForm === "steps";
    this.#ascii("[");
    for (let at = 0; at < items.length; at += 1) {
      const item = items[at] as readonly Uint8Array[];
      if (at > 0) this.#out.u8(COMMA);
      if (isStream) this.#ascii("[");
      // The third part of a hash's field is its expiry time.
      for (let part = 0; part < item.length && (isStream || part < 2); part += 1) {
        if (part > 0) this.#out.u8(COMMA);
        this.#bytes(item[part] as Uint8Array);
      }
      if (isStream) this.#ascii("]");
    }
    this.#ascii("]");
    if (!isStream && items.some(({ length }) => length > 2))
      this.#ascii(`,"fieldsExpireAtMs":[${items.map(fieldExpiryOf).join()}]`);
  }

  /** Writes what `encodeBytes` returns, as JSON. */
  #bytes(bytes: Uint8Array, from = 0, to = bytes.length): void {
    if (to - from > COPIED_BYTES_MAX || !this.#copyIfPlain(bytes, from, to - from))
      this.addText(JSON.stringify(encodeBytes(bytes.subarray(from, to))));
  }

  #copyIfPlain(bytes: Uint8Array, from: number, length: number): boolean {
    const out = this.#out;
    const start = out.skip(length + 2);
    const { raw } = out;
    let at = 0;
    if (length >= BULK_COPY_BYTES_MIN) {
      if (this.#words?.raw !== raw) this.#words = { raw, view: new DataView(raw.buffer) };
      raw.set(length === bytes.length ? bytes : bytes.subarray(from, from + length), start + 1);
      at = skipPlainWords(this.#words.view, start + 1, start + 1 + length) - start - 1;
    }
    for (; at < length; at += 1) {
      const byte = bytes[from + at] as number;
      if (byte < FIRST_PRINTABLE || byte > LAST_PRINTABLE || byte === QUOTE || byte === BACKSLASH) {
        out.rewind(start);
        return false;
      }
      raw[start + 1 + at] = byte;
    }
    raw[start] = QUOTE;
    raw[start + 1 + length] = QUOTE;
    return true;
  }

  #ascii(text: string): void {
    const start = this.#out.skip(text.length);
    const { raw } = this.#out;
    for (let at = 0; at < text.length; at += 1) raw[start + at] = text.charCodeAt(at);
  }
}
