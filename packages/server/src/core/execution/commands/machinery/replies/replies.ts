import {
  type Level,
  latin1Bytes,
  REPLY_OBJECT_BYTES,
  REPLY_OBJECTS_MAX,
  rulesAt,
  utf8Bytes,
} from "../../../../base/index.ts";
import { ONE, type Reply, ZERO } from "../../types.ts";
import { bulkLength } from "./chunked-bulk.ts";
import { Packed } from "./packed.ts";

export const integer = (value: number): Reply => (value === 0 ? ZERO : value === 1 ? ONE : { type: "integer", value });
export const bulk = (bytes: Uint8Array): Reply => ({ type: "bulk", bytes });
export const bulkText = (text: string): Reply => ({ type: "bulk", bytes: utf8Bytes(text) });
/** Works like `bulkText` for ASCII, and is several times as fast for the short text of a number. */
export const bulkAscii = (text: string): Reply => ({ type: "bulk", bytes: latin1Bytes(text) });
export const array = (items: readonly Reply[]): Reply => ({ type: "array", items });
export const byProtocol = (resp2: Reply, resp3: Reply): Reply => ({ type: "byProtocol", items: [resp2, resp3] });
export const mapOf = (entries: readonly (readonly [key: string, value: Reply])[]): Reply => ({
  type: "map",
  entries: entries.map(([key, value]) => [bulkText(key), value] as const),
});
/** Multi-line text that clients display without quoting. */
export const verbatim = (text: string): Reply => ({ type: "verbatim", format: "txt", text });

/** Valkey prints whole numbers up to this size as integers. */
const EXACT_DOUBLE_MAX = 2 ** 62;

/** Returns the text of a score, or of a reply of the type `double`. It depends on the level, because scripts can store it. */
export function doubleText(value: number, level: Level, decimals?: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "nan" : value > 0 ? "inf" : "-inf";
  if (decimals !== undefined) return value.toFixed(decimals).replace(/\.0*$|(?<=\.\d*[1-9])0+$/, "");
  const size = Math.abs(value);
  const isLargeInteger = size > Number.MAX_SAFE_INTEGER && size <= EXACT_DOUBLE_MAX;
  return isLargeInteger && rulesAt(level).keepsDigitsOfScores ? String(BigInt(value)) : String(value);
}

/** An upper bound on the size of a reply apart from its data, in every encoding, including that of stored replies. */
export const REPLY_OVERHEAD_BYTES = 32;

/** REPLY_OVERHEAD_BYTES has room for a simple string or an error prefix of this length. */
const INCLUDED_TEXT_BYTES = 21;
const NOT_ASCII = /[\u0080-\uffff]/;

/** An upper bound on the text's size in UTF-8. */
const textBytes = (text: string): number => (NOT_ASCII.test(text) ? 3 : 1) * text.length;

/**
 * Returns by how many bytes a simple string or an error prefix exceeds INCLUDED_TEXT_BYTES. A script can return very
 * long ones.
 */
const longTextBytes = (text: string): number =>
  3 * text.length <= INCLUDED_TEXT_BYTES ? 0 : Math.max(0, textBytes(text) - INCLUDED_TEXT_BYTES);

/** Estimates the size of a reply in memory. The result is an upper bound on its size in a message or a log entry. */
export function replyBytes(reply: Reply): number {
  if (reply.type === "bulk") return REPLY_OVERHEAD_BYTES + bulkLength(reply);
  if (reply instanceof Packed) return REPLY_OVERHEAD_BYTES + reply.decodedBytes;
  switch (reply.type) {
    case "array":
    case "set":
    case "push":
    case "byProtocol":
      return bytesOfItems(reply.items);
    case "map":
    case "pairs":
    case "mapOrPairs":
      return reply.entries.reduce(
        (bytes, [key, value]) => bytes + replyBytes(key) + replyBytes(value),
        REPLY_OVERHEAD_BYTES,
      );
    case "consecutiveReplies":
      return bytesOfItems(reply.replies);
    case "simple":
      return REPLY_OVERHEAD_BYTES + longTextBytes(reply.text);
    case "error":
      return REPLY_OVERHEAD_BYTES + longTextBytes(reply.kind) + textBytes(reply.text);
    case "verbatim":
    case "bigNumber":
      return REPLY_OVERHEAD_BYTES + textBytes(reply.text);
    default:
      return REPLY_OVERHEAD_BYTES;
  }
}

