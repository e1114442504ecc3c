import fc from "fast-check";
import { expect, test } from "vitest";
import {
  crc32,
  markImmutable,
  PEER_FRAME_BYTES_TARGET,
  PEER_QUEUE_BYTES_MAX,
  UNSHARED_MESSAGE_BYTES_MIN,
} from "../base/index.ts";
import { MalformedPeerBytes } from "./codec.ts";
import { FrameQueue } from "./frame-queue.ts";
import { FrameReader, forEachMessage } from "./frame-reader.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

const env = { checksum: crc32 };

/** Collects what a queue writes. `taken` decides for each write whether the kernel accepts all of it at once. */
function drainInto(queue: FrameQueue, out: Uint8Array[], taken: () => boolean): void {
  let blocked = true;
  while (blocked) {
    blocked = false;
    let lent: Uint8Array | undefined;
    queue.writeTo({
      writeFrame: (frame) => {
        blocked = !taken();
        if (blocked) lent = frame;
        else out.push(frame.slice());
        return !blocked;
      },
    });
    if (lent === undefined) continue;
    // Bytes that the connection still uses must not change until it has drained.
    queue.push(new Uint8Array([0xab]));
    out.push(lent.slice());
    queue.drained();
  }
}

function readAll(stream: Uint8Array, cuts: readonly number[]): Uint8Array[] {
  const reader = new FrameReader(env, PEER_FRAME_BYTES_MAX);
  const messages: Uint8Array[] = [];
  const bounds = [0, ...cuts.map((cut) => cut % (stream.length + 1)).toSorted((l, r) => l - r), stream.length];
  for (let i = 1; i < bounds.length; i += 1) {
    const piece = stream.slice(bounds[i - 1], bounds[i]);
    reader.push(piece, (body) => {
      forEachMessage(body, (message) => messages.push(message.slice()) > 0);
      return true;
    });
    piece.fill(0xee);
  }
  return messages;
}

const join = (parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(parts));

test("every queued message arrives, however the stream is split and whenever it blocks", () => {
  const passes = fc.array(fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 8 }), { maxLength: 8 });
  fc.assert(
    fc.property(passes, fc.array(fc.nat(), { maxLength: 20 }), fc.infiniteStream(fc.boolean()), (sent, cuts, takes) => {
      const queue = new FrameQueue(env);
      const out: Uint8Array[] = [];
      for (const pass of sent) {
        for (const message of pass) expect(queue.push(message)).toBe(true);
        drainInto(queue, out, () => takes.next().value as boolean);
      }
      const isMarker = (message: Uint8Array): boolean => message.length === 1 && message[0] === 0xab;
      const got = readAll(join(out), cuts).filter((message) => !isMarker(message));
      expect(got).toEqual(sent.flat().filter((message) => !isMarker(message)));
      expect(queue.bytes).toBe(0);
    }),
  );
});

test("an iteration's messages share a frame, split beyond the target size; a huge message gets its own frame", () => {
  const queue = new FrameQueue(env);
  const frames: number[] = [];
  const sink = { writeFrame: (frame: Uint8Array): boolean => frames.push(frame.length) > 0 };
  for (let i = 0; i < 100; i += 1) queue.push(new Uint8Array(1_000));
  queue.writeTo(sink);
  expect(frames).toEqual([9 + 100 * 1_004]);
  frames.length = 0;
  queue.push(new Uint8Array(600_000));
  queue.push(new Uint8Array(600_000));
  queue.push(new Uint8Array(9_000_000));
  queue.push(new Uint8Array(10));
  queue.writeTo(sink);
  expect(frames).toEqual([9 + 600_004, 9 + 600_004, 9 + 9_000_004, 9 + 14]);
  expect(600_013).toBeLessThan(PEER_FRAME_BYTES_TARGET);
});

test("a large immutable message is not copied, and arrives in order", () => {
  const queue = new FrameQueue(env);
  const large = new Uint8Array(300_000).fill(7);
  queue.push(new Uint8Array([1]));
  queue.push(large, undefined, true);
  queue.push(new Uint8Array([2]), undefined, true);
  const written: Uint8Array[] = [];
  queue.writeTo({ writeFrame: (bytes) => written.push(bytes) > 0 });
  expect(written).toContain(large);
  expect(queue.bytes).toBe(0);
  expect(readAll(join(written), [20, 100_000])).toEqual([new Uint8Array([1]), large, new Uint8Array([2])]);
});

test("the parts of a message are not copied, and arrive as one message that the receiver may keep", () => {
  const queue = new FrameQueue(env);
  const parts = [new Uint8Array([1]), new Uint8Array(UNSHARED_MESSAGE_BYTES_MIN).fill(2), new Uint8Array([3])];
  const written: Uint8Array[] = [];
  queue.push(parts);
  queue.push(new Uint8Array(1_000_000));
  queue.writeTo({ writeFrame: (bytes) => written.push(bytes) > 0 });
  expect(written.slice(1, 4)).toEqual(parts);
  const got: Uint8Array[] = [];
  const reader = new FrameReader(env, PEER_FRAME_BYTES_MAX);
  // The receiver keeps these views, which it could not do for shorter messages.
  const keep = (message: Uint8Array): boolean => got.push(message) > 0;
  for (const bytes of written) {
    for (const half of [bytes.subarray(0, 9), bytes.subarray(9)]) {
      reader.push(half, (body) => {
        forEachMessage(body, keep);
        return true;
      });
    }
  }
  expect(got).toHaveLength(2);
  expect(Buffer.compare(got[0] as Uint8Array, join(parts))).toBe(0);
});

