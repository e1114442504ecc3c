import { expect, test } from "vitest";
import { ArrivalClock } from "./arrival-clock.ts";

test("requests before one iteration share an arrival time, and the clock is read only on demand", () => {
  let looks = 0;
  const clock = new ArrivalClock(() => {
    looks += 1;
    return looks * 10;
  });
  expect([clock.nowMs(), clock.nowMs()]).toEqual([10, 10]);
  clock.invalidate();
  clock.invalidate();
  expect(looks).toBe(1);
  expect([clock.nowMs(), clock.nowMs()]).toEqual([20, 20]);
});
