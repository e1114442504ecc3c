import { expect, test } from "vitest";
import { QUIESCENT_TICK_INTERVAL, TickSchedule } from "./tick-schedule.ts";

/** After how many ticks each of the next ones is taken; `rests`: nothing happens in those. */
function steps(ticks: TickSchedule, count: number, rests: boolean): number[] {
  return Array.from({ length: count }, () => {
    const { ahead } = ticks;
    ticks.next(ahead);
    expect(ticks.take()).toBe(true);
    if (rests) ticks.quiesce();
    return ahead;
  });
}

test("a node at rest takes one tick in QUIESCENT_TICK_INTERVAL, until a pass runs", () => {
  const ticks = new TickSchedule();
  expect(steps(ticks, 12, false)).toEqual(Array(12).fill(1));
  // From then on those whose number is a multiple, by which work is shared out.
  expect(steps(ticks, 4, true)).toEqual([1, 2, QUIESCENT_TICK_INTERVAL, QUIESCENT_TICK_INTERVAL]);
  expect(ticks.count % QUIESCENT_TICK_INTERVAL).toBe(0);
  // Something came: its pass takes no tick, but the next tick is taken.
  expect(ticks.take()).toBe(false);
  expect(steps(ticks, 3, false)).toEqual([1, 1, 1]);
});