test("a full queue drops messages, and accepts them again after it drains", () => {
  const queue = new FrameQueue(env);
  const message = new Uint8Array(1_000_000);
  let taken = 0;
  while (queue.push(message)) taken += 1;
  expect(taken).toBe(Math.floor(PEER_QUEUE_BYTES_MAX / (message.length + 13)));
  expect(queue.push(new Uint8Array(1))).toBe(true);
  queue.writeTo({ writeFrame: () => false });
  queue.drained();
  expect(queue.push(message)).toBe(true);
  expect(queue.push(message)).toBe(false);
  queue.clear();
  expect(queue.bytes).toBe(0);
});

test("a flipped bit anywhere in a frame is found", () => {
  const queue = new FrameQueue(env);
  queue.push(new Uint8Array([1, 2, 3]));
  queue.push(new Uint8Array([]));
  const out: Uint8Array[] = [];
  drainInto(queue, out, () => true);
  const frame = join(out);
  expect(readAll(frame, [])).toHaveLength(2);
  for (let bit = 0; bit < frame.length * 8; bit += 1) {
    const damaged = frame.slice();
    damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7));
    let messages: Uint8Array[] = [];
    try {
      messages = readAll(damaged, []);
    } catch (error) {
      expect(error).toBeInstanceOf(MalformedPeerBytes);
    }
    // A longer length waits for bytes that never come: nothing is delivered either way.
    expect(messages).toEqual([]);
  }
});

test("a length beyond the limit is refused before anything is stored", () => {
  const reader = new FrameReader(env, 1_000);
  const header = new Uint8Array([0xe9, 3, 0, 0, 0, 0, 0, 0]);
  expect(() => reader.push(header, () => true)).toThrow(/1001 bytes; the valid range is 1 to 1000/);
  const empty = new Uint8Array(8);
  expect(() => new FrameReader(env, 1_000).push(empty, () => true)).toThrow(/0 bytes/);
});

test("nothing is delivered from a frame whose message lengths are inconsistent", () => {
  const bodies = [
    [3, 1, 0, 0],
    [3, 2, 0, 0, 0, 9],
    [3, 1, 0, 0, 0, 7, 0xff, 0xff, 0xff, 0xff],
    [3, 1, 0, 0, 0, 7, 1],
  ];
  for (const body of bodies) {
    let delivered = 0;
    const count = (): boolean => {
      delivered += 1;
      return true;
    };
    expect(() => forEachMessage(new Uint8Array(body), count)).toThrow(MalformedPeerBytes);
    expect(delivered).toBe(0);
  }
});

test("a message with a lower queue limit is dropped where others are accepted, but never by an empty queue", () => {
  const queue = new FrameQueue(env);
  const sink = { writeFrame: (): boolean => true };
  expect(queue.push(new Uint8Array(2_000), 1_000)).toBe(true);
  expect(queue.push(new Uint8Array(10), 1_000)).toBe(false);
  expect(queue.push(new Uint8Array(10))).toBe(true);
  queue.writeTo(sink);
  expect(queue.push(new Uint8Array(500), 1_000)).toBe(true);
  expect(queue.push(new Uint8Array(400), 1_000)).toBe(true);
  expect(queue.push(new Uint8Array(400), 1_000)).toBe(false);
});

test("a large part that is sent to several peers is checksummed once, and shares a frame with other messages", () => {
  const payload = Uint8Array.from({ length: 40_000 }, (_, at) => at * 7);
  markImmutable(payload);
  const parts = [Uint8Array.of(1), payload, Uint8Array.of(2), payload];
  let checkedBytes = 0;
  const checksum = (bytes: Uint8Array, seed?: number): number => {
    checkedBytes += bytes.length;
    return crc32(bytes, seed);
  };
  for (const queue of [new FrameQueue({ checksum }), new FrameQueue({ checksum })]) {
    // What a closed connection leaves behind must not affect the next frame.
    queue.push(parts);
    queue.clear();
    const written: Uint8Array[] = [];
    for (const message of [Uint8Array.of(3), parts, parts]) queue.push(message);
    drainInto(queue, written, () => true);
    queue.push(Uint8Array.of(4));
    drainInto(queue, written, () => true);
    expect(written).toHaveLength(2);
    const hex = (messages: Uint8Array[]): string[] => messages.map((bytes) => Buffer.from(bytes).toString("hex"));
    expect(hex(readAll(join(written), []))).toEqual(
      hex([Uint8Array.of(3), join(parts), join(parts), Uint8Array.of(4)]),
    );
  }
  expect(checkedBytes).toBeLessThan(payload.length + 1_000);
});
