import fc from "fast-check";
import { expect, test } from "vitest";
import { bytesEqual, concatBytes, LEVEL_2_REPLY_BYTES_MAX } from "../../../../base/index.ts";
import { ReplyWriter, type RespVersion } from "../../../resp/index.ts";
import { replyBytes } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import { packer } from "./packer.ts";

const LIMIT = { replyBytesMax: LEVEL_2_REPLY_BYTES_MAX };

function wireOf(reply: Reply, resp: RespVersion): Uint8Array {
  const writer = new ReplyWriter();
  writer.resp = resp;
  writer.reply(reply);
  const parts: Uint8Array[] = [];
  writer.sendTo((bytes) => parts.push(bytes.slice()) > 0);
  return concatBytes(parts);
}

/** Converts a packed reply to the equivalent reply objects. */
function unpacked(reply: Reply): Reply {
  if (reply.type === "array" || reply.type === "set") return { type: reply.type, items: reply.items };
  if (reply.type === "map" || reply.type === "pairs") return { type: reply.type, entries: reply.entries };
  throw new RangeError(`${reply.type} is never packed`);
}

function expectAlike(reply: Reply): void {
  for (const resp of [2, 3] as const) expect(bytesEqual(wireOf(reply, resp), wireOf(unpacked(reply), resp))).toBe(true);
  expect(replyBytes(reply)).toBe(replyBytes(unpacked(reply)));
  const { length } = wireOf(reply, 2);
  if (length < 1_000) expect(JSON.stringify(reply)).toBe(JSON.stringify(unpacked(reply)));
}

/** The lengths include some that fill a buffer and some that are too large to be copied. */
const LENGTHS = [0, 1, 9, 10, 47, 48, 100, 20_000, 40 * 1024 - 1, 40 * 1024];
const bytes = fc.constantFrom(...LENGTHS).map((length) => new Uint8Array(length).fill(length));
const scores = fc.oneof(fc.integer(), fc.maxSafeInteger(), fc.double({ noNaN: true }));

test("a packed reply has the same encoding as its items", () => {
  const items = fc.array(fc.option(bytes, { nil: undefined }), { maxLength: 12 });
  fc.assert(
    fc.property(items, fc.constantFrom("array", "set"), (values, type) => {
      packer.begin(LIMIT);
      for (const value of values) {
        if (value === undefined) packer.nil();
        else packer.bulk(value);
      }
      expectAlike(packer.items(type, values.length));
    }),
    { numRuns: 60 },
  );
});

test("members with scores are pairs in RESP3", () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(bytes, scores), { maxLength: 6 }), (pairs) => {
      packer.begin(LIMIT);
      for (const [member, score] of pairs) {
        packer.bulk(member);
        packer.score(score);
      }
      const reply = packer.entries("pairs", pairs.length * 2);
      expectAlike(reply);
      const given = pairs.map(([, score]) => (score === 0 ? 0 : score));
      const found = reply.type === "pairs" ? reply.entries.map(([, score]) => score) : [];
      expect(found).toEqual(given.map((value) => ({ type: "double", value })));
    }),
    { numRuns: 60 },
  );
});

test("an oversized reply is rejected and does not affect the next one", () => {
  packer.begin(LIMIT);
  const value = new Uint8Array(1024 * 1024);
  expect(() => {
    for (let count = 0; count < 20; count += 1) packer.bulk(value);
  }).toThrow(ReplyError);
  packer.begin(LIMIT);
  packer.bulk(Uint8Array.of(7));
  const reply = packer.items("array", 1);
  expect(reply.type === "array" && reply.items).toEqual([{ type: "bulk", bytes: Uint8Array.of(7) }]);
});
