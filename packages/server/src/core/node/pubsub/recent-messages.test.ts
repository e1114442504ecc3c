import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { RecentMessages } from "./recent-messages.ts";

const [QUIET, BUSY] = [groupId(1), groupId(2)];

test("a busy group evicts only its own messages, and old ones expire", () => {
  const recent = new RecentMessages();
  const large = new Uint8Array(64 * 1024);
  recent.add(QUIET, 1, Uint8Array.of(1));
  for (let number = 1; number <= 1_000; number += 1) recent.add(BUSY, number, large);
  expect(recent.from(QUIET, 1, 100)).toEqual([Uint8Array.of(1)]);
  expect([1, 990].map((number) => recent.from(BUSY, number, Number.POSITIVE_INFINITY).length)).toEqual([0, 11]);
  recent.tick(3_600_000);
  expect([recent.from(QUIET, 1, 100), recent.from(BUSY, 1_000, 100)]).toEqual([[], []]);
});
