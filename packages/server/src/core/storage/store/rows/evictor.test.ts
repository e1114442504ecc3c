import { expect, test } from "vitest";
import { prefixId } from "../../../base/index.ts";
import type { KeyIndex } from "./key-index.ts";
import { MemoryRows } from "./memory-rows.ts";

const PLENTY = 2 ** 30;
const PAGE_BYTES = 4_096;

const rowsOf = (): MemoryRows =>
  new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 100,
    keyIndexBytesMax: PLENTY,
    blockWords: PAGE_BYTES / 4,
  });

function put(rows: MemoryRows, keyIndex: KeyIndex, count: number, bytes: number): void {
  for (let at = 0; at < count; at += 1) {
    rows.currentKey.setText(`key ${at}`);
    rows.put(keyIndex, at % 100, { kind: 1, version: 1, expiresAtMs: 0, payload: new Uint8Array(bytes) });
  }
  rows.freeze();
  rows.flushed();
}

test("memory is freed even if keyspaces are cleared faster than all blocks can be swept", () => {
  const rows = rowsOf();
  put(rows, rows.addKeyIndex(prefixId(1), true), 10_000, 50);
  const before = rows.arena.cacheBytes;
  for (let round = 0; round < 1_000; round += 1) {
    const keyIndex = rows.addKeyIndex(prefixId(2), true);
    put(rows, keyIndex, 50, 50);
    rows.dropKeyIndex(keyIndex);
    rows.evict(50, PLENTY);
  }
  expect(rows.arena.cacheBytes).toBeLessThan(2 * before);
});

test("the bytes that one iteration copies are bounded even for large rows", () => {
  const rows = new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 100,
    keyIndexBytesMax: PLENTY,
  });
  put(rows, rows.addKeyIndex(prefixId(1), true), 1_500, 8_000);
  // The iteration after the writes has a larger allowance, but nothing to do yet.
  expect(rows.evict(1, PLENTY)).toBe(false);
  let passes = 1;
  while (rows.evict(2_000, 0)) passes += 1;
  expect(passes).toBeGreaterThan(3);
  expect(rows.arena.cacheBytes).toBe(0);
});

test("the cache keeps its limit even while keyspaces are cleared all the time", () => {
  const rows = rowsOf();
  put(rows, rows.addKeyIndex(prefixId(1), true), 20_000, 50);
  const before = rows.arena.cacheBytes;
  for (let round = 0; round < 100; round += 1) {
    rows.dropKeyIndex(rows.addKeyIndex(prefixId(2), true));
    rows.evict(500, before / 2);
  }
  expect(rows.arena.cacheBytes).toBeLessThan(0.6 * before);
});

test("memory keeps its limit even if an iteration writes many more rows than its base allowance moves", () => {
  const rows = rowsOf();
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  let peak = 0;
  for (let round = 0; round < 300; round += 1) {
    for (let at = 0; at < 500; at += 1) {
      const key = ((round * 500 + at) * 7_919) % 20_011;
      rows.currentKey.setText(`${key}`);
      rows.put(keyIndex, key % 100, { kind: 1, version: 1, expiresAtMs: 0, payload: new Uint8Array(50) });
    }
    rows.freeze();
    rows.flushed();
    rows.evict(20, 500_000);
    peak = Math.max(peak, rows.arena.cacheBytes);
  }
  expect(peak).toBeLessThan(1_000_000);
});

test("the memory of a freed block is reused, unless a reply may reference it", () => {
  const rows = rowsOf();
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  const addressOf = (key: string): number => {
    rows.currentKey.setText(key);
    return rows.find(keyIndex, 1);
  };
  const fill = (key: string, byte: number): void => {
    const row = { kind: 1, version: 1, expiresAtMs: 0, payload: new Uint8Array(100).fill(byte) } as const;
    rows.currentKey.setText(key);
    rows.put(keyIndex, 1, row);
  };
  const buffers = new Set<ArrayBufferLike>();
  fill("shown", 1);
  const address = addressOf("shown");
  rows.share(address);
  const shared = rows.payload(address) as Uint8Array;
  for (let round = 0; round < 100; round += 1) {
    for (let key = 0; key < 100; key += 1) fill(`key ${key}`, round);
    fill("shown", 2);
    rows.freeze();
    rows.flushed();
    rows.evict(1_000, PLENTY);
    for (let key = 0; key < 100; key += 1) buffers.add((rows.payload(addressOf(`key ${key}`)) as Uint8Array).buffer);
  }
  expect(buffers.size).toBeLessThan(20);
  expect(buffers.has(shared.buffer)).toBe(true);
  expect(shared.every((byte) => byte === 1)).toBe(true);
});
