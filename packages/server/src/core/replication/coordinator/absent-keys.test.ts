import { expect, test } from "vitest";
import { groupId, latin1Bytes } from "../../base/index.ts";
import { slotOfKey, transactions } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { TestCluster } from "./testing/cluster.ts";

test("WATCH notices a key that existed only while its slot was in another shard", () => {
  const cluster = new TestCluster(2);
  const key = latin1Bytes("a");
  const at = slotOfKey(key);
  const watch = (): string => shown(cluster.shardOf(at).read(transactions.watch, at, [key])!);
  const moveTo = (group: number): void => {
    cluster.reshard([{ from: at, to: at, group: groupId(group) }]);
    cluster.finishMoves();
  };
  const first = watch();
  moveTo(1);
  cluster.direct("set a 1");
  cluster.direct("del a");
  moveTo(2);
  const second = watch();
  expect(second).not.toBe(first);
  expect(watch()).toBe(second);
});
