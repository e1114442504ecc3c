import { expect, test } from "vitest";
import { HeldConfirmations } from "./held-confirmations.ts";

test("a confirmation is held while the node is behind, but not until its publisher gives up", () => {
  const held = new HeldConfirmations();
  const sent: number[] = [];
  for (const nowMs of [0, 300, 400]) held.hold(nowMs, () => sent.push(nowMs));
  held.release(450, true);
  expect(sent).toEqual([]);
  held.release(600, true);
  expect(sent).toEqual([0]);
  held.release(610, false);
  expect([sent, held.isEmpty]).toEqual([[0, 300, 400], true]);
});
