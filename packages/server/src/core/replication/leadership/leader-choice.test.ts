import { expect, test } from "vitest";
import { groupId, nodeId, replicaId } from "../../base/index.ts";
import { type Candidate, chooseSuccessor, type LeaderView } from "./leader-choice.ts";
import { Traffic } from "./traffic.ts";

const nodeAt = (at: number) => nodeId(`${at}`.repeat(40));
const HEALTHS = ["eligible", "ineligible", "lagging", "failing", "disabled"] as const satisfies LeaderView["health"][];
const WORKING = ["steady", "eligible", "fallback"] as const satisfies Candidate["health"][];

/** Returns the position of the chosen member. The first is the preferred one. */
function choose(health: LeaderView["health"], ...members: Partial<Candidate>[]): number | undefined {
  const usual = { health: "steady", hasMoreLinks: false, lacksIndexes: false, matched: 9, applyLagMs: 0 } as const;
  const candidates = members.map((one, at) => ({ ...usual, node: nodeAt(at), replica: replicaId(at), ...one }));
  const staying = [...candidates.map(({ node }) => node), nodeAt(9)];
  const demand = new Traffic().demandOf(groupId(1));
  const view = { self: nodeAt(9), lacksIndexes: false, applied: 9, attracting: [], coordinator: undefined };
  return chooseSuccessor({ ...view, health, candidates, staying, demand })?.replica;
}

test.each(HEALTHS)(
  "a leader that is %s gives way to a member that lags in applying only if it is disabled",
  (health) => {
    expect(choose(health, {})).toBe(0);
    for (const other of WORKING)
      expect(choose(health, { health: other, hasMoreLinks: true, applyLagMs: 2_000 })).toBe(
        health === "disabled" ? 0 : undefined,
      );
  },
);

test.each(["lagging", "failing", "disabled"] as const)(
  "a leader that is %s prefers any member that can serve at once",
  (health) => {
    for (const other of WORKING) expect(choose(health, { applyLagMs: 2_000, matched: 10 }, { health: other })).toBe(1);
  },
);

test("among members that all lag, a disabled leader takes the one that is done first", () => {
  const members = [{ applyLagMs: 9_000 }, { applyLagMs: 2_000 }, { applyLagMs: 1_000, matched: undefined }];
  expect(choose("disabled", ...members, { applyLagMs: 1_000, health: "ineligible" })).toBe(1);
});

test("a lagging leader waits until its successor has all entries, because they may make that one lag too", () => {
  expect(choose("lagging", { matched: 8 })).toBeUndefined();
  expect(choose("failing", { matched: 8 })).toBe(0);
});
