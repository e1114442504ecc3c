import { type CauseKind, FaultRecord, type Place } from "@sherd/sim/evidence";
import { expect, test } from "vitest";
import { unexplainedOutage } from "./outages.ts";

type Entry = readonly [CauseKind, Place, fromMs: number, untilMs: number];

const down = (host: string, fromMs: number, untilMs: number): Entry => ["down", { host }, fromMs, untilMs];

test.each<[string, readonly Entry[], untilMs: number, isAllowed: boolean]>([
  ["nothing has failed, and it lasts 5 s", [], 5_000, true],
  ["nothing has failed, and it lasts longer", [], 5_001, false],
  ["one voter is down throughout", [down("a", 0, 9_000)], 8_000, false],
  ["two nodes without a replica are down", [down("x", 0, 9_000), down("y", 0, 9_000)], 8_000, false],
  ["one link is cut", [["link cut", { host: "a", to: "b" }, 0, 9_000]], 8_000, false],
  ["it ends 5 s after a quorum is back", [down("a", 0, 20_000), down("b", 0, 9_000)], 14_000, true],
  ["it ends later", [down("a", 0, 20_000), down("b", 0, 9_000)], 14_100, false],
  ["one voter fails after the other", [down("a", 0, 3_000), down("b", 4_000, 7_000)], 7_500, true],
  ["a quorum is lost only after 5 s", [down("a", 0, 9_000), down("b", 5_500, 9_000)], 10_000, false],
  ["the host stalls in its middle", [["stalled", {}, 4_000, 4_600]], 9_000, true],
  ["it goes on for 5 s after a stall", [["stalled", {}, 4_000, 4_600]], 9_700, false],
  [
    "a process stalls while another is down",
    [down("a", 0, 9_000), ["stalled", { host: "b" }, 3_000, 4_000]],
    8_000,
    true,
  ],
  ["only one process stalls", [["stalled", { host: "b" }, 3_000, 4_000]], 8_000, false],
])("an outage is judged if %s", (_, entries, untilMs, isAllowed) => {
  const record = new FaultRecord();
  record.setVoters(1, [["a", "b", "c"]], 0);
  for (const entry of entries) record.add(...entry);
  expect(unexplainedOutage(record, 1, { fromMs: 0, untilMs }) === undefined).toBe(isAllowed);
});
