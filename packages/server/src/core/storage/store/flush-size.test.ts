import { expect, test } from "vitest";
import { FLUSH_BYTES, prefixId } from "../../base/index.ts";
import { FLUSH_ROWS, FLUSH_ROWS_HOT_KEYS, isFlushSize } from "./flush-size.ts";
import { MemoryRows } from "./rows/memory-rows.ts";
import { RowKind } from "./types.ts";

test("the row count triggers a flush: later if rows are overwritten often, and sooner if they are large", () => {
  const rows = new MemoryRows({
    seeds: [1, 2],
    fingerprintSeeds: [3, 4, 5, 6],
    smallValueBytesMax: 4_096,
    keyIndexBytesMax: 2 ** 30,
  });
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  const keysUntilFlush = (times: number, bytes: number): number => {
    const row = { kind: RowKind.string, expiresAtMs: 0, version: 1, payload: new Uint8Array(bytes) };
    let keys = 0;
    for (; !isFlushSize(rows.arena, FLUSH_BYTES); keys += 1) {
      rows.currentKey.setText(`${keys}`);
      for (let time = 0; time < times; time += 1) rows.put(keyIndex, keys % 100, row);
      if (keys % 1_000 === 0) rows.evict(2_000, 2 ** 30);
    }
    rows.freeze();
    rows.flushed();
    return keys;
  };
  expect(keysUntilFlush(5, 10)).toBe(FLUSH_ROWS_HOT_KEYS);
  expect(keysUntilFlush(1, 10)).toBe(FLUSH_ROWS);
  expect(keysUntilFlush(1, FLUSH_BYTES / 8)).toBe(8);
});

test("if a tenth of the writes overwrites a changed row, a flush takes twice as many rows", () => {
  const isDue = (activeRows: number): boolean =>
    isFlushSize({ activeBytes: 0, activeRows, activeWrites: activeRows * 1.1 }, FLUSH_BYTES);
  expect([isDue(FLUSH_ROWS), isDue(2.1 * FLUSH_ROWS)]).toEqual([false, true]);
});
