import { expect, test } from "vitest";
import { replicaId, term } from "../../base/index.ts";
import type { StateMachine } from "../../execution/state-machine/index.ts";
import { confirmsLeader } from "./confirmation.ts";

/** Replica 1 leads in term 5, and replica 2 is the sender. */
function confirms(voters: number[], votersOutgoing: number[] = [], senderTerm = 5, appliedTerm = 5): boolean {
  const stateMachine = { applied: { term: appliedTerm, confState: { voters, votersOutgoing } } };
  const leader = { id: replicaId(1), term: term(5), stateMachine: stateMachine as unknown as StateMachine };
  return confirmsLeader({ replica: replicaId(2), term: term(senderTerm) }, leader);
}

test("a sender confirms its leader only if the two are a quorum of both configurations", () => {
  expect(confirms([1, 2, 3])).toBe(true);
  expect(confirms([1, 2, 4], [1, 2, 3])).toBe(true);
  expect(confirms([1, 3, 4])).toBe(false);
  expect(confirms([1, 2, 3, 4])).toBe(false);
  expect(confirms([1, 3, 4], [1, 2, 3])).toBe(false);
  expect(confirms([1, 2, 3], [1, 3, 4])).toBe(false);
  expect(confirms([2, 3, 4], [1, 2, 3])).toBe(false);
});

test("a sender confirms only a leader of its own term that has applied an entry of that term", () => {
  expect(confirms([1, 2, 3], [], 4)).toBe(false);
  expect(confirms([1, 2, 3], [], 6)).toBe(false);
  expect(confirms([1, 2, 3], [], 5, 4)).toBe(false);
});
