import { expect, test } from "vitest";
import { LEVEL_NEWEST, latin1Bytes, slot, term } from "../../base/index.ts";
import { type CommandSpec, commandByName, INDETERMINATE, type Reply } from "../../execution/commands/index.ts";
import { Proposals } from "./proposals.ts";

const CLOCKS = { monotonicMs: () => 0, timeMs: () => 1_000 };

/** The Raft core has not yet reported on the proposal with the id 1. */
function submitWrite() {
  const proposals = new Proposals(() => 0);
  const replies: Reply[] = [];
  const spec = commandByName(latin1Bytes("incr")) as CommandSpec;
  const args = [latin1Bytes("n")];
  const complete = (reply: Reply): void => void replies.push(reply);
  const request = { spec, args, slot: slot(0), redirect: false, allowStale: false, complete };
  proposals.add(request, args, CLOCKS, LEVEL_NEWEST, false, false);
  return { proposals, replies, entry: proposals.next(1, term(1), CLOCKS) };
}

test("a proposal that is put back is proposed again", () => {
  const { proposals, replies, entry } = submitWrite();
  proposals.putBack(1);
  expect([proposals.next(2, term(1), CLOCKS), replies]).toEqual([entry, []]);
});

test("a proposal whose writes have already failed is not put back, so they do not run after their replies", () => {
  const { proposals, replies } = submitWrite();
  proposals.fail();
  proposals.putBack(1);
  expect([proposals.canPropose(term(1)), replies]).toEqual([false, [INDETERMINATE]]);
});
