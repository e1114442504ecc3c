import { expect, test } from "vitest";
import { TICK_MS } from "../base/index.ts";
import { PEER_BUSY_GAP_MS, PEER_BUSY_SILENCE_MS, PEER_SILENCE_MS } from "./limits.ts";
import { startAll, three } from "./testing/three.ts";

test.each([
  ["no busy frame", [], PEER_SILENCE_MS],
  ["one busy frame", [true], PEER_BUSY_SILENCE_MS],
  ["two busy frames", [true, true], PEER_BUSY_GAP_MS],
  ["the end of a busy period", [true, false], PEER_SILENCE_MS],
])("after %s, a silent peer is dropped in time", (_, notices, silenceMs) => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(2_000);
  for (const isBlocked of notices) b.peers?.sendBusy(Uint8Array.of(7), isBlocked);
  cluster.world.run();
  expect(a.messages.map(({ bytes }) => [...bytes])).toEqual(notices.map(() => [7]));
  // No event is delivered from here on, so all peers are silent. One of the two observers has dialed the carrier.
  const upAfter = (ms: number): boolean[] => {
    for (let left = ms; left > 0; left -= TICK_MS) for (const node of [a, c]) node.peers?.tick(1);
    return [a.isUp(b), c.isUp(b)];
  };
  expect(upAfter(silenceMs - 1_500)).toEqual([true, true]);
  expect(upAfter(2_000)).toEqual([false, false]);
});
