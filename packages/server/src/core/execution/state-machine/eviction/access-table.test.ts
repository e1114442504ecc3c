import { expect, test } from "vitest";
import { latin1Bytes, slot, withDatabaseNumber } from "../../../base/index.ts";
import { ACCESS_HALF_LIFE_MS, AccessTable } from "./access-table.ts";

const [SLOT, KEY, NOW_MS] = [slot(1), latin1Bytes("key"), 1_800_000_000_000];

test("counts saturate and decay, and belong to one database", () => {
  const table = new AccessTable(64);
  for (let count = 0; count < 300; count += 1) table.record(SLOT, KEY, NOW_MS);
  expect(table.lookUp(SLOT, KEY, NOW_MS + 1_600)).toEqual({ idleMs: 1_600, count: 255 });
  expect([2, 32].map((periods) => table.lookUp(SLOT, KEY, NOW_MS + periods * ACCESS_HALF_LIFE_MS)?.count)).toEqual([
    63, 0,
  ]);
  expect(table.lookUp(withDatabaseNumber(1, SLOT), KEY, NOW_MS)).toBeUndefined();
});

test.each([false, true])(
  "a full table keeps recent keys, and frequent ones if it prefers them (%s)",
  (prefersFrequent) => {
    const table = Object.assign(new AccessTable(1_024), { prefersFrequent });
    for (let count = 0; count < 100; count += 1) table.record(SLOT, KEY, NOW_MS);
    const keys = Array.from({ length: 10_000 }, (_, at) => latin1Bytes(`key:${at}`));
    for (const [at, key] of keys.entries()) table.record(SLOT, key, NOW_MS + at);
    const isKnown = (key: Uint8Array): boolean => table.lookUp(SLOT, key, NOW_MS + keys.length) !== undefined;
    expect([keys.slice(0, 100).some(isKnown), keys.slice(-100).every(isKnown)]).toEqual([false, true]);
    expect(isKnown(KEY)).toBe(prefersFrequent);
  },
);
