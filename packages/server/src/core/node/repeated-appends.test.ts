import { expect, test } from "vitest";
import { groupId, nodeId, replicaId, term } from "../base/index.ts";
import type { OutMessage } from "../raft/index.ts";
import { RepeatedAppends } from "./repeated-appends.ts";

const [PEER, GROUP] = [nodeId("a".repeat(40)), groupId(1)];
const message = (type: number, previous: number, ...entries: number[]): OutMessage => ({
  to: replicaId(2),
  type,
  bytes: Uint8Array.of(1 << 3, type, 6 << 3, previous, ...entries),
});

test("only a copy of an append is left out, and only while the original is queued", () => {
  let hasSent = false;
  const appends = new RepeatedAppends({ sendMark: () => 1, hasSent: () => hasSent });
  const isLeftOut = (one: OutMessage): boolean => appends.isStillQueued(PEER, GROUP, term(1), one);
  const [probe, heartbeat] = [message(3, 7), message(8, 7)];
  for (const one of [probe, heartbeat]) appends.onSent(PEER, GROUP, term(1), one);
  expect([probe, heartbeat, message(3, 8), message(3, 7, 58, 0)].filter(isLeftOut)).toEqual([probe]);
  expect(appends.isStillQueued(PEER, GROUP, term(2), probe)).toBe(false);
  hasSent = true;
  expect(isLeftOut(probe)).toBe(false);
});

test("a probe that has grown by new entries is left out too", () => {
  const appends = new RepeatedAppends({ sendMark: () => 1, hasSent: () => false });
  const entry = [58, 2, 16, 1];
  appends.onSent(PEER, GROUP, term(1), message(3, 7, ...entry));
  expect(appends.isStillQueued(PEER, GROUP, term(1), message(3, 7, ...entry, ...entry))).toBe(true);
  expect(appends.isStillQueued(PEER, GROUP, term(1), message(3, 8, ...entry))).toBe(false);
});
