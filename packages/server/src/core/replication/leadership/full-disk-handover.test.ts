import { expect, test } from "vitest";
import { LEADER_WAIT_MS, TICK_MS } from "../../base/index.ts";
import type { Replica } from "../replica/index.ts";
import { FullDiskHandover } from "./full-disk-handover.ts";

test("a leader holds writes again when its disk is full for the second time", () => {
  const eligibility = { diskFull: false };
  const leader = { leads: true } as Replica;
  const handover = new FullDiskHandover({
    eligibility,
    candidatesOf: () => [{ health: "steady" }],
    transfer: () => true,
  });
  const holdsAfter = (ms: number, diskFull: boolean): boolean => {
    eligibility.diskFull = diskFull;
    for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) handover.tick(leader);
    return handover.holdsWrites(leader);
  };
  expect(holdsAfter(TICK_MS, true)).toBe(true);
  expect(holdsAfter(LEADER_WAIT_MS, true)).toBe(false);
  expect(holdsAfter(TICK_MS, false)).toBe(false);
  expect(holdsAfter(TICK_MS, true)).toBe(true);
});
