import { expect, test } from "vitest";
import { FaultRecord } from "../evidence/index.ts";
import { pausesOf, pauseTable } from "./pauses.ts";

test("each fault gets the longest gap of any shard until the next fault", () => {
  const record = new FaultRecord();
  for (const group of [1, 2]) record.setVoters(group, [["a", "b", "c"]], 0);
  record.add("down", { host: "a" }, 1_000, 9_000);
  record.add("paused", { host: "b" }, 5_000, 8_000);
  const gaps = [
    { group: 1, fromMs: 950, untilMs: 1_050 },
    { group: 2, fromMs: 950, untilMs: 1_750 },
    { group: 1, fromMs: 4_950, untilMs: 8_450 },
  ];
  const times = { "before any write": 100, crash: 900, pause: 4_950, cut: 7_000 };
  const faults = Object.entries(times).map(([kind, atMs]) => ({ kind, atMs }));
  expect(pausesOf(faults, 10_000, gaps, record)).toEqual([
    { kind: "crash", ms: 800, hadQuorum: true },
    { kind: "pause", ms: 3_500, hadQuorum: false },
    { kind: "(any, during a pause)", ms: 3_500, hadQuorum: false },
  ]);
});

test("the table has the percentiles by nearest rank", () => {
  const crashes = Array.from({ length: 100 }, (_, at) => ({ kind: "crash", ms: 100 * (100 - at), hadQuorum: true }));
  expect(pauseTable([...crashes, { kind: "split", ms: 20_000, hadQuorum: false }]).split("\n")).toEqual([
    "fault  quorum  faults  median  p90     p99     longest",
    "all    kept    100     5.0 s   9.0 s   9.9 s   10.0 s",
    "crash  kept    100     5.0 s   9.0 s   9.9 s   10.0 s",
    "all    lost    1       20.0 s  20.0 s  20.0 s  20.0 s",
    "split  lost    1       20.0 s  20.0 s  20.0 s  20.0 s",
  ]);
});
