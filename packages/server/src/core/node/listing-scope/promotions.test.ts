import fc from "fast-check";
import { expect, test } from "vitest";
import { type GroupId, groupId, type NodeId } from "../../base/index.ts";
import { hexId } from "../../service/connection/testing/fake-node.ts";
import { Promotions } from "./promotions.ts";

const NODES = [1, 2, 3, 4].map(hexId);
const [A, B, C] = NODES as [NodeId, NodeId, NodeId];
const SHARDS = [1, 2, 3, 4].map(groupId);
const [X, Y, Z] = SHARDS as [GroupId, GroupId, GroupId];

function promotionsOf(leaders: readonly NodeId[]): Promotions {
  const promotions = new Promotions();
  for (const [at, leader] of leaders.entries()) promotions.onLeader(groupId(at + 1), leader, 0);
  return promotions;
}

test("only a node that has led no shard covers the other shards of its predecessor", () => {
  const promotions = promotionsOf([A, B, C]);
  promotions.onLeader(X, C, 0);
  expect(NODES.flatMap((node) => promotions.inheritedBy(node))).toEqual([]);
  promotions.onLeader(X, A, 0);
  expect(NODES.map((node) => promotions.inheritedBy(node))).toEqual([[Z, X], [], [], []]);
});

test("a node is no longer taken for a follower once the topologies have expired", () => {
  const promotions = promotionsOf([B, B, C]);
  promotions.onLeader(X, A, 0);
  expect(promotions.inheritedBy(A)).toEqual([Y, X]);
  promotions.forget(1, new Set(SHARDS));
  promotions.onLeader(Z, A, 1);
  expect(promotions.inheritedBy(A)).toEqual([]);
});

test("a client that swaps roles on MOVED always has a master that covers each shard", () => {
  const node = fc.constantFrom(...NODES);
  const step = fc.record({ shard: fc.constantFrom(...SHARDS), leader: fc.option(node, { freq: 2 }) });
  const cases = [fc.array(node, { minLength: 4, maxLength: 4 }), fc.array(step, { minLength: 12 })] as const;
  fc.assert(
    fc.property(...cases, (first, steps) => {
      const promotions = promotionsOf(first);
      const leaders = new Map(SHARDS.map((shard, at) => [shard, first[at]!]));
      const covered = new Set([...leaders].map(([shard, leader]) => `${leader} ${shard}`));
      const masters = new Set(first);
      const followers = NODES.filter((one) => !masters.has(one));
      const listed = new Map([...leaders].map(([shard, leader]) => [shard, [leader, ...followers]]));
      for (const { shard, leader } of steps) {
        if (leader !== null) {
          leaders.set(shard, leader);
          promotions.onLeader(shard, leader, 0);
          covered.add(`${leader} ${shard}`);
          for (const node of NODES) for (const one of promotions.inheritedBy(node)) covered.add(`${node} ${one}`);
          continue;
        }
        // Without a change of leader, the client sends a command, and follows MOVED.
        const target = leaders.get(shard)!;
        const nodes = listed.get(shard)!;
        if (nodes.includes(target)) masters.delete(nodes[0]!);
        masters.add(target);
        listed.set(shard, [target, ...(nodes.includes(target) ? nodes.filter((one) => one !== target) : [])]);
        expect(SHARDS.filter((one) => ![...masters].some((master) => covered.has(`${master} ${one}`)))).toEqual([]);
      }
    }),
    { numRuns: 2_000 },
  );
});
