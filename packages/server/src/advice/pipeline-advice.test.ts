import { expect, test } from "vitest";
import { MINUTE_MS } from "../core/service/console/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";

const JOINING = { joined: 5_000 };

test.each([
  [true, "many requests join", false, [JOINING, JOINING]],
  [true, "they wait instead", false, [JOINING, { saturatedStalls: 300 }]],
  [false, "they join only in bursts", false, [JOINING, {}, JOINING]],
  [false, "they are a small share", false, [JOINING, { ...JOINING, requests: 1_000_000 }]],
  [false, "the cluster needs more order", true, [JOINING, JOINING]],
  [false, "the cluster has the mode", "slot", [JOINING, JOINING]],
] as const)("the status advises the order by slot (%s) if %s", (isAdvised, _, orderedPipelines, loads) => {
  const map = { ...bootstrapPlan(fileWith([1, 2, 3])), settings: { orderedPipelines } };
  const minutes = loads.map((load, at) => ({ endMs: at * MINUTE_MS, requests: 10_000, crossShard: 0, ...load }));
  const replies = [...map.nodes.keys()].map((node) => [node, { ...statusOf(map, node), minutes }] as const);
  expect(summarize(map, new Map(replies)).advice.some(({ kind }) => kind === "slot-order")).toBe(isAdvised);
});
