import { expect, test } from "vitest";
import { slot, withDatabaseNumber } from "../../base/index.ts";
import { SlotCounters } from "./slot-counters.ts";

test.each([1, 127, 128, 129, 1_000])("a read sees all of %i commands, however many are still buffered", (count) => {
  const counters = new SlotCounters();
  for (let i = 0; i < count; i += 1) {
    counters.addRequest(withDatabaseNumber(i % 16, slot(16_383)), 3);
    counters.addReply(slot(16_383), 2 ** 31);
  }
  expect(counters.countsOf(16_383)).toEqual({ commands: count, bytesIn: 3 * count, bytesOut: 2 ** 31 * count });
  expect(counters.countsOf(16_382)).toEqual({ commands: 0, bytesIn: 0, bytesOut: 0 });
});

test("a decay applies to the buffered commands, and leaves the totals alone", () => {
  const counters = new SlotCounters();
  counters.addRequest(slot(0), 1);
  counters.decay(0.5);
  counters.addRequest(slot(0), 1);
  expect([counters.recentCommandsOf(0), counters.commandsOf(0)]).toEqual([1.5, 2]);
});
