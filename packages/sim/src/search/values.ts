/** The values of the workload's keys, and their decoder, which follows docs/formats/values.md. */

import { concatBytes, latin1 } from "sherd/core/base";

export interface Value {
  readonly type: "hash" | "json";
  /** A hash's fields, or the members of a JSON object. */
  readonly members: Readonly<Record<string, unknown>>;
}

export interface StoredValue extends Value {
  /** The expiry times of a hash's fields that have a TTL. */
  readonly fieldExpiries: Readonly<Record<string, number>>;
}

/** Returns a page of the value with this id. */
export type PageOf = (id: number, page: number) => Uint8Array;

const [HASH, JSON_DOCUMENT] = [2, 8];
const [HAS_ID, HAS_FIELD_TTLS] = [1, 4];
const [FIELD_HAS_TTL, FIELD_HAS_ORDINAL] = [1, 2];
const ROOT_PAGE = 1;
const FIRST_CHUNK_PAGE = 16;
const FIRST_DATA_PAGE: number = 2 ** 20;
const SUMMARIES_AT = 54;
const SUMMARY_BYTES = 12;
/** A document with pages ends with its length and its page size. */
const TRAILER_BYTES = 5;

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Returns undefined for the rows of other types. */
export function decodeValue(kind: number, payload: Uint8Array, pageOf: PageOf): StoredValue | undefined {
  const page = (number: number): Uint8Array => pageOf(Number(viewOf(payload).getBigUint64(1, true)), number);
  if (kind === HASH) return decodeHash(payload, page);
  if (kind !== JSON_DOCUMENT) return undefined;
  return { type: "json", members: JSON.parse(textOf(payload, page)) as Value["members"], fieldExpiries: {} };
}

function textOf(payload: Uint8Array, page: (number: number) => Uint8Array): string {
  if (payload[0] === 0) return latin1(payload.subarray(2));
  const length = viewOf(payload).getUint32(payload.length - TRAILER_BYTES, true);
  const isChunked = payload.at(-1) === 0;
  let text = "";
  for (let at = 0; text.length < length; at += 1) {
    const chunk = payload[SUMMARIES_AT + at * SUMMARY_BYTES] as number;
    text += latin1(page(isChunked ? FIRST_CHUNK_PAGE + chunk : FIRST_DATA_PAGE + at));
  }
  return text.slice(0, length);
}

function decodeHash(payload: Uint8Array, page: (number: number) => Uint8Array): StoredValue {
  const flags = payload[0] as number;
  const rootAt = 2 + ((flags & HAS_ID) === 0 ? 0 : 12) + ((flags & HAS_FIELD_TTLS) === 0 ? 0 : 8);
  const leafBytes = viewOf(payload).getUint16(rootAt, true);
  const root = leafBytes === 0 ? page(ROOT_PAGE) : payload.subarray(rootAt + 2, rootAt + 2 + leafBytes);
  const [members, fieldExpiries]: [Record<string, string>, Record<string, number>] = [{}, {}];
  for (const [name, field] of entriesOf(root, page)) {
    const header = field[0] as number;
    const expiryAt = (header & FIELD_HAS_ORDINAL) === 0 ? 1 : 2;
    const hasTtl = (header & FIELD_HAS_TTL) !== 0;
    if (hasTtl) fieldExpiries[name] = Number(viewOf(field).getBigUint64(expiryAt));
    members[name] = latin1(field.subarray(expiryAt + (hasTtl ? 8 : 0)));
  }
  return { type: "hash", members, fieldExpiries };
}

function overflowOf(body: DataView, page: (number: number) => Uint8Array): Uint8Array {
  const [length, first] = [body.getUint32(6, true), body.getUint32(10, true)];
  const pages = Array.from({ length: Math.ceil(length / page(first).length) }, (_, at) => page(first + at));
  return concatBytes(pages);
}

/** Names are short here, so they are always inline. */
function* entriesOf(bytes: Uint8Array, page: (number: number) => Uint8Array): Generator<[string, Uint8Array]> {
  const view = viewOf(bytes);
  const [isLeaf, keyBytes, count] = [bytes[0] === 0, bytes[1] as number, view.getUint16(2, true)];
  const headerAt = (entry: number): number => 4 + entry * (keyBytes + (isLeaf ? 2 : 10));
  const bodyAt = (entry: number): number =>
    entry === count ? bytes.length : headerAt(count) + view.getUint16(headerAt(entry) + keyBytes, true);
  for (let entry = 0; entry < count; entry += 1) {
    if (!isLeaf) {
      yield* entriesOf(page(view.getUint32(headerAt(entry) + keyBytes + 2, true)), page);
      continue;
    }
    const body = bytes.subarray(bodyAt(entry), bodyAt(entry + 1));
    const [nameBytes, hasOverflow] = [body[0] as number, body[1] !== 0];
    const nameAt = hasOverflow ? 14 : 2;
    const value = hasOverflow ? overflowOf(viewOf(body), page) : body.subarray(nameAt + nameBytes);
    yield [latin1(body.subarray(nameAt, nameAt + nameBytes)), value];
  }
}
