import fc from "fast-check";
import { expect, test } from "vitest";
import { bulk, type Reply } from "../commands/index.ts";
import { shardReplies } from "../commands/testing/random-replies.ts";
import { ReplyStream } from "./reply-stream.ts";
import { ReplyWriter, type RespVersion } from "./reply-writer.ts";

function piecesOf(reply: Reply, resp: RespVersion, pieceBytes: number): Buffer[] {
  const stream = new ReplyStream(reply, resp, pieceBytes);
  const pieces: Buffer[] = [];
  for (let isDone = false; !isDone; ) {
    const parts: Uint8Array[] = [];
    isDone = stream.sendPiece((bytes) => parts.push(bytes) === 0);
    pieces.push(Buffer.concat(parts));
  }
  return pieces;
}

test("a streamed reply has the same bytes as one that is written at once, in pieces of bounded size", () => {
  fc.assert(
    fc.property(
      shardReplies,
      fc.constantFrom(2, 3),
      fc.integer({ min: 500, max: 5_000 }),
      (reply, resp, pieceBytes) => {
        const writer = new ReplyWriter();
        writer.resp = resp;
        writer.reply(reply);
        const whole: Uint8Array[] = [];
        writer.sendTo((bytes) => whole.push(bytes) === 0);
        const pieces = piecesOf(reply, resp, pieceBytes);
        expect(Buffer.concat(pieces).equals(Buffer.concat(whole))).toBe(true);
        for (const piece of pieces) expect(piece.length).toBeLessThan(2 * pieceBytes + 100);
      },
    ),
    { numRuns: 150 },
  );
});

test("a long value is sent as views, except for its end, which may stay in a socket's buffer", () => {
  const value = new Uint8Array(10 * 65_536);
  const stream = new ReplyStream(bulk(value), 2, 65_536);
  const isView: boolean[] = [];
  const send = (bytes: Uint8Array): boolean =>
    bytes.length === 65_536 && isView.push(bytes.buffer === value.buffer) === 0;
  while (!stream.sendPiece(send));
  expect(isView).toEqual([...Array(7).fill(true), false, false, false]);
});
