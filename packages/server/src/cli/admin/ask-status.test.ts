import dns from "node:dns";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { type ClusterId, clusterId, groupId, index, type NodeId, term } from "../../core/base/index.ts";
import type { GroupStatus, NodeStatus, Problem } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { type ClusterMap, type Membership, membershipOf } from "../../core/replication/cluster/index.ts";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { startHttp } from "../../front/http/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { clusterMapToJson } from "../../planning/plan-json.ts";
import { summarize } from "../../status/status-summary.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { askCluster } from "./ask-status.ts";

const all = (map: ClusterMap): Map<NodeId, NodeStatus> =>
  new Map([...map.nodes.keys()].map((node) => [node, statusOf(map, node)]));

test("in a healthy cluster every group has a leader and no replica lags", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const status = summarize(map, all(map));
  expect(status.ok).toBe(true);
  expect(status.nodes.map(({ name, state, replicas, leads }) => [name, state, replicas, leads])).toEqual([
    ["node-1", "ready", 3, 1],
    ["node-2", "ready", 3, 1],
    ["node-3", "ready", 3, 1],
  ]);
  expect(status.groups.map((group) => group.leader)).toEqual(["node-3", "node-1", "node-2"]);
  expect(status.groups.flatMap((group) => group.replicas.map((replica) => replica.lag))).toEqual(Array(9).fill(0));
});

test("a leader that does not answer leaves its shard without one, and the lag of its replicas unknown", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const replies = all(map);
  const [first] = map.nodes.keys();
  replies.delete(first as NodeId);
  const status = summarize(map, replies);
  expect(status.ok).toBe(false);
  expect(status.nodes[0]?.state).toBe("unreachable");
  expect(status.groups[1]).toMatchObject({ leader: undefined, term: undefined });
  expect(status.groups[1]?.replicas.map((replica) => replica.lag)).toEqual([undefined, undefined, undefined]);
});

test("each node's problems are listed, and an unreachable node is reported once, with the reason", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const replies = all(map);
  const [first, second, third] = [...map.nodes.keys()] as [NodeId, NodeId, NodeId];
  replies.delete(first);
  const away: Problem = { kind: "node-unreachable", unready: false, text: "not connected to node-1" };
  const behind: Problem = { kind: "catching-up", unready: true, text: "catching up in shard 1: 900 entries behind" };
  const peers = [{ node: first, up: false }];
  replies.set(second, { ...statusOf(map, second), peers, problems: [away] });
  replies.set(third, { ...statusOf(map, third), peers, ready: false, problems: [behind, away] });
  const status = summarize(map, replies, new Map([[first, "connect ECONNREFUSED"]]));
  expect(status.nodes.map(({ state, problems }) => [state, ...problems.map(({ text }) => text)])).toEqual([
    ["unreachable", "does not answer: connect ECONNREFUSED"],
    ["ready"],
    ["not ready", "catching up in shard 1: 900 entries behind"],
  ]);
  // A node that cannot reach a live peer is partitioned, and that is reported.
  replies.set(second, { ...statusOf(map, second), peers: [{ node: third, up: false }], problems: [away] });
  expect(summarize(map, replies).nodes[1]?.problems).toEqual([away]);
});