function bytesOfItems(items: readonly Reply[]): number {
  let bytes = REPLY_OVERHEAD_BYTES;
  for (let at = 0; at < items.length; at += 1) {
    const item = items[at] as Reply;
    bytes += item.type === "bulk" ? REPLY_OVERHEAD_BYTES + bulkLength(item) : replyBytes(item);
  }
  return bytes;
}

/**
 * The size by which format levels 1 and 2 limit the replies of a transaction. It ignores the text of simple strings,
 * and must never change.
 */
export function replyBytesBelowLevel3(reply: Reply): number {
  if (reply.type === "simple") return REPLY_OVERHEAD_BYTES;
  if (reply instanceof Packed) return replyBytes(reply);
  if (!isAggregate(reply)) return "text" in reply ? REPLY_OVERHEAD_BYTES + reply.text.length : replyBytes(reply);
  let bytes = REPLY_OVERHEAD_BYTES;
  for (const item of flatItemsOf(reply)) bytes += replyBytesBelowLevel3(item);
  return bytes;
}

/** A reply that consists of other replies, and that a shard may return. */
export type Aggregate = Extract<
  Reply,
  { readonly type: "array" | "set" | "map" | "pairs" | "mapOrPairs" | "byProtocol" }
>;

export const isAggregate = (reply: Reply): reply is Aggregate =>
  reply.type === "array" ||
  reply.type === "set" ||
  reply.type === "map" ||
  reply.type === "pairs" ||
  reply.type === "mapOrPairs" ||
  reply.type === "byProtocol";

/** The number of items of an aggregate. A key and its value count as two. */
export function itemCountOf(reply: Aggregate): number {
  if (reply instanceof Packed) return reply.count;
  return "items" in reply ? reply.items.length : 2 * reply.entries.length;
}

/**
 * The items of an aggregate, in which keys and values alternate. A packed reply, whose items are already encoded as
 * RESP (`Packed`), is decoded only as far as it is read.
 */
export function flatItemsOf(reply: Aggregate): Iterable<Reply> {
  if (reply instanceof Packed) return reply.flatItems();
  return "items" in reply ? reply.items : flatEntries(reply.entries);
}

function* flatEntries(entries: readonly (readonly [Reply, Reply])[]): Generator<Reply, void> {
  for (const [key, value] of entries) {
    yield key;
    yield value;
  }
}

/** Whether any bulk string of the reply passes the test. Packed replies are skipped. */
export function someBulk(reply: Reply, test: (bytes: Uint8Array) => boolean): boolean {
  if (reply.type === "bulk") return test(reply.bytes);
  if (!isAggregate(reply) || reply instanceof Packed) return false;
  for (const item of flatItemsOf(reply)) if (someBulk(item, test)) return true;
  return false;
}

/** The number of objects that a reply consists of. A packed reply counts as one. */
export function objectCountOf(reply: Reply): number {
  if (reply instanceof Packed || !isAggregate(reply)) return 1;
  let count = 1;
  for (const item of flatItemsOf(reply)) count += objectCountOf(item);
  return count;
}

/** Estimates the memory that a large reply takes. */
export const replyMemoryBytes = (reply: Reply): number => replyBytes(reply) + objectCountOf(reply) * REPLY_OBJECT_BYTES;

/** A reply below format level 3 reaches its size limit before it has this many objects. */
const OBJECTS_ALWAYS_ALLOWED = 600_000;

/** The number of objects that a reply may have if its size is limited to `bytesMax`. */
export function replyObjectsMax(bytesMax: number): number {
  const fitting = Math.floor(bytesMax / (REPLY_OVERHEAD_BYTES + REPLY_OBJECT_BYTES));
  return Math.min(REPLY_OBJECTS_MAX, Math.max(OBJECTS_ALWAYS_ALLOWED, fitting));
}
