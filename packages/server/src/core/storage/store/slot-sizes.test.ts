import { expect, test, vi } from "vitest";
import { index, latin1Bytes, SLOT_COUNT, slot, withDatabaseNumber } from "../../base/index.ts";
import type { Keyspace } from "./index.ts";
import { flush, makeKeyspace } from "./testing/steps.ts";
import { OTHER_DATABASE, row, World } from "./testing/world.ts";

const KEY = latin1Bytes("key");
const kilobytes = (count: number): ReturnType<typeof row> => row("x".repeat(1_000 * count));

/** Measures each slot on its own, and returns the rounded kilobytes of the slots that are not empty. */
function measureAll(world: World, keyspace: Keyspace): [slot: number, kilobytes: number][] {
  const ranges = Array.from({ length: SLOT_COUNT }, (_, at) => ({ keyspace, from: at, to: at }));
  const sizes = world.get<number[]>((done) => world.store?.sizes.measure(ranges, done));
  return sizes.flatMap((bytes, at) => (bytes === 0 ? [] : [[at, Math.round(bytes / 1_000)]]));
}

test("a slot's size covers its keys and pages, flushed or not, in all databases", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  keyspace.put(slot(0), KEY, kilobytes(1));
  keyspace.put(slot(SLOT_COUNT - 1), KEY, kilobytes(2));
  keyspace.put(withDatabaseNumber(OTHER_DATABASE, slot(SLOT_COUNT - 1)), KEY, kilobytes(3));
  keyspace.putPage(slot(SLOT_COUNT - 1), latin1Bytes("page"), new Uint8Array(4_000));
  keyspace.setAppliedIndex(index(1));
  const expected = [
    [0, 1],
    [SLOT_COUNT - 1, 9],
  ];
  expect(measureAll(world, keyspace)).toEqual(expected);
  flush(world);
  expect(measureAll(world, keyspace)).toEqual(expected);
  keyspace.put(slot(0), latin1Bytes("other"), kilobytes(2));
  expect(measureAll(world, keyspace)[0]).toEqual([0, 3]);
});

test("slots are not looked up one by one where the engine has no rows", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  keyspace.put(slot(7), KEY, kilobytes(1));
  keyspace.setAppliedIndex(index(1));
  const { mock } = vi.spyOn(world.engine, "rangeSizes");
  const lookups = (): number => mock.calls.splice(0).reduce((sum, [ranges]) => sum + ranges.length, 0);
  measureAll(world, keyspace);
  expect(lookups(), "one for all keys and one for all pages").toBe(2);
  flush(world);
  measureAll(world, keyspace);
  expect(lookups(), "there are keys, but no pages").toBe(2 + SLOT_COUNT);
});
