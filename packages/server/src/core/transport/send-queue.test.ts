import { expect, test } from "vitest";
import { crc32 } from "../base/index.ts";
import { URGENT_LANE } from "../replication/messages/index.ts";
import { FRAME_FRAGMENT, MalformedPeerBytes } from "./codec.ts";
import { encodeFragment, FRAGMENT_HEADER_BYTES, FragmentAssembler } from "./fragments.ts";
import { FrameReader, forEachMessage } from "./frame-reader.ts";
import { FIRST_MESSAGE_OFFSET } from "./frames.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";
import { SendQueue } from "./send-queue.ts";

const env = { checksum: crc32, monotonicMs: () => 0 };

/** Sends a message for each lane and size, and returns their positions in the order of their arrival. */
function arrivalOrder(sent: readonly (readonly [lane: number, length: number])[]): number[] {
  const [queue, reader, assembler] = [
    new SendQueue(env),
    new FrameReader(env, PEER_FRAME_BYTES_MAX),
    new FragmentAssembler(),
  ];
  const messages = sent.map(([, length], seed) => new Uint8Array(length).map((_, at) => (seed + at) % 251));
  const checksums = messages.map((message) => crc32(message));
  const order: number[] = [];
  const receive = (message: Uint8Array): boolean => order.push(checksums.indexOf(crc32(message))) > 0;
  let receivedBytes = 0;
  const onBody = (body: Uint8Array): boolean => {
    receivedBytes += body.length - 1;
    if (body[0] === FRAME_FRAGMENT) {
      receivedBytes -= FRAGMENT_HEADER_BYTES;
      const message = assembler.add(body.subarray(1));
      if (message !== undefined) receive(message);
    } else forEachMessage(body, receive);
    return true;
  };
  const writeFrame = (frame: Uint8Array): boolean => {
    reader.push(frame, onBody);
    return true;
  };
  const stream = { hasBackpressure: false, writeFrame };
  for (const [at, message] of messages.entries())
    queue.push(sent[at]![0], [message.subarray(0, 5), message.subarray(5, 50_000), message.subarray(50_000)]);
  expect(queue.hasSent(queue.mark)).toBe(false);
  for (let round = 0; round < 10; round += 1) {
    queue.writeTo(stream);
    queue.onAck(receivedBytes);
    receivedBytes = 0;
  }
  expect([queue.bytes, queue.hasSent(queue.mark)]).toEqual([0, true]);
  return order;
}

const MIXED = [
  [1, 1_500_000],
  [1, 10],
  [2, 100_000],
  [3, 10],
  [URGENT_LANE, 10],
] as const;

test("other lanes overtake a large message, but its own lane does not", () => {
  expect(arrivalOrder(MIXED)).toEqual([3, 4, 2, 0, 1]);
});

test("a backlog in one lane leaves room for the parts of a large message in another", () => {
  const queue = new SendQueue(env);
  queue.push(1, new Uint8Array(5_000_000));
  expect([queue.bytesAhead(1), queue.bytesAhead(2)]).toEqual([queue.bytes, 0]);
});

test("fragments that overrun their message or the memory limit are malformed", () => {
  const assembler = new FragmentAssembler();
  const parts = [new Uint8Array(15_000)];
  const add = (id: number, length: number) =>
    assembler.add(encodeFragment(env, { id, length, parts, sentBytes: 0 }, 15_000).subarray(FIRST_MESSAGE_OFFSET));
  add(0, 20_000);
  expect(() => add(0, 20_000)).toThrow(MalformedPeerBytes);
  expect(() => add(0, 40_000)).toThrow(MalformedPeerBytes);
  expect(() => [1, 2, 3, 4].map((id) => add(id, PEER_FRAME_BYTES_MAX))).toThrow(MalformedPeerBytes);
});
