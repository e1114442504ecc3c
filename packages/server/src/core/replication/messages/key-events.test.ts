import { expect, test } from "vitest";
import { groupId, utf8Bytes } from "../../base/index.ts";
import { LOSS_MARK } from "../../execution/commands/index.ts";
import {
  decodeMessage,
  encodeKeyEventMessage,
  type KeyEventMessage,
  laneOf,
  MessageTag,
  URGENT_LANE,
} from "./index.ts";

const events = [{ name: "expired", database: 2, key: utf8Bytes("timer") }, LOSS_MARK];
const [from, at, to] = [
  { index: 7, offset: 1 },
  { index: 2 ** 40, offset: 2 ** 32 },
  { index: 2 ** 40, offset: 2 ** 32 + 2 },
];
const range = { group: groupId(3), from, to, settingSince: { index: 5, offset: 0 }, isFinal: false, runs: [] };
const header = { tag: MessageTag.shardEvents, setting: "AE", mapVersion: 9 } as const;
const MESSAGES: readonly KeyEventMessage[] = [
  { ...header, ranges: [{ ...range, runs: [{ at, events }] }] },
  { ...header, ranges: [range, { ...range, isFinal: true }] },
  { tag: MessageTag.readEvents, setting: "Km", number: 4, events },
  { tag: MessageTag.resendEvents, group: groupId(3), from },
  { tag: MessageTag.eventSetting, setting: "AE", mapVersion: 9 },
];

test("messages with keyspace events match their golden bytes, and round-trip", async () => {
  const encoded = MESSAGES.map(encodeKeyEventMessage);
  expect(encoded.map(decodeMessage)).toEqual(MESSAGES);
  const lines = encoded.map((bytes) => `${Buffer.from(bytes).toString("hex")}\n`);
  await expect(lines.join("")).toMatchFileSnapshot("golden/checked-events.hex");
});

test("they share the lane of the leaders' reports on messages, which must not overtake them", () => {
  for (const message of MESSAGES.slice(0, -2))
    expect(laneOf(encodeKeyEventMessage(message))).toBe(MessageTag.nodePublished);
});

test("no message overtakes a notice of the setting", () => {
  expect(laneOf(encodeKeyEventMessage(MESSAGES.at(-1)!))).toBe(URGENT_LANE);
});
