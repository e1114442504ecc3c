import { utf8Bytes } from "../../base/index.ts";
import { Packed } from "./packed.ts";
import { ONE, type Reply, ZERO } from "./types.ts";

export const integer = (value: number): Reply => (value === 0 ? ZERO : value === 1 ? ONE : { type: "integer", value });
export const bulk = (bytes: Uint8Array): Reply => ({ type: "bulk", bytes });
export const bulkText = (text: string): Reply => ({ type: "bulk", bytes: utf8Bytes(text) });
export const array = (items: readonly Reply[]): Reply => ({ type: "array", items });
export const mapOf = (entries: readonly (readonly [key: string, value: Reply])[]): Reply => ({
  type: "map",
  entries: entries.map(([key, value]) => [bulkText(key), value] as const),
});
/** Multi-line text that clients display without quoting. */
export const verbatim = (text: string): Reply => ({ type: "verbatim", format: "txt", text });

/** An upper bound on the size of a reply apart from its data, including when it is stored in a session's row. */
export const REPLY_OVERHEAD_BYTES = 32;

/** Estimates the size of a reply in memory or on the wire. */
export function replyBytes(reply: Reply): number {
  if (reply instanceof Packed) return REPLY_OVERHEAD_BYTES + reply.weight;
  switch (reply.type) {
    case "bulk":
      return REPLY_OVERHEAD_BYTES + reply.bytes.length;
    case "array":
    case "set":
    case "push":
      return reply.items.reduce((bytes, item) => bytes + replyBytes(item), REPLY_OVERHEAD_BYTES);
    case "map":
    case "pairs":
    case "named":
      return reply.entries.reduce(
        (bytes, [key, value]) => bytes + replyBytes(key) + replyBytes(value),
        REPLY_OVERHEAD_BYTES,
      );
    case "several":
      return reply.replies.reduce((bytes, one) => bytes + replyBytes(one), REPLY_OVERHEAD_BYTES);
    case "error":
    case "verbatim":
    case "bigNumber":
      return REPLY_OVERHEAD_BYTES + reply.text.length;
    default:
      return REPLY_OVERHEAD_BYTES;
  }
}
