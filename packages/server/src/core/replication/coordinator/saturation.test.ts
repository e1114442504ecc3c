import { expect, test } from "vitest";
import { type NodeId } from "../../base/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import { CoordinatorSaturation, SATURATED_MS } from "./saturation.ts";

const BUSY = { senders: 12, queued: 1_000, batchMs: 30, batches: 20 };

function after({ senders, queued, batchMs, batches }: typeof BUSY) {
  const clock = { nowMs: 0 };
  const saturation = new CoordinatorSaturation({
    self: "1" as NodeId,
    env: { monotonicMs: () => clock.nowMs },
    links: { isUp: () => false, send: () => expect.unreachable() },
    map: { current: { nodes: new Map() } as unknown as ClusterMap },
  });
  for (let batch = 0; batch < batches; batch += 1) {
    for (let sender = 1; sender <= senders; sender += 1) saturation.onRequest(`${sender}` as NodeId);
    clock.nowMs += batchMs;
    saturation.onBatch(queued, 10);
  }
  return { saturation, clock };
}

test("a long queue that many nodes fill means saturation, for a limited time", () => {
  const { saturation, clock } = after(BUSY);
  for (const isSaturated of [true, false]) {
    clock.nowMs += SATURATED_MS / 2;
    saturation.tick();
    expect(saturation.isSaturated).toBe(isSaturated);
  }
});

test.each([
  ["three nodes send all requests", { senders: 3 }],
  ["its queue is short", { queued: 50 }],
  ["it mostly waits for slow disks", { batchMs: 1_000 }],
  ["the load is one burst", { batches: 2, batchMs: 150 }],
])("the coordinator is not saturated if %s", (_, load) => {
  expect(after({ ...BUSY, ...load }).saturation.isSaturated).toBe(false);
});
