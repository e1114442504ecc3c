import { expect, test } from "vitest";
import { TICK_MS } from "../../base/index.ts";
import { ProcessStalls } from "./process-stalls.ts";

/** Plays half a second for each element, with one stall of that length. */
function recurringAfter(stallsMs: readonly number[]): number | undefined {
  const stalls = new ProcessStalls();
  let [count, nowMs] = [0, 0];
  const results = stallsMs.map((stallMs) => {
    for (let tick = 0; tick < 10; tick += 1) stalls.tick((count += 1), (nowMs += TICK_MS + (tick === 5 ? stallMs : 0)));
    return stalls.takeRecurringMs();
  });
  return results.at(-1);
}

test("only stalls in nearly every interval explain a long round trip", () => {
  expect(recurringAfter([90, 0, 90, 0, 90, 0, 90, 0, 90, 0])).toBe(0);
  expect(recurringAfter([90, 0, 90, 40, 90, 90, 0, 90, 90, 90])).toBe(40);
});
