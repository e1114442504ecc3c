import { expect, test } from "vitest";
import { LEVEL_2, LEVEL_3, type Level, latin1, latin1Bytes, slot, withDatabaseNumber } from "../../../../base/index.ts";
import type { CommandContext } from "../../types.ts";
import { Overlay } from "./overlay.ts";

/** Returns the work that is charged for counting the keys of one database after 1,000 writes to another. */
function workOfCounting(level: Level): number {
  let work = 0;
  const under = { level, latin1, keyCount: () => 0, charge: (bytes: number) => (work += bytes) >= 0 };
  const overlay = new Overlay(under as unknown as CommandContext);
  const keys = Array.from({ length: 1_000 }, (_, number) => latin1Bytes(`k${number}`));
  overlay.change(keys.map((key) => ({ slot: withDatabaseNumber(1, slot(0)), key, row: null })));
  expect(overlay.keyCount(slot(0))).toBe(0);
  return work;
}

test("from level 3 on, counting keys is charged for the buffered changes that it visits", () => {
  expect([workOfCounting(LEVEL_2), workOfCounting(LEVEL_3)]).toEqual([0, 64_000]);
});
