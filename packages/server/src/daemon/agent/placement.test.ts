import fc from "fast-check";
import { expect, test } from "vitest";
import { checkClusterFile, DEFAULT_PORTS, PORT_NAMES } from "../../planning/cluster-file.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { type CandidateHost, placeNodes, shardsStoppedBy } from "./placement.ts";

const candidate = (at: number, taken: readonly number[] = []): CandidateHost => ({
  host: `10.0.0.${at}`,
  taken: new Set(taken),
});
const candidates = (count: number): CandidateHost[] => Array.from({ length: count }, (_, at) => candidate(at + 1));
const fileOf = (machines: number, replicas: number, shards = 5): ReturnType<typeof checkClusterFile> => {
  const nodes = placeNodes(candidates(machines), replicas, DEFAULT_PORTS).map(({ node }) => node);
  return checkClusterFile({ cluster: "a".repeat(40), shards, replicas, nodes }, "the test's cluster");
};

test("with one host per replica, no two replicas of a shard share a host", () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 7 }),
      fc.nat(12),
      fc.integer({ min: 1, max: 40 }),
      (replicas, more, shards) => {
        const { nodes, shards: placed } = bootstrapPlan(fileOf(replicas + more, replicas, shards));
        for (const shard of placed) {
          expect(new Set(shard.replicas.map(({ node }) => nodes.get(node)?.addresses.host)).size).toBe(replicas);
        }
      },
    ),
  );
});

test("with three replicas on three hosts, any one host may fail", () => {
  expect(shardsStoppedBy(fileOf(3, 3)).size).toBe(0);
  expect(shardsStoppedBy(fileOf(5, 3)).size).toBe(0);
  // The hosts have two, two and one replicas, so at least three of five remain.
  expect(shardsStoppedBy(fileOf(3, 5)).size).toBe(0);
});

test("the hosts whose failure would stop shards are identified", () => {
  expect([...shardsStoppedBy(fileOf(2, 3))]).toEqual([["10.0.0.1", 5]]);
  expect([...shardsStoppedBy(fileOf(1, 3))]).toEqual([["10.0.0.1", 5]]);
  expect([...shardsStoppedBy(fileOf(2, 2))]).toEqual([
    ["10.0.0.1", 5],
    ["10.0.0.2", 5],
  ]);
  const alone = shardsStoppedBy(fileOf(5, 1));
  expect([...alone.values()]).toEqual([1, 1, 1, 1, 1]);
});

test("the nodes of a host have distinct ports", () => {
  const taken = PORT_NAMES.map((which) => DEFAULT_PORTS[which]);
  const nodes = placeNodes([candidate(1, taken), candidate(2)], 3, DEFAULT_PORTS).map(({ node }) => node);
  expect(nodes.map(({ name, host, respPort }) => [name, host, respPort])).toEqual([
    ["node-1", "10.0.0.1", 6380],
    ["node-2", "10.0.0.2", 6379],
    ["node-3", "10.0.0.1", 6381],
  ]);
});
