import { groupId, type SlotRange, slot } from "sherd/core/base";
import { NO_CHANGES, type ShardChanges } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { Handovers } from "./handovers.ts";

const [A, B] = [groupId(1), groupId(2)];
const RANGE = { from: 10, to: 19 };
const BROKEN = "exactly one shard serves each slot";
const owned = (range: SlotRange) => ({ ...range, epoch: 2, seeds: [0, 0] as const });
const release = (range: SlotRange): ShardChanges => ({ ...NO_CHANGES, release: { range, gcItems: [] } });
const acquire = (range: SlotRange): ShardChanges => ({
  ...NO_CHANGES,
  acquisition: {
    transfer: { term: 1, counter: 1 },
    chunks: 1,
    slots: [owned(range)],
    nextValueId: 1,
    firstUnsharedId: 1,
    sessions: [],
  },
});
const model = (): Handovers =>
  new Handovers(
    () => A,
    () => 5,
  );

/** A gives the range away at its position 100, and B takes it at 50. */
function moved(): Handovers {
  const handovers = model();
  handovers.decided(
    new Map([
      [A, release(RANGE)],
      [B, acquire(RANGE)],
    ]),
  );
  handovers.finished(A, 100, release(RANGE));
  handovers.finished(B, 50, acquire(RANGE));
  return handovers;
}

test.each([
  ["orphans a range", [[A, release(RANGE)]]],
  ["gives a range a second owner", [[B, acquire(RANGE)]]],
  [
    "hands over only a part",
    [
      [A, release(RANGE)],
      [B, acquire({ from: 10, to: 18 })],
    ],
  ],
  [
    "takes a range from a shard that does not own it",
    [
      [B, release(RANGE)],
      [A, acquire(RANGE)],
    ],
  ],
] as const)("a batch that %s is rejected", (_, batch) => {
  expect(() => model().decided(new Map(batch))).toThrow(BROKEN);
});

test("a shard may write to a slot only at the positions where it owns it", () => {
  const write = [{ slot: slot(10), key: "k", row: undefined }];
  moved().written(A, 99, write);
  moved().written(B, 51, write);
  expect(() => moved().written(A, 101, write)).toThrow(BROKEN);
  expect(() => moved().written(B, 49, write)).toThrow(BROKEN);
});

test("a replica owns what its log says at its position", () => {
  const report = { version: 1, owned: [owned(RANGE)], foreign: [] };
  moved().checkReplica("n1", B, 51, report);
  expect(() => moved().checkReplica("n1", B, 50, report)).toThrow("claims slot 10");
  expect(() => moved().checkReplica("n1", B, 51, { ...report, owned: [] })).toThrow("has lost slot 10");
});
