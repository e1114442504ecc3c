import {
  type ByteReader,
  type ByteWriter,
  InvariantViolation,
  unreachable,
  utf8,
  utf8Bytes,
} from "../../../base/index.ts";
import { byProtocol, NIL, NIL_ARRAY, OK, type Reply } from "../../commands/index.ts";

/**
 * The encoding of replies between nodes and in stored sessions. Tags are part of the format: never change one or use it
 * again.
 */
export const ReplyTag = {
  ok: 1,
  simple: 2,
  nil: 3,
  integer: 4,
  bulk: 5,
  error: 6,
  array: 7,
  map: 8,
  set: 9,
  double: 10,
  boolean: 11,
  verbatim: 12,
  bigInteger: 13,
  nilArray: 14,
  bigNumber: 15,
  verbatimOf: 16,
  pairs: 17,
  mapOrPairs: 18,
  // `packed` and `wrapped` occur only in the pieces of a large reply (`reply-pieces.ts`).
  packed: 19,
  wrapped: 20,
  roundedDouble: 21,
  byProtocol: 22,
} as const;

/** The largest number of decimals that `toFixed` accepts. */
const DECIMALS_MAX = 100;

export function encodeReply(out: ByteWriter, reply: Reply): void {
  switch (reply.type) {
    case "simple":
      // The OK of a traced script is a copy of the constant, but all replicas must store the same bytes for it.
      if (reply.text === "OK") return out.u8(ReplyTag.ok);
      out.u8(ReplyTag.simple);
      return out.block(utf8Bytes(reply.text));
    case "nil":
      return out.u8(ReplyTag.nil);
    case "nilArray":
      return out.u8(ReplyTag.nilArray);
    case "integer":
      if (typeof reply.value === "bigint") {
        out.u8(ReplyTag.bigInteger);
        return out.block(utf8Bytes(String(reply.value)));
      }
      out.u8(ReplyTag.integer);
      return out.f64(reply.value);
    case "bulk":
      out.u8(ReplyTag.bulk);
      return out.block(reply.bytes);
    case "error":
      out.u8(ReplyTag.error);
      out.block(utf8Bytes(reply.kind));
      return out.block(utf8Bytes(reply.text));
    case "array":
    case "set":
      out.u8(reply.type === "array" ? ReplyTag.array : ReplyTag.set);
      out.u32(reply.items.length);
      for (const item of reply.items) encodeReply(out, item);
      return;
    case "map":
    case "pairs":
    case "mapOrPairs":
      out.u8(ReplyTag[reply.type]);
      out.u32(reply.entries.length);
      for (const [key, value] of reply.entries) {
        encodeReply(out, key);
        encodeReply(out, value);
      }
      return;
    case "byProtocol":
      out.u8(ReplyTag.byProtocol);
      for (const item of reply.items) encodeReply(out, item);
      return;
    case "double":
      out.u8(reply.decimals === undefined ? ReplyTag.double : ReplyTag.roundedDouble);
      if (reply.decimals !== undefined) out.u8(reply.decimals);
      return out.f64(reply.value);
    case "boolean":
      out.u8(ReplyTag.boolean);
      return out.u8(reply.value ? 1 : 0);
    case "verbatim":
      out.u8(reply.format === "txt" ? ReplyTag.verbatim : ReplyTag.verbatimOf);
      if (reply.format !== "txt") out.block(utf8Bytes(reply.format));
      return out.block(utf8Bytes(reply.text));
    case "bigNumber":
      out.u8(ReplyTag.bigNumber);
      return out.block(utf8Bytes(reply.text));
    case "push":
    case "consecutiveReplies":
      // Only commands that a connection handles itself have such replies, and those are never forwarded or stored.
      throw new InvariantViolation(`no shard answers ${reply.type}`);
    default:
      return unreachable(reply);
  }
}

/** Bulk strings are views of the input. Throws `ShortInput` or `RangeError` for malformed input. */
export function decodeReply(input: ByteReader): Reply {
  const tag = input.u8();
  switch (tag) {
    case ReplyTag.ok:
      return OK;
    case ReplyTag.simple:
      return { type: "simple", text: utf8(input.block()) };
    case ReplyTag.nil:
      return NIL;
    case ReplyTag.nilArray:
      return NIL_ARRAY;
    case ReplyTag.integer:
      return { type: "integer", value: input.f64() };
    case ReplyTag.bigInteger:
      return { type: "integer", value: decodeBigInteger(input.block()) };
    case ReplyTag.bulk:
      return { type: "bulk", bytes: input.block() };
    case ReplyTag.error:
      return { type: "error", kind: utf8(input.block()), text: utf8(input.block()) };
    case ReplyTag.array:
      return { type: "array", items: decodeItems(input) };
    case ReplyTag.set:
      return { type: "set", items: decodeItems(input) };
    case ReplyTag.map:
    case ReplyTag.pairs:
    case ReplyTag.mapOrPairs: {
      const entries: [Reply, Reply][] = [];
      for (let left = input.u32(); left > 0; left -= 1) entries.push([decodeReply(input), decodeReply(input)]);
      return { type: tag === ReplyTag.map ? "map" : tag === ReplyTag.pairs ? "pairs" : "mapOrPairs", entries };
    }
    case ReplyTag.byProtocol:
      return byProtocol(decodeReply(input), decodeReply(input));
    case ReplyTag.double:
      return { type: "double", value: input.f64() };
    case ReplyTag.roundedDouble:
      return { type: "double", decimals: Math.min(input.u8(), DECIMALS_MAX), value: input.f64() };
    case ReplyTag.boolean:
      return { type: "boolean", value: input.u8() === 1 };
    case ReplyTag.verbatim:
      return { type: "verbatim", format: "txt", text: utf8(input.block()) };
    case ReplyTag.verbatimOf:
      return { type: "verbatim", format: utf8(input.block()), text: utf8(input.block()) };
    case ReplyTag.bigNumber:
      return { type: "bigNumber", text: utf8(input.block()) };
    default:
      throw new RangeError(`reply tag ${tag}`);
  }
}

/** `BigInt` also accepts empty and hexadecimal texts, which `encodeReply` never writes. */
function decodeBigInteger(bytes: Uint8Array): bigint {
  const text = utf8(bytes);
  if (!/^-?\d{1,19}$/.test(text)) throw new RangeError("an integer reply with malformed digits");
  return BigInt(text);
}

function decodeItems(input: ByteReader): Reply[] {
  const items: Reply[] = [];
  for (let left = input.u32(); left > 0; left -= 1) items.push(decodeReply(input));
  return items;
}
