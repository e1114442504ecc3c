import { expect, test, vi } from "vitest";
import type { NodeStatus } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { summarize } from "../../status/status-summary.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { settledStatus } from "./settled-status.ts";

const map = bootstrapPlan(fileWith([1, 2, 3]));

function clusterWith(replying: number, hasLeaders: boolean, problems: NodeStatus["problems"] = []) {
  const replies = [...map.nodes.keys()].slice(0, replying).map((node) => {
    const status = statusOf(map, node, (group) => (hasLeaders ? group : { ...group, role: Role.follower }));
    return [node, { ...status, problems }] as const;
  });
  return summarize(map, new Map(replies));
}

test("every phase of a transfer is waited out", async () => {
  const healthy = clusterWith(3, true);
  const phases = [
    clusterWith(2, false),
    clusterWith(3, true, [{ kind: "no-leader", unready: true, text: "" }]),
    clusterWith(3, true, [{ kind: "catching-up", unready: true, text: "" }]),
    healthy,
  ];
  expect(await settledStatus(() => Promise.resolve(phases.shift()!), 60_000)).toBe(healthy);
});

test("a problem that lasts is reported", async () => {
  expect(await settledStatus(() => Promise.resolve(clusterWith(3, false)), 150)).toMatchObject({ ok: false });
});

test("a lost quorum is reported at once", async () => {
  const fetchStatus = vi.fn(() => Promise.resolve(clusterWith(1, false)));
  expect(await settledStatus(fetchStatus)).toMatchObject({ ok: false });
  expect(fetchStatus).toHaveBeenCalledOnce();
});
