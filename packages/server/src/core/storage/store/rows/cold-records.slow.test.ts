import { expect, test } from "vitest";
import { prefixId } from "../../../base/index.ts";
import type { Row } from "../types.ts";
import type { KeyHash } from "./key-hash.ts";
import { ABSENT, COLD, MemoryRows } from "./memory-rows.ts";

const ROW: Row = { kind: 1, version: 1, expiresAtMs: 0, payload: new Uint8Array(5) };

function open(keyIndexBytesMax = 2 ** 30) {
  const rows = new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 100,
    keyIndexBytesMax,
  });
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  const find = (key: string): number => {
    rows.currentKey.setText(key);
    return rows.find(keyIndex, 7);
  };
  const writeAndEvict = (keys: readonly string[], row: Row | null): void => {
    for (const key of keys) {
      find(key);
      rows.put(keyIndex, 7, row);
    }
    rows.freeze();
    rows.flushed();
    while (rows.evict(1_000, 0));
  };
  const force = (field: keyof KeyHash, value: unknown): void => {
    Object.defineProperty(rows.currentKey, field, { get: () => value, set: () => {} });
  };
  return { rows, keyIndex, find, writeAndEvict, force };
}

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `key:${at}`);

test("writing and deleting a key does not lose an uncached key with the same fast hash", () => {
  const { find, writeAndEvict, force } = open();
  force("hashCode", 1);
  force("partitionBits", 0);
  // With these seeds, the two keys also agree in 29 bits of HalfSipHash's second output word.
  const [kept, other] = ["key:8211", "key:19938"];
  writeAndEvict([kept], ROW);
  expect([find(kept), find(other)]).toEqual([COLD, ABSENT]);
  writeAndEvict([other], ROW);
  writeAndEvict([other], null);
  expect([find(kept), find(other)]).toEqual([COLD, ABSENT]);
});

test("each of 96 bits of the fingerprint tells keys apart", () => {
  const { find, writeAndEvict, force } = open();
  const fingerprint = new Int32Array(4);
  force("fingerprint", fingerprint);
  writeAndEvict(["k"], ROW);
  expect(find("k")).toBe(COLD);
  for (let bit = 0; bit < 96; bit += 1) {
    fingerprint.fill(0)[bit >> 5] = 1 << (bit & 31);
    expect(find("k")).toBe(ABSENT);
  }
});

test("the partition adds 8 bits for the keys of one slot", () => {
  const { find, writeAndEvict, force } = open();
  force("hashCode", 1);
  force("fingerprint", new Int32Array(4));
  writeAndEvict(["cold"], ROW);
  const confused = keysOf(25_600).filter((key) => find(key) === COLD).length;
  expect(confused).toBeGreaterThan(60);
  expect(confused).toBeLessThan(140);
});

test("records are reused, and freed with the last key or with their index", () => {
  const { rows, keyIndex, writeAndEvict } = open();
  const keys = keysOf(40_000);
  writeAndEvict(keys, ROW);
  const bytes = rows.keyIndexBytes;
  writeAndEvict(keys.slice(1), ROW);
  expect(rows.keyIndexBytes).toBe(bytes);
  writeAndEvict(keys, null);
  expect(rows.keyIndexBytes).toBe(0);
  writeAndEvict(keys, ROW);
  rows.dropKeyIndex(keyIndex);
  expect(rows.keyIndexBytes).toBe(0);
});

test("a full index does not lose its entries as their rows pass through the cache", () => {
  const { rows, find, writeAndEvict } = open(1_400_000);
  const keys = keysOf(40_000);
  writeAndEvict(keys, ROW);
  const cold = keys.filter((key) => find(key) === COLD);
  expect([rows.keyIndexes.isFull, cold.length > 1_000]).toEqual([true, true]);
  writeAndEvict(cold.slice(1), ROW);
  expect(cold.filter((key) => find(key) !== COLD)).toEqual([]);
});
