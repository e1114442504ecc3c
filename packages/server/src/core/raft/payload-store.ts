import {
  assert,
  ByteWriter,
  counterStart,
  markImmutable,
  UNSHARED_MESSAGE_BYTES_MIN,
  ZeroCopyWriter,
} from "../base/index.ts";
import { writeVarint } from "./varint.ts";

/** The protobuf tags (field number and wire type) of the relevant fields of `eraftpb.Message` and `eraftpb.Entry`. */
const Tag = { entries: 0x3a, entryType: 0x08, data: 0x22, context: 0x32 } as const;
const WireType = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;

/**
 * In an entry whose payload is stored here, `data` holds the payload's u64 id and u32 length, and `context` is the byte
 * 1.
 */
const PLACEHOLDER_BYTES = 12;
const PLACEHOLDER_FIELDS_BYTES = 2 + PLACEHOLDER_BYTES + 3;

const TWO_32 = 0x1_0000_0000;

/**
 * Stores large entry payloads outside the Raft core, which refers to them by id. The Raft core would otherwise copy
 * each payload about a dozen times, into memory that is never released. It reports when a payload is no longer needed.
 */
export class PayloadStore {
  readonly #bytesMin: number;
  readonly #data: Map<number, Uint8Array> = new Map();
  #next: number = 1 + counterStart("payload id", 10);
  #announcedBelow: number = this.#next;

  /** Payloads shorter than `bytesMin` are passed into the Raft core. */
  constructor(bytesMin: number) {
    this.#bytesMin = bytesMin;
  }

  get count(): number {
    return this.#data.size;
  }

  /** Returns whether a payload of this size is stored here, and so whether a message of this size can contain one. */
  isExternal(bytes: number): boolean {
    return bytes >= this.#bytesMin;
  }

  /** Stores a payload and returns its id. The caller must never modify the payload. */
  add(data: Uint8Array): number {
    const id = this.#next;
    this.#next = id + 1;
    markImmutable(data);
    this.#data.set(id, data);
    return id;
  }

  get(id: number): Uint8Array {
    const data = this.#data.get(id);
    assert(data !== undefined, "the Raft core does not refer to a payload that it has released");
    return data;
  }

  drop(id: number): void {
    this.#data.delete(id);
  }

