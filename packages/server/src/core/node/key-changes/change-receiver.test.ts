import { expect, test } from "vitest";
import { type NodeId, SLOT_COUNT, slot } from "../../base/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import {
  decodeMessage,
  encodeKeyChangeMessage,
  type KeyChangeMessage,
  MessageTag,
} from "../../replication/messages/index.ts";
import { ChangeReceiver, FEED_SILENCE_MS } from "./change-receiver.ts";

const LEADER = "leader" as NodeId;
const STATUS = { stream: 5, sequence: 0, polledMs: 1_000, slots: [{ from: 0, to: SLOT_COUNT - 1 }] };
const BATCH = { stream: 5, sequence: 1, isAllChanged: false, keys: [["a", "n 7"] as const] };

function covered(self = "self" as NodeId) {
  const clock = { nowMs: 1_000 };
  const heard: string[] = [];
  const map = { current: { nodes: new Map() } } as unknown as CurrentMap;
  const env = { monotonicMs: () => clock.nowMs };
  const receiver = new ChangeReceiver({ self, env, numbers: { next: () => 1 }, map, send: () => {} });
  receiver.renew();
  receiver.onStatus(LEADER, STATUS);
  expect(receiver.coversAll).toBe(true);
  receiver.listen({
    changed: (keys) => heard.push(...keys.map(([key]) => key)),
    allChanged: () => heard.push("all"),
    lost: () => heard.push("lost"),
  });
  return { receiver, clock, heard };
}

test("a gap is noticed by the next batch, or by the next status", () => {
  const { receiver, heard } = covered();
  receiver.onBatch(LEADER, BATCH);
  receiver.onStatus(LEADER, { ...STATUS, sequence: 1 });
  receiver.onBatch(LEADER, { ...BATCH, sequence: 3 });
  receiver.onStatus(LEADER, { ...STATUS, sequence: 4 });
  expect(heard).toEqual(["a", "lost", "a", "lost"]);
  expect(receiver.coversAll).toBe(true);
});

test("a new stream ends the old one, even if its status is lost, and a late status does not bring the old one back", () => {
  const { receiver, heard } = covered();
  receiver.onBatch(LEADER, { ...BATCH, stream: 6 });
  expect([heard, receiver.covers(slot(0))]).toEqual([["lost", "a"], false]);
  receiver.onStatus(LEADER, { ...STATUS, stream: 6, slots: [{ from: 0, to: 9 }] });
  receiver.onStatus(LEADER, STATUS);
  expect([receiver.covers(slot(9)), receiver.covers(slot(10))]).toEqual([true, false]);
});

test("answers that come too late count as silence", () => {
  const { receiver, clock, heard } = covered();
  clock.nowMs += FEED_SILENCE_MS + 1;
  receiver.onStatus(LEADER, STATUS);
  receiver.tick();
  expect([heard, receiver.coversAll]).toEqual([["lost"], false]);
  receiver.renew();
  receiver.onStatus(LEADER, { ...STATUS, polledMs: clock.nowMs });
  expect([heard, receiver.coversAll]).toEqual([["lost", "lost"], true]);
});

test("two nodes that have counted equally far have different writers", () => {
  expect(covered().receiver.newWriter()).not.toBe(covered(LEADER).receiver.newWriter());
});

const EVENTS = {
  onKeyspaceChannels: false,
  onKeyeventChannels: true,
  events: [{ name: "set", database: 3, key: Uint8Array.of(97) }],
};

test.each<[KeyChangeMessage, string]>([
  [{ tag: MessageTag.feedPoll, polledMs: 1_000 }, "3c e803000000000000"],
  [
    { tag: MessageTag.feedStatus, status: STATUS },
    "3d 0500000000000000 0000000000000000 e803000000000000 01000000 0000 ff3f",
  ],
  [
    { tag: MessageTag.changes, batch: BATCH },
    "3e 0500000000000000 0100000000000000 00 01000000 0100000061 03000000 6e2037",
  ],
  [
    { tag: MessageTag.changes, batch: { ...BATCH, keys: [["a", "", 0x8001]] } },
    "3e 0500000000000000 0100000000000000 00 01000000 0100000061 00000000 0180",
  ],
  [{ tag: MessageTag.keyEvents, events: EVENTS }, "3f 02 01000000 03 03736574 0100000061"],
])("the message %# has the documented bytes", (message, hex) => {
  const bytes = encodeKeyChangeMessage(message);
  expect(Buffer.from(bytes).toString("hex")).toBe(hex.replaceAll(" ", ""));
  expect(decodeMessage(bytes)).toEqual(message);
});
