import { expect, test } from "vitest";
import type { ClusterMap } from "../core/replication/cluster/index.ts";
import { MINUTE_MS, type MinuteCounts } from "../core/service/console/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { recommendationFor } from "./advice.ts";
import type { Advice } from "./types.ts";

type Loads = readonly Partial<MinuteCounts>[];

const FILE = { ...fileWith([1, 2, 3]), preset: "redis" } as const;
const ORDERED = bootstrapPlan(FILE);
const PROXIED = { proxiedCommands: 18_000 };
const STALLED = { clusterStalls: 8_000 };
const twice = (load: Partial<MinuteCounts>): Loads => [load, load];

/** An empty load has only the fields that every release reports. */
const minutesOf = (loads: Loads): MinuteCounts[] =>
  loads.map((load, at) => ({ endMs: at * MINUTE_MS, requests: 20_000, crossShard: 0, ...load }));

/** The last node has the loads `last`. */
function adviceUnder(loads: Loads, last: Loads = loads, map: ClusterMap = ORDERED): readonly Advice[] {
  const replies = [...map.nodes.keys()].map(
    (node, at) => [node, { ...statusOf(map, node), minutes: minutesOf(at === 2 ? last : loads) }] as const,
  );
  return summarize(map, new Map(replies)).advice;
}

test.each<[string, Loads, string[]]>([
  ["one minute", [{}, PROXIED], []],
  ["two minutes", twice(PROXIED), ["proxy-order"]],
  ["a quiet minute", [PROXIED, PROXIED, {}], ["proxy-order"]],
  ["two quiet minutes", [PROXIED, PROXIED, PROXIED, {}, {}], []],
  ["a minority of the commands", twice({ proxiedCommands: 9_000 }), []],
  ["a light load", twice({ requests: 1_000, proxiedCommands: 1_000, clusterStalls: 1_000 }), []],
  ["direct clients", twice({ directCommands: 18_000, proxiedCommands: 100 }), ["connection-order"]],
  ["both kinds", twice({ directCommands: 6_000, proxiedCommands: 6_000 }), ["proxy-order", "connection-order"]],
  ["stalls", twice(STALLED), ["cluster-client-order"]],
  ["rare stalls", twice({ ...STALLED, requests: 100_000 }), []],
  ["stalls that have ended", [STALLED, STALLED, STALLED, {}, {}], []],
  ["requests that only order has coordinated", twice({ ...PROXIED, crossShard: 9_000 }), ["proxy-order"]],
  ["their end", [...twice({ ...PROXIED, crossShard: 9_000 }), {}, {}], []],
  ["requests with keys in several shards", twice({ crossShard: 9_000 }), ["fewer-shards"]],
])("the advice on order after %s", (_, loads, kinds) => {
  expect(adviceUnder(loads).map(({ kind }) => kind)).toEqual(kinds);
});

test.each([
  ["an older release", twice({}), 60],
  ["just started", [], 90],
])("the advice gives the share, the remedy and its cost, although a node has %s", (_, last, percent) => {
  expect(adviceUnder(twice(PROXIED), last)).toMatchObject([
    {
      text: expect.stringMatching(`${percent}% of all .* in any order`),
      command: "sherd proxy --ordered-pipelines slot",
    },
  ]);
});

test("the stalls of one node are enough", () => {
  expect(adviceUnder(twice({ requests: 100_000 }), twice(STALLED))).toMatchObject([{ kind: "cluster-client-order" }]);
});

test("the advice ends at once with the setting, or with the second shard", () => {
  const loads = twice({ ...PROXIED, ...STALLED });
  expect(adviceUnder(loads, loads, { ...ORDERED, settings: { orderedPipelines: false } })).toEqual([]);
  expect(adviceUnder(loads, loads, bootstrapPlan({ ...FILE, shards: 1 }))).toEqual([]);
});

test("rounds that a proxy would split are no reason to stay with one shard", () => {
  const map = bootstrapPlan({ ...FILE, shards: 1, replicas: 1 });
  const shardsFor = (splittableRounds: number): number => {
    const minutes = minutesOf([{ multiSlot: 2_000, splittableRounds }]);
    return recommendationFor(map, new Map([...map.nodes.keys()].map((node) => [node, { minutes }])), 0).shards;
  };
  expect([shardsFor(0), shardsFor(2_000)]).toEqual([1, 3]);
});

test("a recommendation of one shard names order as a possible cause", () => {
  const minutes = minutesOf(twice({ ...PROXIED, crossShard: 400, multiSlot: 400 }));
  const reports = new Map([...ORDERED.nodes.keys()].map((node) => [node, { minutes }]));
  expect(recommendationFor(ORDERED, reports, 0)).toMatchObject({
    shards: 1,
    text: expect.stringContaining("or were pipelines that `ordered-pipelines yes` keeps in order"),
  });
});
