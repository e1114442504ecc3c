import { expect, test } from "vitest";
import { LOG_WRITE_HANG_MS, LOG_WRITE_SLOW_MS, TICK_MS } from "../../base/index.ts";
import { WriteWatch } from "./write-watch.ts";

function slowAfterMs(watch: WriteWatch): number {
  watch.begin(100);
  while (watch.advance(TICK_MS) === undefined);
  return watch.runningMs;
}

test("a write may take longer after a burst of writes, within a bound, and only for a while", () => {
  const watch = new WriteWatch();
  expect(slowAfterMs(watch)).toBe(LOG_WRITE_SLOW_MS);
  watch.begin(2 ** 30);
  expect(slowAfterMs(watch)).toBe(LOG_WRITE_SLOW_MS + LOG_WRITE_HANG_MS / 2);
  for (let ms = 0; ms < 120_000; ms += TICK_MS) watch.decayExtraTime(TICK_MS);
  expect(slowAfterMs(watch)).toBe(LOG_WRITE_SLOW_MS);
});

test.each([
  { bytesPerMs: 10, extraMs: [0, 50] },
  { bytesPerMs: 2_000, extraMs: [2_000, 3_000] },
] as const)("a steady load of $bytesPerMs kB/s adds time in proportion", ({ bytesPerMs, extraMs: [least, most] }) => {
  const watch = new WriteWatch();
  for (let ms = 0; ms < 60_000; ms += TICK_MS) {
    watch.begin(bytesPerMs * TICK_MS);
    watch.decayExtraTime(TICK_MS);
  }
  const extraMs = slowAfterMs(watch) - LOG_WRITE_SLOW_MS;
  expect(extraMs).toBeGreaterThanOrEqual(least);
  expect(extraMs).toBeLessThanOrEqual(most);
});
