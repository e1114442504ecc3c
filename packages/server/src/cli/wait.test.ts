import { expect, test } from "vitest";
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
