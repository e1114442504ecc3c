import fc from "fast-check";
import { expect, test } from "vitest";
import { type NodeId, nodeId } from "../../base/index.ts";
import { CLOCK_OFFSET_MS_MAX, CLOCK_SAMPLES, ClockSkewMonitor } from "./clock-skew.ts";

const node = (number: number): NodeId => nodeId(number.toString(16).padStart(40, "0"));
const FAR = CLOCK_OFFSET_MS_MAX + 1;

/** The view of the node with the first clock, after it has received samples of all others. */
function watch(clocks: readonly number[]): ClockSkewMonitor {
  const watching = new ClockSkewMonitor();
  for (const [at, clock] of clocks.entries()) if (at > 0) watching.heard(node(at), clock, clocks[0] as number);
  return watching;
}

test("no clock counts as skewed with one node, or with two nodes that disagree", () => {
  expect([watch([0]).isSkewed, watch([0, FAR]).isSkewed, watch([FAR, 0]).isSkewed]).toEqual([false, false, false]);
});

test("of three clocks, the outlier is skewed and the two that agree are not", () => {
  const wrong = watch([1_000 + FAR, 1_000, 1_000]);
  expect([wrong.isSkewed, wrong.offsetMs]).toEqual([true, FAR]);
  expect(watch([1_000, 1_000, 1_000 + FAR]).isSkewed).toBe(false);
  const behind = watch([0, FAR, FAR]);
  expect([behind.isSkewed, behind.offsetMs]).toEqual([true, -FAR]);
});

test("a small offset is not skew", () => {
  expect(watch([CLOCK_OFFSET_MS_MAX, 0, 0]).isSkewed).toBe(false);
});

test("the clocks are never all skewed, and skewed ones differ from the median", () => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: -60_000, max: 60_000 }), { minLength: 1, maxLength: 9 }), (clocks) => {
      const isSkewed = clocks.map((_, at) => watch([clocks[at] as number, ...clocks.toSpliced(at, 1)]).isSkewed);
      expect(isSkewed).toContain(false);
      const sorted = clocks.toSorted((left, right) => left - right);
      const low = sorted[(clocks.length - 1) >> 1] as number;
      const high = sorted[clocks.length >> 1] as number;
      for (const [at, clock] of clocks.entries()) {
        const away = Math.max(low - clock, clock - high, 0);
        expect(isSkewed[at]).toBe(away > CLOCK_OFFSET_MS_MAX);
      }
    }),
  );
});

test("a delayed message does not affect the measured skew", () => {
  const watching = new ClockSkewMonitor();
  for (const peer of [1, 2]) {
    watching.heard(node(peer), 0, 1);
    watching.heard(node(peer), 0, FAR + 1);
  }
  expect(watching.isSkewed).toBe(false);
});

test("a clock that jumps is noticed after a few messages, forward and back", () => {
  for (const jump of [FAR + 10, -FAR - 10]) {
    const watching = watch([0, 0, 0]);
    for (let heard = 0; heard < CLOCK_SAMPLES; heard += 1) {
      for (const peer of [1, 2]) watching.heard(node(peer), heard, heard + jump);
    }
    expect(watching.isSkewed, String(jump)).toBe(true);
    for (let heard = 0; heard < CLOCK_SAMPLES; heard += 1) {
      for (const peer of [1, 2]) watching.heard(node(peer), heard, heard);
    }
    expect(watching.isSkewed, String(jump)).toBe(false);
  }
});

test("the clock of a disconnected node is ignored", () => {
  const watching = watch([FAR, 0, 0]);
  watching.forget(node(1));
  expect(watching.isSkewed).toBe(false);
});
