import { expect, test } from "vitest";
import { MINUTE_MS, type MinuteCounts } from "../core/service/console/index.ts";
import { findingsOf } from "../daemon/console/findings.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { type ClusterStatus, summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";

const THREE_NODES = bootstrapPlan(fileWith([1, 2, 3]));
/** The requests of one minute, and how many of them have crossed shards. */
type Load = readonly [requests: number, crossShard: number, multiSlot?: number];
const BUSY: Load = [10_000, 2_500];
const IDLE: Load = [0, 0];

/** The clients use the first node, and the second one is the coordinator. The node at `silent` reports no minutes. */
function statusUnder(loads: readonly Load[], map = THREE_NODES, silent?: number): ClusterStatus {
  const minutesOf = (node: number): MinuteCounts[] =>
    loads.map(([requests, crossShard, multiSlot], at) => ({
      endMs: at * MINUTE_MS,
      requests: node === 0 ? requests : 0,
      crossShard: node === 1 ? crossShard : 0,
      multiSlot: node === 1 ? multiSlot : 0,
    }));
  const replies = [...map.nodes.keys()].map(
    (node, at) => [node, { ...statusOf(map, node), minutes: at === silent ? undefined : minutesOf(at) }] as const,
  );
  return summarize(map, new Map(replies));
}

test("two busy minutes lead to advice, which is no problem and no finding", () => {
  const status = statusUnder([IDLE, BUSY, BUSY]);
  expect(status.advice).toMatchObject([
    { kind: "fewer-shards", text: expect.stringContaining("25% of the"), command: "sherd cluster reshard --shards 1" },
  ]);
  expect([status.ok, status.nodes.flatMap(({ problems }) => problems), findingsOf(status)]).toEqual([true, [], []]);
});

test("the advice stays while the load hovers around the threshold", () => {
  const loads = [1_001, 1_001, 999, 1_001, 999, 999, 999].map((crossShard): Load => [10_000, crossShard]);
  const shown = loads.map((_, at) => statusUnder(loads.slice(0, at + 1)).advice.length);
  expect(shown).toEqual([0, 1, 1, 1, 1, 1, 1]);
});

const twice = (load: Load): Load[] => [load, load];

const sixNodes = (shards: number) => bootstrapPlan({ ...fileWith([1, 2, 3, 4, 5, 6]), shards });

test.for([
  [1, 0, "more-shards", 2],
  [12, 0, "fewer-shards", 2],
  [2, 8_000, "fewer-shards", 1],
] as const)("six loaded nodes with %i shards and %i cross-shard requests: %s", ([shards, crossShard, kind, wanted]) => {
  expect(statusUnder(twice([100_000, crossShard]), sixNodes(shards)).advice).toMatchObject([
    { kind, command: `sherd cluster reshard --shards ${wanted}` },
  ]);
});

test.each<[string, ClusterStatus]>([
  ["an idle cluster", statusUnder(twice(IDLE))],
  ["few requests, although all cross shards", statusUnder(twice([599, 599]))],
  ["a small share of many requests", statusUnder(twice([1_000_000, 99_000]))],
  ["short bursts", statusUnder([BUSY, IDLE, BUSY])],
  ["one shard", statusUnder(twice(BUSY), bootstrapPlan({ ...fileWith([1, 2, 3]), shards: 1 }))],
  ["many shards under a light load", statusUnder(twice([10_000, 0]), sixNodes(12))],
  ["nearly the recommended number", statusUnder(twice([100_000, 0]), sixNodes(3))],
  ["one shard whose requests would cross shards", statusUnder(twice([100_000, 0, 20_000]), sixNodes(1))],
  ["a cluster in which the clients' node reports nothing", statusUnder(twice(BUSY), THREE_NODES, 0)],
])("there is no advice for %s", (_, status) => {
  expect(status.advice).toEqual([]);
});
