import { expect, test } from "vitest";
import { index, latin1Bytes } from "../base/index.ts";
import type { PinnedRows } from "../storage/store/index.ts";
import { GROUP, makeKeyspace } from "../storage/store/testing/steps.ts";
import { row, slotOf, World } from "../storage/store/testing/world.ts";
import { Rehearsal } from "./rehearsal.ts";
import type { Replay } from "./replay.ts";
import { waitFor } from "./store-task.ts";

/** A loaded base with one string, for which the field expiry index has a stale row. */
function baseOf(value: string, staleMs: number): { world: World; replay: Replay } {
  const world = new World();
  const keyspace = makeKeyspace(world);
  keyspace.put(slotOf("a"), latin1Bytes("a"), row(value, 1, 0));
  keyspace.setFieldExpiry(slotOf("a"), latin1Bytes("a"), 0, staleMs);
  keyspace.setAppliedIndex(index(2));
  const group = {
    machine: { applied: { index: 2, lsn: 2 }, slotSource: { databaseNumbers: [0] } },
    pinRows: () => waitFor<PinnedRows>((done) => world.store?.pinRows(keyspace, done)),
  };
  return { world, replay: { groups: new Map([[GROUP, group]]) } as unknown as Replay };
}

function compare(older: ReturnType<typeof baseOf>, newer: ReturnType<typeof baseOf>): unknown {
  const task = new Rehearsal(older.replay, newer.replay).compare();
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
    step.value(() => {});
    for (const { world } of [older, newer]) world.runUntilIdle();
  }
}

test("bases may differ in stale rows of the field expiry index, but not in values", () => {
  expect(compare(baseOf("v", 100), baseOf("v", 200))).toEqual({ rows: 1, differences: [] });
  expect(compare(baseOf("v", 100), baseOf("w", 100))).toEqual({
    rows: 0,
    differences: [expect.stringContaining('"a"')],
  });
});
