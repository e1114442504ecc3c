import { expect, test } from "vitest";
import { CHANNEL_BYTES_MAX, groupId, utf8Bytes } from "../../base/index.ts";
import { decodeMessage, encodeNumbered, laneOf, MessageTag, type NumberedMessage } from "./index.ts";

const published = { type: "publish", sharded: true, channel: utf8Bytes("news"), message: utf8Bytes("hello") } as const;
const [group, process] = [groupId(3), 2 ** 53 - 1];
const MESSAGES: readonly NumberedMessage[] = [
  { tag: MessageTag.nodePublished, process, number: 7, id: 9, published },
  { tag: MessageTag.nodePublished, process, number: 7, id: 0, published: undefined },
  { tag: MessageTag.shardPublished, group, number: 2 ** 40, published: { ...published, sharded: false } },
  { tag: MessageTag.shardPublished, group, number: 1, published: { type: "record", process, number: 7 } },
  { tag: MessageTag.shardPositions, positions: [false, true].map((isFinal) => ({ group, number: 5, isFinal })) },
  { tag: MessageTag.resendPublished, group, number: 4 },
];

test("numbered messages match their golden bytes, and round-trip", async () => {
  const encoded = MESSAGES.map(encodeNumbered);
  expect(encoded.map(decodeMessage)).toEqual(MESSAGES);
  const lines = encoded.map((bytes) => `${Buffer.from(bytes).toString("hex")}\n`);
  await expect(lines.join("")).toMatchFileSnapshot("golden/numbered.hex");
});

test("a position never overtakes the messages that it counts", () => {
  for (const message of MESSAGES.slice(0, -1)) expect(laneOf(encodeNumbered(message))).toBe(MessageTag.nodePublished);
});

test("a channel name beyond the limit is rejected", () => {
  const long = { ...published, channel: new Uint8Array(CHANNEL_BYTES_MAX + 1) };
  const bytes = encodeNumbered({ tag: MessageTag.shardPublished, group, number: 1, published: long });
  expect(() => decodeMessage(bytes)).toThrow(RangeError);
});
