import type { ClusterMap } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { makePlan } from "../plan.ts";
import { SlotOwnership } from "./ownership.ts";

const plan = makePlan(3, 2);
const [first, second] = plan.shards as [ClusterMap["shards"][number], ClusterMap["shards"][number]];
const check = (...maps: readonly ClusterMap[]) => {
  return () => {
    const ownership = new SlotOwnership();
    maps.forEach((map, at) => ownership.check(`n${at + 1}`, map));
  };
};

test("accepts the bootstrap plan", () => {
  expect(check(plan, plan)).not.toThrow();
});

test("rejects a slot with two owners or none", () => {
  const twice = { ...second, slots: [...second.slots, { from: 5, to: 5 }] };
  expect(check({ ...plan, shards: [first, twice] })).toThrow("slot 5 belongs to shards 1 and 2");
  expect(check({ ...plan, shards: [first] })).toThrow("slot 8192 belongs to no shard");
});

test("rejects a duplicate replica id and two replicas on one node", () => {
  const [member, ...others] = first.replicas;
  const stolen = { ...second, replicas: first.replicas };
  expect(check({ ...plan, shards: [first, stolen] })).toThrow("a replica id is used twice");
  const crowded = { ...first, replicas: [member!, { ...others[0]!, node: member!.node }] };
  expect(check({ ...plan, shards: [crowded, second] })).toThrow("two replicas on one node");
});

test("rejects different maps only if they have the same version", () => {
  const moved = { ...plan, shards: [{ ...first, epoch: 2 }, second] };
  expect(check(plan, moved)).toThrow("the maps 0 of n1 and n2 differ");
  expect(check(plan, { ...moved, version: 1 })).not.toThrow();
});
