import { expect, test } from "vitest";
import { type NodeId } from "../../core/base/index.ts";
import type { GroupStatus, NodeApi } from "../../core/node/index.ts";
import { findProblems } from "../../core/node/status/problems.ts";
import { idleStatusModel } from "../../core/node/testing/status-model.ts";
import { Role } from "../../core/raft/index.ts";
import type { StatusReport } from "../../core/service/console/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { clusterViewOf } from "./cluster-view.ts";
import type { NoReplyReason } from "./report-collector.ts";

const map = bootstrapPlan(fileWith([1, 2, 3]));
const ids = [...map.nodes.keys()];
const node = {
  map,
  inspect: () => idleStatusModel(ids[0] as NodeId, map),
} as NodeApi;

type Reply = NoReplyReason | ((group: GroupStatus) => GroupStatus);
const healthy: Reply = (group) => group;
const follows: Reply = (group) => ({ ...group, role: Role.follower });

function viewOf(...replies: Reply[]) {
  const reportOf = (id: NodeId, reply: Reply): StatusReport | NoReplyReason =>
    typeof reply === "string" ? reply : { ...statusOf(map, id, reply), version: "1", uptimeMs: 0, clients: 0 };
  return clusterViewOf(node, new Map(ids.map((id, at) => [id, reportOf(id, replies[at] as Reply)])), 0);
}

test("a healthy cluster has no findings", () => {
  expect(viewOf(healthy, healthy, healthy).findings).toEqual([]);
});

test("an election is a warning, and a lost quorum is critical and names the nodes to start", () => {
  expect(viewOf(follows, follows, "late").findings).toMatchObject([
    { severity: "warning", text: "There is no leader for shards 1, 2 and the cluster map." },
    { severity: "warning", text: "node-3 does not answer: no reply within 2000 ms." },
  ]);
  expect(viewOf(follows, "down", "down").findings).toMatchObject([
    { severity: "critical", advice: expect.stringMatching(/^Start node-2 and node-3\./) },
    { severity: "warning", text: "node-2 and node-3 do not answer: fake has no connection to them." },
  ]);
});

test("suspended expiry is one warning for all nodes", () => {
  const problems = findProblems({ ...node.inspect(), expirySuspended: 0b100 }).filter(
    ({ kind }) => kind === "expiry-suspended",
  );
  const reportOf = (id: NodeId): StatusReport => ({
    ...statusOf(map, id, healthy),
    problems,
    version: "1",
    uptimeMs: 0,
    clients: 0,
  });
  expect(clusterViewOf(node, new Map(ids.map((id) => [id, reportOf(id)])), 0).findings).toEqual([
    {
      severity: "warning",
      text: expect.stringMatching(/^node-1, node-2 and node-3: expiry is suspended in database 2 /),
      advice: expect.stringMatching(/^Finish the migration/),
    },
  ]);
});
