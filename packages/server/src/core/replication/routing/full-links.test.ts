import { expect, test } from "vitest";
import { groupId, type NodeId, nodeId, TICK_MS } from "../../base/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { FullLinks } from "./full-links.ts";

const [SELF, LEADER, OTHER] = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId, NodeId];
const [LED, LEADERLESS] = [groupId(1), groupId(2)];

test("full links delay timers and timeouts, but not without a leader, or for ever", () => {
  let [nowMs, isFull] = [0, true];
  const told = new Set<NodeId>();
  const fullLinks = new FullLinks({
    self: SELF,
    env: { monotonicMs: () => nowMs },
    links: { sendMark: () => 1, hasSent: () => !isFull, send: (to: NodeId) => told.add(to) },
    map: { current: { nodes: new Set([SELF, LEADER, OTHER]) } },
    replicas: new Map(),
    hints: { reachableLeader: (group: number) => (group === LED ? LEADER : undefined) },
  } as unknown as RoutingDependencies);
  const runUntil = (untilMs: number): void => {
    for (; nowMs <= untilMs; nowMs += TICK_MS) fullLinks.tick(nowMs);
  };
  runUntil(5_000);
  expect([...told]).toEqual([LEADER, OTHER]);
  expect([fullLinks.delays(LED), fullLinks.delays(LEADERLESS)]).toEqual([true, false]);
  isFull = false;
  runUntil(7_000);
  expect([fullLinks.queuedUntilMs(LEADER), fullLinks.delays(LED)]).toEqual([5_000, false]);
  fullLinks.onReport(OTHER);
  expect([fullLinks.delays(), fullLinks.delays(LED)]).toEqual([true, false]);
});
