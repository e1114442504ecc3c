import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter, latin1Bytes, ShortInput } from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS } from "../../admission/index.ts";
import { array, bulk, integer, PackedItems, type Reply, replyBytes } from "../../commands/index.ts";
import { shardReplies } from "../../commands/testing/random-replies.ts";
import { KeptReplies } from "../sessions/kept-replies.ts";
import { encodeReply } from "./reply.ts";
import { piecesOf, ReplyAssembler } from "./reply-pieces.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

function encoded(reply: Reply): string {
  const out = new ByteWriter();
  encodeReply(out, reply);
  return hex(out.view());
}

test("a reply is reassembled from its pieces, which may be overwritten, and has the same pieces again", () => {
  fc.assert(
    fc.property(shardReplies, fc.integer({ min: 16, max: 3_000 }), (reply, pieceBytes) => {
      const pieces = [...piecesOf(reply, pieceBytes)];
      const assembler = new ReplyAssembler();
      for (const piece of pieces) {
        expect(assembler.reply === undefined && piece.length > 0 && piece.length < pieceBytes + 800).toBe(true);
        const frame = piece.slice();
        assembler.add(frame);
        frame.fill(0xee);
      }
      const received = assembler.reply as Reply;
      expect(encoded(received)).toBe(encoded(reply));
      expect(replyBytes(received)).toBe(replyBytes(reply));
      expect([...piecesOf(received, pieceBytes)].map(hex)).toEqual(pieces.map(hex));
    }),
    { numRuns: 100 },
  );
});

test("the bytes of the pieces do not change", () => {
  const packed = new PackedItems("set", 1, [latin1Bytes("$1\r\n")], latin1Bytes("m\r\n"), false, 33);
  expect([...piecesOf(array([bulk(latin1Bytes("ab")), packed, integer(1)]), 30)].map(hex)).toEqual([
    "07030000000502000000616213010001000000210000000700000024310d",
    "0a6d0d0a04000000000000f03f",
  ]);
});

test("malformed pieces are rejected with the errors that the receiver expects", () => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 22 }), { maxLength: 30, size: "max" }), (bytes) => {
      try {
        new ReplyAssembler().add(Uint8Array.from(bytes.map((byte, at) => (at % 5 > 2 ? 0 : byte))));
      } catch (error) {
        expect(error instanceof ShortInput || error instanceof RangeError).toBe(true);
      }
    }),
  );
  expect(() => new ReplyAssembler().add(Uint8Array.of(5, 0xff, 0xff, 0xff, 0xff))).toThrow(RangeError);
});

test("kept replies are stored in small rows, survive a restart, and give way to newer ones", () => {
  const limits = { ...LARGE_REPLY_LIMITS, pieceBytes: 100, keptBytesMax: 2_500, keptMs: 1_000 };
  const rows = new Map<string, Uint8Array>();
  const restarted = (from: KeptReplies): KeptReplies => {
    from.save({ put: (name, bytes) => rows.set(name, bytes), remove: (name) => rows.delete(name) });
    const loaded = new KeptReplies(limits);
    const names = [...rows.keys()].filter((name) => name.startsWith(KeptReplies.rowPrefix));
    loaded.load(names.reverse(), (name) => rows.get(name));
    return loaded;
  };
  const reply = (fill: number): Reply => bulk(new Uint8Array(1_000).fill(fill));
  let kept = new KeptReplies(limits);
  kept.keep(7, 1, reply(1), 1_032, 10);
  kept.keep(7, 2, reply(2), 1_032, 10);
  kept = restarted(kept);
  expect(Math.max(...Array.from(rows.values(), ({ length }) => length))).toBe(100);
  expect(kept.get(7, 1)).toEqual(reply(1));
  kept.evictFor(1_032);
  kept.keep(8, 1, reply(3), 1_032, 500);
  kept = restarted(kept);
  expect([kept.get(7, 1), kept.get(7, 2), kept.get(8, 1)]).toEqual([undefined, reply(2), reply(3)]);
  kept.expire(1_011);
  expect([kept.get(7, 2), kept.get(8, 1)]).toEqual([undefined, reply(3)]);
  kept.acknowledge(8, 2);
  expect(restarted(kept).size).toBe(0);
  expect(rows.size).toBe(0);
});
