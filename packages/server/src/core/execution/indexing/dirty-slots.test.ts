import { expect, test, vi } from "vitest";
import { DirtySlots } from "./dirty-slots.ts";

test("the slots are searched for their first dirty run only after a change", () => {
  const [slots, foreign] = [new DirtySlots(), [{ from: 9_000, to: 9_000 }]];
  const searches = vi.spyOn(foreign, "find");
  slots.add({ from: 9_000, to: 9_000 });
  expect([slots.firstRun(foreign), slots.firstRun(foreign)]).toEqual([undefined, undefined]);
  expect(searches).toHaveBeenCalledOnce();
  slots.add({ from: 5, to: 7 });
  expect(slots.firstRun(foreign)).toEqual({ from: 5, to: 7 });
  slots.beginPurge();
  slots.onScanned(5, 8, undefined);
  expect([slots.firstRun(foreign), slots.firstRun([])]).toEqual([undefined, { from: 9_000, to: 9_000 }]);
});
