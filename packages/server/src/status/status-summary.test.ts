import { expect, test } from "vitest";
import { bootstrapPlan } from "../planning/plan.ts";
import { type NodeReport, summarize } from "./status-summary.ts";
import { fileWith, statusOf } from "./testing/status-replies.ts";

test.each<[Partial<NodeReport>, Partial<NodeReport>, string[]]>([
  [{ reportedRole: "all" }, { reportedRole: "elected" }, ["reported-roles-differ"]],
  [{ respPortMode: "single" }, { respPortMode: "cluster" }, ["resp-port-modes-differ"]],
  [{ reportedRole: "elected", respPortMode: "single" }, { reportedRole: "elected", respPortMode: "single" }, []],
])("beside an older node, nodes with %j and %j have the warnings %j", (first, second, kinds) => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const replies = new Map(
    [...map.nodes.keys()].map((id, at) => [id, { ...statusOf(map, id), ...[first, second][at] }]),
  );
  const warnings = kinds.map((kind) => ({ kind, unready: false }));
  expect(summarize(map, replies).nodes.map(({ problems }) => problems)).toMatchObject([warnings, warnings, []]);
});
