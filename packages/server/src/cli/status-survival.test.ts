import { expect, test } from "vitest";
import { groupId, index, LEVEL_NEWEST, replicaId } from "../core/base/index.ts";
import type { GroupStatus, NodeStatus } from "../core/node/index.ts";
import type { NodeInfo } from "../core/replication/cluster/index.ts";
import { findingsOf } from "../daemon/console/findings.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { formatStatus } from "./status.ts";

interface Layout {
  /** The first nodes have the replicas of all groups. */
  readonly replicas?: number;
  readonly labels?: (at: number) => Partial<NodeInfo>;
  readonly down?: number;
  readonly problems?: NodeStatus["problems"];
  readonly change?: (group: GroupStatus) => Partial<GroupStatus>;
}

/** `hosts` has one letter for each node. */
function statusOn(hosts: string, { replicas: count = 3, labels, down, change, problems = [] }: Layout = {}) {
  const plan = bootstrapPlan(fileWith(Array.from(hosts, (_, at) => at + 1)));
  const nodes = [...plan.nodes.values()].map((node, at) => ({
    ...node,
    addresses: { ...node.addresses, host: hosts.charAt(at) },
    ...labels?.(at),
  }));
  const replicas = nodes.slice(0, count).map(({ id }, at) => ({ node: id, replica: replicaId(at + 1) }));
  const shards = plan.shards.map((shard) => ({ ...shard, replicas }));
  const map = { ...plan, nodes: new Map(nodes.map((node) => [node.id, node])), metaReplicas: replicas, shards };
  const running = nodes.filter((_, at) => at !== down);
  return summarize(
    map,
    new Map(running.map(({ id }) => [id, { ...statusOf(map, id, (one) => ({ ...one, ...change?.(one) })), problems }])),
  );
}

const voters =
  (...sets: number[][]) =>
  () => ({ voterSets: sets.map((set) => set.map(replicaId)) });
const lagging =
  (replicas: number[], refusesAppends = false) =>
  ({ replica }: GroupStatus) =>
    replicas.includes(replica) ? { applyLagMs: 5_000, refusesAppends } : {};
const zones = (names: string) => (at: number) => ({ zone: names.charAt(at) });

test.each<[string, string, Layout, string[]]>([
  ["three hosts", "abc", {}, ["yes", "yes"]],
  ["one host", "aaa", {}, ["yes", "size a"]],
  ["two hosts", "aab", {}, ["yes", "placement a"]],
  ["one replica", "abc", { replicas: 1 }, ["size node-1", "size a"]],
  ["a node that is down", "abc", { down: 2 }, ["outage node-1,node-2", "outage a,b"]],
  ["five replicas, of which one is down", "aabbc", { replicas: 5, down: 4 }, ["yes", "outage a,b"]],
  [
    "a corrupt replica",
    "abc",
    { change: ({ replica }) => (replica === 3 ? { damaged: "x" } : {}) },
    ["outage node-1,node-2", "outage a,b"],
  ],
  ["a follower that lags in applying", "abc", { change: lagging([3]) }, ["yes", "yes"]],
  ["two such followers", "abc", { change: lagging([2, 3]) }, ["lag node-1", "lag a"]],
  ["such followers on all other machines", "aabbc", { replicas: 5, change: lagging([3, 4, 5]) }, ["yes", "lag a"]],
  ["a follower whose WAL has no room", "abc", { change: lagging([3], true) }, ["outage node-1,node-2", "outage a,b"]],
  ["containers on one machine", "abcd", { labels: (at) => ({ machine: "mmno".charAt(at) }) }, ["yes", "placement m"]],
  ["learners, which do not vote", "aabcd", { replicas: 5, change: voters([1, 2, 3]) }, ["yes", "placement a"]],
  ["a joint configuration", "aabc", { replicas: 4, change: voters([1, 3, 4], [1, 2, 3]) }, ["yes", "placement a"]],
  ["a move within a machine", "abca", { replicas: 4, change: voters([2, 3, 4], [1, 2, 3]) }, ["yes", "yes"]],
  ["three zones", "abc", { labels: zones("xyz") }, ["yes", "yes", "yes"]],
  ["two zones", "abc", { labels: zones("xxy") }, ["yes", "yes", "size x"]],
  ["an unused zone", "abcd", { labels: zones("xxyz") }, ["yes", "yes", "placement x"]],
])("what a cluster survives with %s", (_, hosts, layout, expected) => {
  const { survival } = statusOn(hosts, layout);
  expect(
    survival.map(({ survives, groups: [risk] }) => (survives ? "yes" : `${risk?.cause} ${risk?.dependsOn.join()}`)),
  ).toEqual(expected);
});

test("a quorum on an assumed machine is a warning, also before the upgrade is finished", () => {
  const status = statusOn("aaabc", { change: () => ({ level: LEVEL_NEWEST - 1 }) });
  const text = "A single machine holds the quorum of shards 1, 2 and the cluster map";
  expect(status.ok).toBe(true);
  expect(status.survival[1]?.groups.map(({ group }) => group)).toEqual([0, 1, 2].map(groupId));
  expect(formatStatus(status)).toContain(`WARNING: ${text}`);
  expect(formatStatus(status)).toMatch(/^node-4 .* b \(assumed\)$/m);
  expect(findingsOf(status)[0]).toEqual({
    severity: "warning",
    text: expect.stringContaining(text),
    advice: expect.stringContaining("--machine"),
  });
});

test("the status names the node from which replicas that lag could not take over", () => {
  expect(formatStatus(statusOn("abc", { change: lagging([2, 3]) }))).toMatch(
    /Survives the loss of a node: no, the other replicas of .* lag in applying, and could not take over from node-1 at once\./,
  );
});

test.each([
  [100, "no, the quorum of"],
  [99, "no, there is already no working quorum"],
])(
  "with one node down, a catching-up follower that has stored %i of 100 entries gives the answer: %s",
  (stored, answer) => {
    const change = ({ replica }: GroupStatus) =>
      replica === 2 ? { applied: index(10), behind: 90, lastIndex: index(stored), applyLagMs: 9_000 } : {};
    const problems = [{ kind: "catching-up", unready: true, text: "" }] as const;
    expect(statusOn("abc", { down: 2, change, problems }).survival[0]?.text).toContain(answer);
  },
);

test("a cluster on one host gets a statement and no warning", () => {
  const status = statusOn("aaa");
  expect(formatStatus(status)).toContain("Survives the loss of a machine: no, the cluster has only one machine.");
  expect(formatStatus(status)).not.toContain("WARNING");
  expect(findingsOf(status)).toEqual([]);
});

test("running nodes that cannot elect a leader do not count as surviving a loss", () => {
  const { survival } = statusOn("abc", { change: ({ group }) => (group === 2 ? { leader: undefined } : {}) });
  expect(survival[0]).toMatchObject({
    survives: false,
    text: expect.stringContaining("already no working quorum for shard 2."),
  });
});