  /** Returns the range of ids added since the last call, or undefined if there are none. */
  takeNew(): { readonly first: number; readonly end: number } | undefined {
    if (this.#announcedBelow === this.#next) return undefined;
    const first = this.#announcedBelow;
    this.#announcedBelow = this.#next;
    return { first, end: this.#next };
  }

  /**
   * Stores the large payloads of an incoming message, and returns the message with placeholders instead. A payload is
   * copied, because the transport reuses its buffers, unless it is so large that its message has a buffer of its own.
   *
   * Returns undefined if the message has no large payload or is not encoded the way replicas encode it. The caller then
   * passes the original to the Raft core, which validates it.
   */
  extractPayloads(message: Uint8Array): Uint8Array | undefined {
    const out = new ByteWriter();
    const fields = new Fields(message, 0, message.length);
    let copiedTo = 0;
    const large: { readonly entry: EntryFields; readonly from: number }[] = [];
    while (fields.next()) {
      if (fields.tag !== Tag.entries) continue;
      const entry = readEntry(message, fields.valueFrom, fields.to);
      if (entry === undefined || entry.hasContext) return undefined;
      if (entry.normal && entry.dataTo === fields.to && this.isExternal(entry.dataTo - entry.dataFrom)) {
        large.push({ entry, from: fields.from });
      }
    }
    if (fields.malformed || large.length === 0) return undefined;
    for (const { entry, from } of large) {
      out.bytes(message.subarray(copiedTo, from));
      copiedTo = entry.dataTo;
      const data = message.subarray(entry.dataFrom, entry.dataTo);
      const id = this.add(data.length > UNSHARED_MESSAGE_BYTES_MIN ? data : data.slice());
      out.u8(Tag.entries);
      writeVarint(out, entry.dataAt - entry.from + PLACEHOLDER_FIELDS_BYTES);
      out.bytes(message.subarray(entry.from, entry.dataAt));
      out.u8(Tag.data);
      out.u8(PLACEHOLDER_BYTES);
      out.u64(id);
      out.u32(entry.dataTo - entry.dataFrom);
      out.u8(Tag.context);
      out.u8(1);
      out.u8(1);
    }
    out.bytes(message.subarray(copiedTo));
    return out.view();
  }

  /** Replaces the placeholders in an outgoing message with their payloads, and returns the message in parts. */
  restorePayloads(message: Uint8Array): readonly Uint8Array[] {
    const out = new ZeroCopyWriter(message.length);
    const fields = new Fields(message, 0, message.length);
    let copiedTo = 0;
    while (fields.next()) {
      if (fields.tag !== Tag.entries) continue;
      const entry = readEntry(message, fields.valueFrom, fields.to);
      if (entry?.hasContext !== true) continue;
      const data = this.get(readU64(message, entry.dataFrom));
      out.bytes(message.subarray(copiedTo, fields.from));
      copiedTo = entry.to;
      out.u8(Tag.entries);
      writeVarint(out, entry.dataAt - entry.from + 1 + varintBytes(data.length) + data.length);
      out.bytes(message.subarray(entry.from, entry.dataAt));
      out.u8(Tag.data);
      writeVarint(out, data.length);
      out.bytes(data);
    }
    out.bytes(message.subarray(copiedTo));
    return out.parts();
  }
}

interface EntryFields {
  readonly from: number;
  readonly to: number;
  readonly normal: boolean;
  readonly hasContext: boolean;
  /**
   * The offset of the last `data` field's tag, and the range of its value. All three are 0 if there is no such field.
   */
  readonly dataAt: number;
  readonly dataFrom: number;
  readonly dataTo: number;
}

/** Returns undefined if the entry is malformed. */
function readEntry(bytes: Uint8Array, from: number, to: number): EntryFields | undefined {
  const entry = { from, to, normal: true, hasContext: false, dataAt: 0, dataFrom: 0, dataTo: 0 };
  const fields = new Fields(bytes, from, to);
  while (fields.next()) {
    if (fields.tag === Tag.entryType) entry.normal = false;
    else if (fields.tag === Tag.context) entry.hasContext = true;
    else if (fields.tag === Tag.data) {
      entry.dataAt = fields.from;
      entry.dataFrom = fields.valueFrom;
      entry.dataTo = fields.to;
    }
  }
  return fields.malformed ? undefined : entry;
}

/** Iterates over the fields of a protobuf message. An unknown wire type counts as malformed. */
class Fields {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;
  malformed = false;
  /** The current field's tag, its start, the start of its value (after any length prefix), and its end. */
  tag = 0;
  from = 0;
  valueFrom = 0;
  to = 0;

  constructor(bytes: Uint8Array, from: number, to: number) {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = to;
    this.to = from;
  }

  /** Advances to the next field. Returns false at the end of the message or at a malformed field. */
  next(): boolean {
    if (this.#at === this.#end) return false;
    this.from = this.#at;
    const tag = this.#varint();
    // A multi-byte tag belongs to a field number above 15, so it cannot equal any value of `Tag`.
    this.tag = tag;
    this.valueFrom = this.#at;
    const type = tag % 8;
    if (type === WireType.varint) this.#varint();
    else if (type === WireType.fixed64) this.#at += 8;
    else if (type === WireType.fixed32) this.#at += 4;
    else if (type === WireType.bytes) {
      const length = this.#varint();
      this.valueFrom = this.#at;
      this.#at += length;
    } else this.malformed = true;
    if (this.#at > this.#end) this.malformed = true;
    this.to = this.#at;
    return !this.malformed;
  }

  #varint(): number {
    let value = 0;
    for (let scale = 1, count = 0; count < VARINT_BYTES_MAX; scale *= 128, count += 1) {
      const byte = this.#at < this.#end ? (this.#bytes[this.#at] as number) : undefined;
      if (byte === undefined) break;
      this.#at += 1;
      value += (byte % 128) * scale;
      if (byte < 128) return value;
    }
    this.malformed = true;
    return 0;
  }
}

const VARINT_BYTES_MAX = 10;

function varintBytes(value: number): number {
  let bytes = 1;
  for (let left = value; left >= 128; left = Math.floor(left / 128)) bytes += 1;
  return bytes;
}

function readU64(bytes: Uint8Array, at: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, 8);
  return view.getUint32(4, true) * TWO_32 + view.getUint32(0, true);
}
