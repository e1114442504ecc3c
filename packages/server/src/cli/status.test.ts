import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, test } from "vitest";
import { LEVEL_NEWEST, type Level } from "../core/base/index.ts";
import { editMap } from "../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { resolveCluster } from "./admin/address.ts";
import { formatStatus } from "./status.ts";

const OLDER = LEVEL_NEWEST - 1;

/** Formats the status of groups at `level`, on nodes with the directory levels `marked` (undefined if unreachable). */
function statusText(level: Level, marked: readonly (Level | undefined)[]): string {
  const map = bootstrapPlan(fileWith(marked.map((_, at) => at + 1)));
  const answers = [...map.nodes.keys()].flatMap((node, at) => {
    const mark = marked[at];
    if (mark === undefined) return [];
    const status = statusOf(map, node, (group) => ({ ...group, level }));
    return [[node, { ...status, levels: { ...status.levels, marked: mark } }] as const];
  });
  return formatStatus(summarize(map, new Map(answers)));
}

const NEW = LEVEL_NEWEST;

test.each([
  ["all nodes have old directories", [OLDER, OLDER, OLDER]],
  ["one node has an old directory", [NEW, NEW, OLDER]],
  ["there is no quorum", [OLDER, undefined, undefined]],
  ["the cluster runs, and the level waits for a node that is away", [NEW, NEW, NEW, NEW, undefined]],
])("status urges the operator to finish the upgrade when %s", (_, marked) => {
  expect(statusText(OLDER, marked)).toMatch(/^WARNING: .*fixes for data loss.*\n.*`sherd cluster upgrade --finish`/m);
});

test.each([
  ["a new cluster is about to raise its level", OLDER, [NEW, NEW, NEW]],
  ["the nodes of a new cluster are still starting", OLDER, [NEW, undefined, undefined]],
  ["an upgraded cluster has no quorum", NEW, [NEW, undefined, undefined]],
])("status does not warn when %s", (_, level, marked) => {
  expect(statusText(level, marked)).not.toContain("WARNING");
});

test("status shows the coordinator apart from the shards, and sums the cross-shard work of all nodes", () => {
  const plan = bootstrapPlan(fileWith([1, 2, 3]));
  const map = editMap(plan, { expected: 0, newShard: { nodes: [...plan.nodes.keys()], isCoordinator: true } }, 1);
  const numbers = {
    coordinator_requests_total: 40,
    coordinator_batches_total: 16,
    coordinator_batch_requests_max: 9,
    coordinator_retries_total: 1,
    atomic_reads_total: 10,
  };
  const replies = [...map.nodes.keys()].map(
    (node) => [node, { ...statusOf(map, node), numbers, commands: 400 }] as const,
  );
  const status = summarize(map, new Map(replies));
  expect([status.groups.map(({ group }) => group), status.coordinator?.group]).toEqual([[0, 1, 2], 3]);
  expect(formatStatus(status)).toMatch(/^coordinator +- +node-1 +3 /m);
  expect(formatStatus(status)).toContain(
    "Cross-shard requests: 150 (12.5% of all commands). Batches: 48. Requests per batch: 2.5 on average, 9 at most. Retries: 3.",
  );
});

test("status prints advice with its command and its section of the manual", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const minutes = [60_000, 120_000].map((endMs) => ({ endMs, requests: 1_000, crossShard: 500 }));
  const replies = [...map.nodes.keys()].map((node) => [node, { ...statusOf(map, node), minutes }] as const);
  expect(formatStatus(summarize(map, new Map(replies)))).toMatch(
    /^Advice: .* 50% .* hash tag\.\nRead docs\/guide\/sizing\.md#how-many-shards, .*`sherd cluster reshard --shards 1`/m,
  );
});

test("a RESP port is reported as the wrong kind of port", async () => {
  await using server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => socket.end("-ERR unknown command\r\n"));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const status = resolveCluster({ httpPort: (server.address() as AddressInfo).port }, "reads").status();
  await expect(status).rejects.toThrow(/^SHERD_UNREACHABLE: .* speaks RESP, not HTTP\. Pass the node's HTTP port/);
});

test("status sums the indexes over the nodes, and shows the ten that most need attention", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const built = { replicas: 2, building: 0, failed: 0, indexedShare: 1, scanSteps: 1, failures: 0, segments: 1 };
  const answers = [...map.nodes.keys()].map((node, at) => {
    const indexes = Array.from({ length: 256 }, (_, n) => ({ ...built, name: `i${n}`, documents: 5, bytes: 1_024 }));
    if (at === 0) Object.assign(indexes[200]!, { building: 2, indexedShare: 0.25 });
    if (at === 1) Object.assign(indexes[201]!, { failed: 1, name: "i201" });
    return [node, { ...statusOf(map, node), indexes }] as const;
  });
  expect(formatStatus(summarize(map, new Map(answers)))).toMatch(
    /^INDEX .*\ni201 +15 .* FAILED on 1 of 6 replicas\ni200 .* building on 2 of 6 replicas, 75%\n(i.* ready\n){8}These are 10 of 256 /m,
  );
});
