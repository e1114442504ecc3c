import { expect, test } from "vitest";
import { groupId, index, replicaId, term } from "../../base/index.ts";
import type { Replica } from "../replica/index.ts";
import { CatchUp } from "./catch-up.ts";

const G = groupId(1);

function replica(
  applied: number,
  of: { leads?: boolean; leader?: number; appliedTerm?: number; isReceiving?: boolean } = {},
): Replica {
  const { leads = false, leader = 2, appliedTerm = 3 } = of;
  const stateMachine = { applied: { term: term(appliedTerm) } };
  const plain = { group: G, leads, leader: replicaId(leader), applied: index(applied), term: term(3), stateMachine };
  return { ...plain, transfers: { isReceiving: of.isReceiving } } as unknown as Replica;
}

test("a follower is caught up once it reaches the index in its leader's first hint, even if the leader has moved on", () => {
  const catchUp = new CatchUp();
  expect(catchUp.isCaughtUp(replica(100))).toBe(false);
  catchUp.heard(G, index(100));
  expect([catchUp.isCaughtUp(replica(99)), catchUp.entriesBehind(replica(99))]).toEqual([false, 1]);
  catchUp.heard(G, index(200));
  expect([catchUp.isCaughtUp(replica(100)), catchUp.entriesBehind(replica(100))]).toEqual([true, 0]);
  // The leader reported index 200 one hint ago, so a healthy follower has reached it by now.
  catchUp.heard(G, index(300));
  expect([catchUp.isCaughtUp(replica(100)), catchUp.entriesBehind(replica(100))]).toEqual([true, 200]);
  expect(catchUp.entriesBehind(replica(200))).toBe(0);
});

test("a follower that lost its leader must catch up with the next one", () => {
  const catchUp = new CatchUp();
  catchUp.heard(G, index(100));
  catchUp.roleChanged(replica(100, { leader: 3 }));
  expect(catchUp.isCaughtUp(replica(100))).toBe(true);
  catchUp.roleChanged(replica(100, { leader: 0 }));
  expect(catchUp.isCaughtUp(replica(100))).toBe(false);
  catchUp.heard(G, index(5_000));
  expect([catchUp.isCaughtUp(replica(100)), catchUp.entriesBehind(replica(100))]).toEqual([false, 4_900]);
  expect(catchUp.isCaughtUp(replica(5_000))).toBe(true);
});

test("a leader is caught up once it has applied an entry of its own term, and never lags", () => {
  const catchUp = new CatchUp();
  catchUp.heard(G, index(100));
  expect(catchUp.isCaughtUp(replica(10, { leads: true, appliedTerm: 2 }))).toBe(false);
  expect(catchUp.isCaughtUp(replica(10, { leads: true }))).toBe(true);
  expect(catchUp.entriesBehind(replica(10, { leads: true }))).toBe(0);
});

test("a follower that took long to reach its target must also apply what was written meanwhile", () => {
  const catchUp = new CatchUp();
  for (let last = 100; last <= 5_000; last += 100) catchUp.heard(G, index(last));
  expect(catchUp.isCaughtUp(replica(150))).toBe(false);
  catchUp.heard(G, index(5_100));
  expect(catchUp.isCaughtUp(replica(5_000))).toBe(true);
});

test("a follower that receives a snapshot is not caught up, although it has never lost its leader", () => {
  const catchUp = new CatchUp();
  catchUp.heard(G, index(100));
  expect(catchUp.isCaughtUp(replica(100))).toBe(true);
  catchUp.heard(G, index(5_000));
  expect(catchUp.isCaughtUp(replica(100, { isReceiving: true }))).toBe(false);
  expect(catchUp.isCaughtUp(replica(4_000))).toBe(false);
});
