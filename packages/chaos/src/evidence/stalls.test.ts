import { describeCause, FaultRecord } from "@sherd/sim/evidence";
import { expect, test } from "vitest";
import { describeStalls, Stalls } from "./stalls.ts";

test("a timer that is late by an election timeout is a stall of the whole host", () => {
  const record = new FaultRecord();
  const stalls = new Stalls(record, () => 1_000, "");
  stalls.onTimer(600);
  expect(describeStalls(record)).toBe("none");
  stalls.onTimer(300);
  expect(record.during({ fromMs: 0, untilMs: 1_000 }).map(describeCause)).toEqual([
    "stalled (everywhere) from 300 ms to 1000 ms",
  ]);
  expect(describeStalls(record)).toBe("1, 0.7 s in total");
});
