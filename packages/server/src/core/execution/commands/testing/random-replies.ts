import fc from "fast-check";
import { packer } from "../families/collections/packer.ts";
import { NIL, NIL_ARRAY, OK, type Reply } from "../types.ts";

/** The packer refers to a value of this size instead of copying it. */
const LONG = Uint8Array.from({ length: 33_000 }, (_, at) => at % 251);

const bytes = fc.oneof({ weight: 30, arbitrary: fc.uint8Array({ maxLength: 400, size: "max" }) }, fc.constant(LONG));
const text = fc.oneof(fc.string(), fc.string({ minLength: 300, maxLength: 400 }));
const score = fc.oneof(fc.integer(), fc.constantFrom(0.5, 1e100, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY));

const leaf: fc.Arbitrary<Reply> = fc.oneof(
  fc.constantFrom<Reply>(OK, NIL, NIL_ARRAY, { type: "boolean", value: true }, { type: "integer", value: 2n ** 60n }),
  bytes.map((value): Reply => ({ type: "bulk", bytes: value })),
  fc.integer().map((value): Reply => ({ type: "integer", value })),
  score.map((value): Reply => ({ type: "double", value })),
  text.map((value): Reply => ({ type: "simple", text: value })),
  text.map((value): Reply => ({ type: "error", kind: "ERR", text: value })),
  text.map((value): Reply => ({ type: "verbatim", format: "txt", text: value })),
);

const packed: fc.Arbitrary<Reply> = fc
  .tuple(fc.constantFrom("array", "set", "map", "pairs"), fc.array(fc.tuple(bytes, score, fc.nat(5))))
  .map(([type, entries]) => {
    packer.begin({ replyBytesMax: Number.POSITIVE_INFINITY });
    for (const [member, value, form] of entries) {
      packer.bulk(member);
      if (type === "pairs") packer.score(value);
      else if (form === 0) packer.nilArray();
      else if (form === 1 && type === "array") packer.array(0);
      else packer.bulk(member);
    }
    const count = 2 * entries.length;
    return type === "array" || type === "set" ? packer.items(type, count) : packer.entries(type, count);
  })
  // A packed map has no nulls.
  .filter((reply) => reply.type !== "map" || reply.entries.every(([, value]) => value.type === "bulk"));

function nested(depth: number): fc.Arbitrary<Reply> {
  if (depth === 0) return fc.oneof(leaf, packed);
  const item = nested(depth - 1);
  return fc.oneof(
    item,
    fc.record({ type: fc.constant("byProtocol"), items: fc.tuple(item, item) }),
    fc.record({ type: fc.constantFrom("array", "set"), items: fc.array(item, { maxLength: 5 }) }),
    fc.record({
      type: fc.constantFrom("map", "pairs", "mapOrPairs"),
      entries: fc.array(fc.tuple(item, item), { maxLength: 3 }),
    }),
  );
}

/** Any reply that a shard can return, including packed ones in several chunks. */
export const shardReplies: fc.Arbitrary<Reply> = nested(2);
