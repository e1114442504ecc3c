import { expect, test, vi } from "vitest";
import { prefixId } from "../../../base/index.ts";
import { RowKind } from "../types.ts";
import { BlockPool } from "./block-pool.ts";
import { PREFETCH_KEYS_MAX } from "./cache-prefetcher.ts";
import { MemoryRows } from "./memory-rows.ts";

const ROW = { kind: RowKind.string, expiresAtMs: 0, version: 1, payload: new Uint8Array(80) };

test("exactly the rows that lookups will find are prefetched", () => {
  const rows = new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 4_096,
    keyIndexBytesMax: 2 ** 30,
    blockWords: 1_024,
  });
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  // With one partition per slot, slot 0 has too many keys for one table. Slot 3 has none.
  vi.spyOn(rows.currentKey, "partitionOf").mockImplementation((slot) => slot);
  const slotOf = (key: number): number => (key < 3_000 ? 0 : key % 4);
  for (let key = 0; key < 3_100; key += 1) {
    rows.currentKey.setText(`${key}`);
    if (slotOf(key) === 2) rows.addCold(keyIndex, 2, undefined);
    else if (slotOf(key) < 2) rows.put(keyIndex, slotOf(key), ROW);
  }
  const touch = vi.spyOn(BlockPool.prototype, "touch");
  for (let first = 0; first < 3_300; first += 150) {
    const addresses: number[] = [];
    for (let key = first; key < first + 150; key += 1) {
      rows.currentKey.setText(`${key}`);
      rows.prefetcher.add(keyIndex, slotOf(key), rows.currentKey);
      if (key - first < PREFETCH_KEYS_MAX) addresses.push(rows.find(keyIndex, slotOf(key)));
    }
    rows.prefetcher.run();
    const [touched, count] = touch.mock.lastCall as [Int32Array, number];
    expect([...touched.subarray(0, count)]).toEqual(addresses.filter((address) => address > 0));
  }
  touch.mockRestore();
});
