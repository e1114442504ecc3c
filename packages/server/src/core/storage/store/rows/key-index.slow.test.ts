import { expect, test } from "vitest";
import { prefixId, SLOT_COUNT } from "../../../base/index.ts";
import type { Row } from "../types.ts";
import { KeyIndexShrinker } from "./key-index-shrinker.ts";
import { ABSENT, COLD, MemoryRows, UNKNOWN } from "./memory-rows.ts";

const PLENTY = 2 ** 30;
const SLOT = 7;
const ROW: Row = { kind: 1, version: 1, expiresAtMs: 0, payload: new Uint8Array(5) };

/** The keys are numbers, and the functions take ranges of them. */
function open(keyIndexBytesMax: number, { isComplete = true, keyFilterBytesMax = PLENTY } = {}) {
  const rows = new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 100,
    keyIndexBytesMax,
    keyFilterBytesMax,
  });
  const keyIndex = rows.addKeyIndex(prefixId(1), isComplete);
  const each = <Result>(from: number, end: number, run: () => Result): Result[] =>
    Array.from({ length: end - from }, (_, at) => {
      rows.currentKey.setText(`${from + at}`);
      return run();
    });
  return {
    rows,
    keyIndex,
    each,
    shrinker: new KeyIndexShrinker(rows.keyIndexes),
    scan: (from: number, end: number) => each(from, end, () => rows.addCold(keyIndex, SLOT, ROW)),
    count: (from: number, end: number, result: number) =>
      each(from, end, () => rows.find(keyIndex, SLOT)).filter((found) => found === result).length,
    write(from: number, end: number, row: Row | null, cacheBytesMax = 0) {
      each(from, end, () => rows.put(keyIndex, SLOT, row));
      rows.freeze();
      rows.flushed();
      while (rows.evict(1_000, cacheBytesMax));
    },
  };
}

test("a full index knows that nearly all new keys are absent, at a few bytes per omitted key", () => {
  const { rows, keyIndex, write, count } = open(0);
  write(0, 100_000, ROW);
  expect(count(0, 100_000, UNKNOWN)).toBe(100_000);
  expect(count(100_000, 120_000, ABSENT)).toBeGreaterThan(19_700);
  write(0, 50_000, ROW);
  expect(rows.keyIndexBytes).toBeLessThan(400_000);
  rows.dropKeyIndex(keyIndex);
  expect(rows.keyIndexBytes).toBe(0);
});

test("a filter without memory to grow loses no key", () => {
  const { rows, write, count } = open(0, { keyFilterBytesMax: 4_096 });
  write(0, 5_000, ROW);
  expect([count(0, 5_000, UNKNOWN), rows.keyIndexBytes]).toEqual([5_000, 4_096]);
});

test("churn does not fill a filter, and leaves the slots of other filters complete", () => {
  const { rows, keyIndex, write, scan, count } = open(0);
  write(0, 2_000, ROW);
  for (let oldest = 500; oldest < 20_000; oldest += 500) {
    write(oldest - 500, oldest, null);
    write(oldest + 1_500, oldest + 2_000, ROW);
    expect(count(oldest, oldest + 2_000, ABSENT)).toBe(0);
    expect(rows.keyIndexes.filterBytes).toBeLessThanOrEqual(16_384);
    if (keyIndex.isComplete(SLOT)) continue;
    keyIndex.beginLoading(SLOT, SLOT + 1);
    scan(oldest, oldest + 2_000);
    keyIndex.markLoadedBelow(SLOT + 1);
  }
  expect(count(-1_000, 0, ABSENT)).toBeGreaterThan(980);
  expect([keyIndex.isComplete(255), keyIndex.hasAllKeys(256, SLOT_COUNT)]).toEqual([false, true]);
});

test("a scan completes no slot whose filter was discarded meanwhile", () => {
  const { keyIndex, write, scan, count } = open(0, { isComplete: false });
  keyIndex.beginLoading(0, SLOT_COUNT);
  scan(0, 100);
  write(0, 80, null);
  keyIndex.markLoadedBelow(SLOT_COUNT);
  expect(count(80, 100, ABSENT)).toBe(0);
});

test("a scan neither loses a key that was written and omitted meanwhile, nor gives it its old metadata", () => {
  const { rows, keyIndex, write, scan, count } = open(0, { isComplete: false });
  keyIndex.beginLoading(0, SLOT_COUNT);
  write(0, 2, { ...ROW, expiresAtMs: 5_000 });
  rows.keyIndexes.limit(PLENTY, PLENTY);
  scan(0, 1);
  keyIndex.markLoadedBelow(SLOT_COUNT);
  expect([count(0, 2, UNKNOWN), count(2, 4, ABSENT)]).toEqual([2, 2]);
});

test("deleting most keys frees their memory although the cache has room, while other keys change", () => {
  const { rows, keyIndex, shrinker, each, write, scan, count } = open(PLENTY);
  scan(0, 300_000);
  const before = rows.keyIndexBytes;
  write(30_000, 300_000, null, PLENTY);
  expect(keyIndex.table.size).toBe(30_000);
  expect([shrinker.plan(), shrinker.run()]).toEqual([true, true]);
  write(0, 1_000, { ...ROW, payload: new Uint8Array(9) });
  while (shrinker.run());
  expect(rows.keyIndexBytes).toBeLessThan(before / 3);
  expect(shrinker.plan()).toBe(false);
  scan(-50_000, 0);
  const lengths = each(0, 30_000, () => rows.payloadLengthOf(keyIndex, rows.find(keyIndex, SLOT)));
  expect(lengths.findIndex((length, at) => length !== (at < 1_000 ? 9 : 5))).toBe(-1);
  expect([count(-50_000, 0, COLD), count(30_000, 40_000, ABSENT)]).toEqual([50_000, 10_000]);
});

test("an index that must shrink moves its keys to the filter in small steps", () => {
  const { rows, shrinker, write, scan, count } = open(PLENTY);
  scan(0, 60_000);
  write(0, 100, ROW, PLENTY);
  rows.keyIndexes.limit(0, 0);
  let steps = 0;
  for (; shrinker.plan(); steps += 1) shrinker.run();
  expect(steps).toBeGreaterThan(3);
  expect([count(0, 100, UNKNOWN), count(100, 60_000, UNKNOWN)]).toEqual([0, 59_900]);
  expect(count(-1_000, 0, ABSENT)).toBeGreaterThan(980);
  expect(rows.keyIndexBytes).toBeLessThan(1_000_000);
});

test("cached rows do not double the tables of a full index", () => {
  const { rows, write, scan } = open(PLENTY);
  // Each of the slot's 256 tables is then a little below the load at which it normally doubles.
  scan(0, 256 * 710);
  const before = rows.keyIndexBytes;
  rows.keyIndexes.limit(before - 1, PLENTY);
  write(-256 * 90, 0, ROW, PLENTY);
  expect(rows.keyIndexBytes).toBeLessThan(1.1 * before);
});
