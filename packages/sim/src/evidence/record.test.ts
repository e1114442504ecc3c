import { describe, expect, test } from "vitest";
import { addExplained } from "../testing/explained.ts";
import type { CauseKind } from "./kinds.ts";
import type { Place } from "./place.ts";
import { describeCause, FaultRecord } from "./record.ts";

type Entry = readonly [CauseKind, Place];

const SERVICE = { group: 1, host: "a", fromMs: 100, untilMs: 200 };

function recordWith(entries: readonly Entry[]): FaultRecord {
  const record = new FaultRecord();
  record.setVoters(1, [["a", "b", "c"]], 0);
  record.setVoters(2, [["c", "d", "e"]], 0);
  for (const [kind, place] of entries) addExplained(record, kind, place, 150, 160);
  return record;
}

const down = (host: string): Entry => ["down", { host }];
const cut = (host: string, to: string): Entry => ["link cut", { host, to }];
const stopped = (host: string, group: number): Entry => ["replica stopped", { host, group }];

describe("a client of host a and a group on a, b and c", () => {
  test.each<[string, readonly Entry[], disturbs: boolean, stops: boolean]>([
    ["nothing", [], false, false],
    ["another group's hosts", [down("d"), down("e"), cut("a", "d")], false, false],
    ["another group's replica", [stopped("c", 2)], false, false],
    ["one voter", [down("b")], true, false],
    ["two voters", [down("b"), stopped("c", 1)], true, true],
    ["the client's host", [down("a")], true, true],
    ["the client's own replica", [stopped("a", 1)], true, false],
    ["one link", [cut("b", "a")], true, false],
    ["one direction of both links", [cut("b", "a"), cut("a", "c")], true, true],
    ["one voter and the link to the other", [down("b"), cut("c", "a")], true, true],
    ["the whole group", [["group's messages lost", { group: 1 }]], true, true],
    ["a clock", [["clock wrong", { host: "a" }]], true, false],
  ])("%s", (_, entries, disturbs, stops) => {
    const record = recordWith(entries);
    expect(record.causesOf(SERVICE).length > 0).toBe(disturbs);
    expect(record.causesOfOutage(SERVICE).length > 0).toBe(stops);
    expect(record.causesOf({ ...SERVICE, fromMs: 161 })).toEqual([]);
    expect(record.causesOf({ ...SERVICE, untilMs: 149 })).toEqual([]);
  });
});

test("a client without a group needs a quorum of every group", () => {
  const service = { ...SERVICE, group: undefined };
  expect(recordWith([down("b"), down("d")]).causesOfOutage(service)).toEqual([]);
  expect(recordWith([down("d"), down("e")]).causesOfOutage(service)).toHaveLength(2);
});

test("a joint configuration needs both majorities, and only in its time", () => {
  const record = recordWith([down("c"), down("d")]);
  record.setVoters(
    1,
    [
      ["a", "b", "c"],
      ["a", "c", "d"],
    ],
    180,
  );
  expect(record.causesOfOutage(SERVICE)).toHaveLength(2);
  expect(record.causesOfOutage({ ...SERVICE, untilMs: 170 })).toEqual([]);
});

test("periods that touch are merged", () => {
  const record = recordWith([down("a")]);
  record.add(...down("a"), 160);
  record.end(...down("a"), 170);
  record.add(...down("a"), 180);
  expect(record.during(SERVICE).map(describeCause)).toEqual([
    "down (a) from 150 ms to 170 ms",
    "down (a) from 180 ms on",
  ]);
});