test("of two leaders the one with the higher term counts, and lag is measured from its commit index", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const replies = all(map);
  const [, second] = [...map.nodes.keys()];
  const newer = (group: GroupStatus): GroupStatus =>
    group.group === 1 ? { ...group, role: Role.leader, term: term(4), commit: index(15), applied: index(15) } : group;
  replies.set(second as NodeId, statusOf(map, second as NodeId, newer));
  const shard = summarize(map, replies).groups[1];
  expect(shard).toMatchObject({ leader: "node-2", term: 4 });
  expect(Object.fromEntries(shard?.replicas.map((replica) => [replica.node, replica.lag]) ?? [])).toEqual({
    "node-1": 5,
    "node-2": 0,
    "node-3": 5,
  });
});

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function serve(answer: (hasMap: boolean) => unknown): Promise<number> {
  const server = createServer(({ headers }, response) =>
    response.end(JSON.stringify(answer("sherd-known-map" in headers))),
  );
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

test("every node in the first node's map is queried", async () => {
  let map: ClusterMap | undefined;
  const answer = (at: number) => () => {
    if (map === undefined) throw new Error("asked too early");
    return { ...statusOf(map, [...map.nodes.keys()][at] as NodeId), map: clusterMapToJson(map) };
  };
  const ports = [await serve(answer(0)), await serve(answer(1)), await serve(answer(2))];
  map = bootstrapPlan(fileWith(ports));
  const status = await askCluster("127.0.0.1", ports[1] as number);
  expect(status.ok).toBe(true);
  expect(status.nodes.map((node) => node.state)).toEqual(["ready", "ready", "ready"]);
});

test("a host that its peer cannot reach, and that accepts no connection, is given up early", async () => {
  const answer = () => ({
    ...statusOf(map, first),
    peers: others.map((node) => ({ node, up: false })),
    map: clusterMapToJson(map),
  });
  const port = await serve(answer);
  const plan = bootstrapPlan(fileWith([port, port + 1, port + 2]));
  const [first, ...others] = [...plan.nodes.keys()] as [NodeId, ...NodeId[]];
  const nodes = [...plan.nodes.values()].map((node) =>
    node.id === first ? node : { ...node, addresses: { ...node.addresses, host: "localhost" } },
  );
  const map: ClusterMap = { ...plan, nodes: new Map(nodes.map((node) => [node.id, node])) };
  // A lookup that never ends leaves the socket connecting, as a dead host does.
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(() => {});
  onTestFinished(() => lookup.mockRestore());
  const status = await askCluster("127.0.0.1", port);
  expect(status.nodes[1]?.problems[0]?.text).toBe("does not answer: no connection within 500 ms");
});

test("the newest map counts, whichever node is asked first", async () => {
  let map: ClusterMap | undefined;
  const answer = (at: number) => () => {
    const plan = map as ClusterMap;
    const ids = [...plan.nodes.keys()];
    const newer = { version: 7, membership: { copies: 3, leaving: [{ node: ids[0], why: "removed" }] } };
    return { ...statusOf(plan, ids[at] as NodeId), map: { ...clusterMapToJson(plan), ...(at === 2 && newer) } };
  };
  const ports = [await serve(answer(0)), await serve(answer(1)), await serve(answer(2))];
  map = bootstrapPlan(fileWith(ports));
  const { mapVersion, nodes } = await askCluster("127.0.0.1", ports[0] as number);
  expect([mapVersion, nodes[0]?.leaving]).toEqual([7, "removing"]);
});

test("a node with the cluster's old id is a member, but a foreign node at a member's address is not", async () => {
  const [renamed, foreign] = ["a", "b"].map((digit) => clusterId(digit.repeat(40))) as [ClusterId, ClusterId];
  let map: ClusterMap | undefined;
  const answer = (at: number, change: (map: ClusterMap) => object) => () => {
    const plan = map as ClusterMap;
    const said = { ...clusterMapToJson(plan), ...change(plan) };
    return { ...statusOf(plan, [...plan.nodes.keys()][at] as NodeId), firstClusterId: plan.clusterId, map: said };
  };
  const ports = [
    await serve(answer(0, () => ({ clusterId: renamed }))),
    await serve(answer(1, () => ({}))),
    await serve(() => ({ ...answer(2, () => ({ clusterId: foreign }))(), firstClusterId: foreign })),
  ];
  map = bootstrapPlan(fileWith(ports));
  const { nodes, ...status } = await askCluster("127.0.0.1", ports[0] as number);
  expect(nodes.map((node) => node.state)).toEqual(["ready", "ready", "unreachable"]);
  expect(status).toMatchObject({ clusterId: renamed, firstClusterId: map.clusterId });
});

test("a closed port or a foreign server gives a clear error", async () => {
  const other = await serve(() => ({ hello: "world" }));
  await expect(askCluster("127.0.0.1", other)).rejects.toThrow(
    /SHERD_UNREACHABLE: .*the response is not the status of a sherd node/,
  );
  servers[0]?.close();
  await expect(askCluster("127.0.0.1", other)).rejects.toThrow(/SHERD_UNREACHABLE: .*ECONNREFUSED/);
});

test("only the first node has to send the map", async () => {
  const senders: number[] = [];
  const answer = (at: number) => (hasMap: boolean) => {
    if (!hasMap) senders.push(at);
    return { ...statusOf(map, [...map.nodes.keys()][at] as NodeId), map: hasMap ? undefined : clusterMapToJson(map) };
  };
  const ports: number[] = [await serve(answer(0)), await serve(answer(1)), await serve(answer(2))];
  const map: ClusterMap = bootstrapPlan(fileWith(ports));
  const { nodes } = await askCluster("127.0.0.1", ports[1] as number);
  expect(nodes.map(({ state }) => state)).toEqual(["ready", "ready", "ready"]);
  expect(senders).toEqual([1]);
});

test("a rebalance of the replicas is pending even while no replica is moving", async () => {
  const node = new FakeNode({ shards: 1 });
  const front = await startHttp(node, { host: "127.0.0.1", port: 0 });
  onTestFinished(() => front.close());
  let shown: unknown;
  const answer = (at: number) => () => ({ ...statusOf(plan, ids[at] as NodeId), map: shown });
  const ports: number[] = [await serve(answer(0)), await serve(answer(1)), await serve(answer(2))];
  const plan: ClusterMap = bootstrapPlan(fileWith(ports, 1));
  const ids = [...plan.nodes.keys()];
  const isRebalancing = async (targets: Membership["targets"]): Promise<boolean> => {
    node.map = { ...plan, membership: { ...membershipOf(plan), targets } };
    shown = ((await (await fetch(`http://127.0.0.1:${front.port}/status`)).json()) as { map: unknown }).map;
    return (await askCluster("127.0.0.1", ports[0] as number)).rebalancing;
  };
  expect(await isRebalancing(undefined)).toBe(false);
  expect(await isRebalancing([{ group: groupId(1), nodes: ids.slice(2) }])).toBe(true);
});

test.for([false, true, "slot"])("the advice knows that ordered-pipelines is %s", async (orderedPipelines) => {
  const minutes = [60_000, 120_000].map((endMs) => ({ endMs, requests: 10_000, crossShard: 0, joined: 10_000 }));
  const port: number = await serve(() => ({
    ...statusOf(map, [...map.nodes.keys()][0] as NodeId),
    minutes,
    map: { ...clusterMapToJson(map), settings: { orderedPipelines } },
  }));
  const map: ClusterMap = bootstrapPlan(fileWith([port], 1));
  const { advice } = await askCluster("127.0.0.1", port);
  expect(advice.some(({ kind }) => kind === "slot-order")).toBe(orderedPipelines === false);
});
