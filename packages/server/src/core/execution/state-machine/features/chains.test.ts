import { expect, test } from "vitest";
import { slot } from "../../../base/index.ts";
import { NEEDS_COORDINATOR, OK, type Reply } from "../../commands/index.ts";
import { type CommandView, NO_CHAIN } from "../entry.ts";
import { Replica } from "../testing/replica.ts";
import { ChainFeature } from "./chains.ts";

/** Applies a command of the chain as the apply loop would. `reply` is what the command answers if it runs. */
function apply(chains: ChainFeature, chain: number, reply: Reply = OK): Reply {
  const origin = { session: 0, sequence: 0, ackedBelow: 0, isFromClient: false };
  const command: CommandView = { opcode: 2, slot: slot(0), ...origin, chain, args: [] };
  const refusal = chains.before(command);
  if (refusal === undefined) chains.after(command, reply);
  return refusal ?? reply;
}

test("a refusal breaks its own chain and no other", () => {
  const chains = new ChainFeature(new Replica(0));
  expect(apply(chains, 7)).toBe(OK);
  apply(chains, 7, NEEDS_COORDINATOR);
  apply(chains, NO_CHAIN, NEEDS_COORDINATOR);
  expect([7, 8, NO_CHAIN, 7].map((chain) => apply(chains, chain))).toEqual([
    NEEDS_COORDINATOR,
    OK,
    OK,
    NEEDS_COORDINATOR,
  ]);
});

test("the oldest broken chain is forgotten first, wherever a replica has restarted", () => {
  for (let restartAt = 1; restartAt <= 7; restartAt += 1) {
    const replica = new Replica(0);
    let chains = new ChainFeature(replica, 3);
    for (let chain = 1; chain <= 7; chain += 1) {
      apply(chains, chain, NEEDS_COORDINATOR);
      if (chain !== restartAt) continue;
      chains.save({ put: (name, bytes) => replica.keyspace.putSystem(name, bytes), remove: () => undefined });
      chains = new ChainFeature(replica, 3);
    }
    expect([1, 2, 3, 4, 5, 6, 7].filter((chain) => apply(chains, chain) !== OK)).toEqual([5, 6, 7]);
  }
});
