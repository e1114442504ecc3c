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
  watch.drain(LOG_WRITE_HANG_MS / 2);
  expect(slowAfterMs(watch)).toBe(LOG_WRITE_SLOW_MS);
});
