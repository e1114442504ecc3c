import { expect, test } from "vitest";
import type { GroupStatus } from "../core/node/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, peersWithRelay, statusOf } from "../status/testing/status-replies.ts";
import type { AdminClient } from "./admin/client.ts";
import { waitForCluster } from "./wait.ts";

test("only --ready waits while a quorum depends on a relay", async () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const ids = [...map.nodes.keys()];
  const replies = ids.map(
    (id) => [id, { ...statusOf(map, id), map, peers: peersWithRelay(map, id, ids.slice(1), ids[0]!) }] as const,
  );
  const cluster = { status: () => Promise.resolve(summarize(map, new Map(replies), new Map())) } as AdminClient;
  expect(await waitForCluster(cluster, { ready: true, timeout: 0 })).toBe(1);
  expect(await waitForCluster(cluster, { timeout: 0 })).toBe(0);
});

// The first state is that of the leader. The codes are those of plain `wait`, `--indexes` and `--ready`.
test.each([
  ["ready ready ready", [0, 0, 0]],
  ["building ready ready", [0, 1, 1]],
  ["ready ready building", [0, 0, 1]],
  ["ready ready failed", [0, 0, 0]],
  ["ready blocked failed", [0, 0, 1]],
  ["failed failed failed", [0, 1, 0]],
  ["blocked blocked blocked", [0, 1, 0]],
])("with indexes that are %s, the waits end with %j", async (states, codes) => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const { group, replicas } = map.shards[0]!;
  const replies = replicas.map(({ node }, at) => {
    const indexes = states.split(" ")[at] as GroupStatus["indexes"];
    return [node, statusOf(map, node, (one) => (one.group === group ? { ...one, indexes } : one))] as const;
  });
  const cluster = { status: () => Promise.resolve(summarize(map, new Map(replies))) } as AdminClient;
  const ended: number[] = [];
  for (const mode of [{}, { indexes: true }, { ready: true }])
    ended.push(await waitForCluster(cluster, { ...mode, timeout: 0 }));
  expect(ended).toEqual(codes);
});
