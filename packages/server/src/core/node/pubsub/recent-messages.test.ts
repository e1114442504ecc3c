import { expect, test } from "vitest";
import { type GroupId, groupId } from "../../base/index.ts";
import { RecentMessages } from "./recent-messages.ts";

const [QUIET, BUSY] = [groupId(1), groupId(2)];

test("a busy group evicts only its own messages, and old ones expire", () => {
  const recent = new RecentMessages<number>();
  const from = (group: GroupId, first: number, bytesMax: number): Uint8Array[] =>
    recent.matching(group, (number, found) => number === first + found, bytesMax).map(({ bytes }) => bytes);
  const large = new Uint8Array(64 * 1024);
  recent.add(QUIET, 1, Uint8Array.of(1));
  for (let number = 1; number <= 1_000; number += 1) recent.add(BUSY, number, large);
  expect(from(QUIET, 1, 100)).toEqual([Uint8Array.of(1)]);
  expect([1, 990].map((number) => from(BUSY, number, Number.POSITIVE_INFINITY).length)).toEqual([0, 11]);
  recent.tick(3_600_000);
  expect([from(QUIET, 1, 100), from(BUSY, 1_000, 100)]).toEqual([[], []]);
});
