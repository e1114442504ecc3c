import { expect, test } from "vitest";
import { WRITES_SLOWED } from "../../core/service/dispatch/index.ts";
import { DeadlineCall, type Work } from "./call.ts";
import { InFlightLimit } from "./inflight.ts";

test("slowed writes take at most half of the calls in flight, and fail without effect", async () => {
  const inflight = new InFlightLimit(4);
  const work: Work = { bytes: 1, isWrite: true, isInSession: false, run: (complete) => complete(WRITES_SLOWED) };
  const replies: unknown[] = [];
  const reply = (given: unknown): void => void replies.push(given);
  const caller = { reply, exhausted: reply, refusal: () => undefined };
  const calls = Array.from({ length: 5 }, () => new DeadlineCall(work, inflight, 20, caller));
  expect(replies).toHaveLength(3);
  await expect.poll(() => replies).toEqual(calls.map(() => WRITES_SLOWED));
});
