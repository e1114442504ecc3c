import { expect, test } from "vitest";
import { SNAPSHOT_WINDOW_CHUNKS } from "../base/index.ts";
import { FRAME_FRAGMENT } from "./codec.ts";
import { FRAGMENT_HEADER_BYTES, FragmentAssembler } from "./fragments.ts";
import { FrameReader, forEachMessage } from "./frame-reader.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";
import { SendQueue } from "./send-queue.ts";

const MIB = 1024 * 1024;
const ONE_WAY_MS = 10;
/** The time that the two stores need for a chunk, between its arrival and the departure of its successor. */
const STORE_MS = 10;
const RUN_MS = 1_000;
const CHUNK = new Uint8Array(MIB);

/** Sends chunks and a small append every 10 ms through a real send queue, over a modelled link and in virtual time. */
function copyOver(mibPerSecond: number): { chunks: number; appendMsMax: number } {
  let nowMs = 0;
  let busyUntilMs = 0;
  const due: (() => void)[][] = Array.from({ length: RUN_MS }, () => []);
  const at = (ms: number, run: () => void) => due[Math.ceil(ms)]?.push(run);
  const env = { checksum: () => 0, monotonicMs: () => nowMs };
  const [queue, reader, assembler] = [
    new SendQueue(env),
    new FrameReader(env, PEER_FRAME_BYTES_MAX),
    new FragmentAssembler(),
  ];
  const result = { chunks: 0, appendMsMax: 0 };
  const appendsSentMs: number[] = [];
  const sendChunk = () => queue.push(1, [CHUNK]);
  const receive = ({ length }: Uint8Array): boolean => {
    if (length < MIB) result.appendMsMax = Math.max(result.appendMsMax, busyUntilMs - appendsSentMs.shift()!);
    else {
      at(busyUntilMs + ONE_WAY_MS, () => (result.chunks += 1));
      at(busyUntilMs + 2 * ONE_WAY_MS + STORE_MS, sendChunk);
    }
    return true;
  };
  const onBody = (body: Uint8Array): boolean => {
    const isFragment = body[0] === FRAME_FRAGMENT;
    const bytes = body.length - 1 - (isFragment ? FRAGMENT_HEADER_BYTES : 0);
    busyUntilMs = Math.max(busyUntilMs, nowMs) + (1_000 * bytes) / MIB / mibPerSecond;
    at(busyUntilMs + 2 * ONE_WAY_MS, () => queue.onAck(bytes));
    if (!isFragment) forEachMessage(body, receive);
    const message = isFragment ? assembler.add(body.subarray(1)) : undefined;
    return message === undefined || receive(message);
  };
  const writeFrame = (frame: Uint8Array): boolean => {
    reader.push(frame, onBody);
    return true;
  };
  const stream = { hasBackpressure: false, writeFrame };
  queue.window.onRoundTrip(2 * ONE_WAY_MS);
  for (let chunk = 0; chunk < SNAPSHOT_WINDOW_CHUNKS; chunk += 1) sendChunk();
  for (; nowMs < RUN_MS; nowMs += 1) {
    for (const run of due[nowMs]!) run();
    if (nowMs % 10 === 0) {
      appendsSentMs.push(nowMs);
      queue.push(2, new Uint8Array(300));
    }
    queue.writeTo(stream);
  }
  return result;
}

test("at a round trip of 20 ms, the windows let a snapshot send well over 50 MiB in its first second", () => {
  expect(copyOver(1_000).chunks).toBeGreaterThan(90);
});

// A full link queues data for 30 ms, plus the minimum window and one turn of a lane.
test.each([
  [10, 60],
  [110, 10],
])("a snapshot that fills a link of %i MiB/s delays appends by less than %i ms", (mibPerSecond, msMax) => {
  const { chunks, appendMsMax } = copyOver(mibPerSecond);
  expect(chunks).toBeGreaterThan(0.7 * mibPerSecond);
  expect(appendMsMax).toBeLessThan(msMax);
});

test("a sender keeps to the window of 0.6.0, whose receivers end a transfer that exceeds it", () => {
  expect(SNAPSHOT_WINDOW_CHUNKS).toBe(4);
});
