import { expect, test } from "vitest";
import { findGrowth, thirdsOf } from "./growth.ts";

type Shape = (seconds: number) => number;

/** Samples two hours, of which 40 minutes are the warm-up. */
function grows(shape: Shape): boolean {
  const points = Array.from({ length: 1_440 }, (_, at) => ({ seconds: 5 * at, value: shape(5 * at) }));
  return findGrowth(thirdsOf(points, 2_400, 7_200), 2) !== undefined;
}

const sawtooth = (seconds: number, period: number): number => (100 * (seconds % period)) / period;

test.each<[string, Shape]>([
  ["a constant", () => 100],
  ["growth during the warm-up", (seconds) => Math.min(seconds, 2_400)],
  ["growth that ends soon after it", (seconds) => Math.min(seconds, 3_500)],
  ["a single step", (seconds) => (seconds < 5_000 ? 100 : 200)],
  ["rare outliers", (seconds) => (seconds % 500 === 0 ? seconds : 100)],
  ["a drift within the tolerance", (seconds) => seconds / 2_000],
  ["a decline", (seconds) => 10_000 - seconds],
])("%s is accepted", (_name, shape) => expect(grows(shape)).toBe(false));

test.each<[string, Shape]>([
  ["a leak of 1 % in an hour", (seconds) => 300 + seconds / 1_200],
  ["a staircase", (seconds) => 10 * Math.floor(seconds / 1_300)],
  ["a sawtooth whose peaks rise", (seconds) => (sawtooth(seconds, 300) * seconds) / 7_200],
])("%s is found", (_name, shape) => expect(grows(shape)).toBe(true));

test("a sawtooth of any period and phase is accepted, and does not hide a leak of half its height", () => {
  for (let period = 37; period <= 1_600; period += 97) {
    for (const phase of [0, 0.25, 0.5, 0.75]) {
      const shape: Shape = (seconds) => sawtooth(seconds + phase * period, period);
      const leaking: Shape = (seconds) => shape(seconds) + (50 * seconds) / 3_200;
      expect([grows(shape), grows(leaking)], `period ${period}, phase ${phase}`).toEqual([false, true]);
    }
  }
});
