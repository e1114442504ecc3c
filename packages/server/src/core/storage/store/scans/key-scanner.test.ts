import { expect, test, vi } from "vitest";
import { index, latin1Bytes, SLOT_COUNT } from "../../../base/index.ts";
import type { KeyCursor, ScannedKeys } from "../index.ts";
import { databaseZero, flush, makeKeyspace } from "../testing/steps.ts";
import { row, slotOf, World } from "../testing/world.ts";

test("a scan among tombstones advances with empty results, and misses no unflushed key", () => {
  const world = new World();
  world.engine.tombstonesPerStep = 1;
  const keyspace = makeKeyspace(world);
  const slot = slotOf("k");
  const keys = Array.from({ length: 150 }, (_, at) => latin1Bytes(`k${100 + at}`));
  for (const key of keys) keyspace.put(slot, key, row("v"));
  keyspace.setAppliedIndex(index(1));
  flush(world);
  for (const key of keys.slice(0, -1)) keyspace.delete(slot, key);
  keyspace.setAppliedIndex(index(2));
  flush(world);
  for (const key of ["k140", "k163", "k164"]) keyspace.put(slot, latin1Bytes(key), row("v"));

  const results: string[][] = [];
  for (let after: KeyCursor | undefined = { slot, key: undefined }; after !== undefined; ) {
    const range = { after, toSlot: slot, keysMax: 10, withExpiries: false };
    const result: ScannedKeys | undefined = world.get((done) =>
      world.store?.scanKeys(databaseZero(keyspace), range, done),
    );
    results.push(result?.keys.map(({ key }) => key) ?? []);
    after = result?.complete === false ? result.upTo : undefined;
  }
  expect(results).toEqual([[], ["k140", "k163"], ["k164"], [], ["k249"]]);
});

function filled(count: number) {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const slot = slotOf("k");
  for (let at = 0; at < count; at += 1) keyspace.put(slot, latin1Bytes(`k${at}`), row("v"));
  keyspace.setAppliedIndex(index(1));
  const keyCounts = new Uint32Array(SLOT_COUNT);
  keyCounts[slot] = count;
  const scan = (after: KeyCursor, keysMax: number, done: (keys: ScannedKeys | undefined) => void): void =>
    world.store?.scanKeys(
      databaseZero(keyspace),
      { after, toSlot: slot, keysMax, withExpiries: true, keyCounts },
      done,
    );
  return { world, keyspace, keyCounts, scan, start: { slot, key: undefined } };
}

test("steps that need no engine read leave time for other work", () => {
  const { world, scan, start } = filled(1_000);
  let answered = 0;
  const next = (): void => {
    answered += 1;
    if (answered < 100) scan(start, 1_000, next);
  };
  scan(start, 1_000, next);
  expect(answered).toBeGreaterThan(1);
  expect(answered).toBeLessThan(20);
  world.runUntilIdle();
  expect(answered).toBe(100);
});

test("a scan in small steps reads the engine rarely", () => {
  const { world, scan, start } = filled(5_000);
  flush(world);
  const snapshots = vi.spyOn(world.engine, "snapshot");
  let found = 0;
  for (let after: KeyCursor | undefined = start; after !== undefined; ) {
    const from: KeyCursor = after;
    const result = world.get<ScannedKeys | undefined>((done) => scan(from, 10, done));
    found += result?.keys.length ?? 0;
    after = result?.complete === false ? result.upTo : undefined;
  }
  expect(found).toBe(5_000);
  expect(snapshots.mock.calls.length).toBeLessThan(12);
});

test("steps that pass many unflushed rows cause a flush", () => {
  const { world, scan, start } = filled(10_000);
  const flushesAfter = (steps: number): number | undefined => {
    for (let left = steps; left > 0; left -= 1) world.get((done) => scan({ ...start, key: "l" }, 10, done));
    world.elapse(100);
    return world.store?.stats.flushes;
  };
  const before = flushesAfter(0) as number;
  expect([flushesAfter(100), flushesAfter(20)]).toEqual([before, before + 1]);
});

test("a view keeps its keys when the database is cleared, although the counts are then 0", () => {
  const { world, keyspace, keyCounts, start } = filled(3);
  const view = world.store?.openKeyView(keyspace, databaseZero(keyspace), { from: start.slot, to: start.slot });
  keyspace.clear(0);
  keyCounts.fill(0);
  const range = { after: start, toSlot: start.slot, keysMax: 10, withExpiries: false, keyCounts };
  const result = world.get<ScannedKeys | undefined>((done) => view?.scan(range, done));
  expect(result?.keys.map(({ key }) => key)).toEqual(["k0", "k1", "k2"]);
});
