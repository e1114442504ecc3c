import { expect, test } from "vitest";
import { bootCounter, clusterId, directoryId } from "../base/index.ts";
import { membershipOf } from "../replication/cluster/index.ts";
import { hex, TestCluster, type TestNode } from "./testing/cluster.ts";
import { bytes, expectAllUp, startAll, texts, three } from "./testing/three.ts";
import type { PeersMap } from "./types.ts";

const NOW = clusterId(hex("now"));

test("nodes of two clusters refuse each other and log it at a limited rate", () => {
  const { cluster, a, b, all } = three();
  const wrongCluster = cluster.node("foreign", "hostX:1");
  wrongCluster.clusterId = clusterId(hex("other"));
  startAll(all);
  wrongCluster.start([{ ...b.planned() }], ["hostA:1"]);
  cluster.pass(8_000);
  expect(wrongCluster.isUp(b)).toBe(false);
  expect(b.isUp(wrongCluster)).toBe(false);
  expect(wrongCluster.events).toEqual([]);
  for (const node of [a, b, wrongCluster]) {
    const lines = node.logs.filter((line) => line.includes("SHERD_PEER_OTHER_CLUSTER"));
    expect(lines.length).toBeGreaterThan(0);
    expect(lines.length).toBeLessThan(4);
  }
  expect(a.peers?.known().has(wrongCluster.id)).toBe(false);
  expectAllUp(all);
});

test("a node that lost its disk is refused by each other node, under its old id", () => {
  for (const survivor of ["a", "c"]) {
    const { cluster, b, all } = three();
    startAll(all);
    cluster.pass(500);
    const plan = all.map((node) => node.planned());
    for (const node of all) node.kill();
    b.loseDisk();
    // One peer suffices, because the directory ids that it knows are on its disk.
    all.find((node) => node.name === survivor)?.start(plan);
    b.start(plan);
    cluster.pass(500);
    expect(b.events.at(-1)).toBe("refused SHERD_DATA_EMPTIED");
    expect(b.peers).toBeUndefined();
  }
});

test("no message from a wiped node is delivered", () => {
  const { cluster, a, b, all } = three();
  startAll(all);
  cluster.pass(500);
  const plan = all.map((node) => node.planned());
  b.kill();
  b.loseDisk();
  b.start(plan);
  for (let i = 0; i < 20; i += 1) {
    b.send(a, bytes("vote"));
    b.flush();
    cluster.pass(50);
  }
  expect(a.messages).toEqual([]);
});

test("a node started on an old copy of its directory is refused", () => {
  const { cluster, b, all } = three();
  startAll(all);
  cluster.pass(500);
  const copy = new Map(b.files);
  const plan = all.map((node) => node.planned());
  for (let i = 0; i < 3; i += 1) {
    b.kill();
    b.start(plan);
    cluster.pass(1_000);
  }
  b.kill();
  b.files = copy;
  b.boots = 1;
  b.start(plan);
  cluster.pass(1_000);
  expect(b.events.at(-1)).toBe("refused SHERD_DATA_OLDER_COPY");
});

test("the cluster map may give a node another directory", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(500);
  const plan = all.map((node) => node.planned());
  b.kill();
  b.loseDisk();
  const allowed = { ...b.planned(), directory: directoryId(b.directory), bootCounter: bootCounter(1) };
  for (const node of [a, c]) node.peers?.update(node.mapOf([a.planned(), allowed, c.planned()]));
  b.start(plan);
  cluster.pass(3_000);
  expectAllUp(all);
});

test("a peer's identity is durable before its first message is delivered", () => {
  const { cluster, a, b, all } = three();
  let atFirstMessage: Uint8Array | undefined;
  a.onMessage = () => {
    atFirstMessage ??= a.files.get("peers");
  };
  startAll(all);
  // Do not tick: the write must not wait for the next tick.
  cluster.world.run();
  b.send(a, bytes("hello"));
  b.flush();
  cluster.world.run();
  expect(texts(a)).toEqual(["b: hello"]);
  a.kill();
  a.files = new Map([["peers", atFirstMessage as Uint8Array]]);
  a.start([]);
  expect(a.peers?.known().get(b.id)?.directory).toBe(b.directory);
  expect(a.peers?.known().get(b.id)?.bootCounter).toBe(1);
});

test("two processes with the same id do not shut each other down", () => {
  const { cluster, a, b } = three();
  a.start([a.planned(), b.planned()]);
  const twin = cluster.node("a", "hostT:1");
  twin.directory = directoryId(hex("twin"));
  twin.start([b.planned()], ["hostA:1"]);
  cluster.pass(2_000);
  expect(a.events).toEqual([]);
  expect(twin.events).toEqual([]);
  expect(a.logs.some((line) => line.includes("SHERD_PEER_SAME_ID"))).toBe(true);
});

/** Connected nodes, all created from the same plan. `isBootstrapped` says whether they have passed the bootstrap barrier. */
function lived(names: readonly string[]): {
  cluster: TestCluster;
  all: TestNode[];
  run(nodes: readonly TestNode[]): void;
} {
  const cluster = new TestCluster();
  const all = names.map((name) => cluster.node(name, `host${name}:1`));
  const plan = all.map((node) => node.planned());
  const run = (nodes: readonly TestNode[]): void => {
    for (const node of nodes) node.start(plan);
    cluster.pass(5_000);
  };
  run(all);
  expectAllUp(all);
  for (const node of all) node.isBootstrapped = true;
  return { cluster, all, run };
}

function beginAnew(nodes: readonly TestNode[], isBootstrapped: boolean): void {
  for (const node of nodes) {
    node.kill();
    node.loseDisk();
    node.isBootstrapped = isBootstrapped;
  }
}

const refusals = (nodes: readonly TestNode[]): string[] =>
  nodes.flatMap(({ name, events }) =>
    events.filter((event) => /refused/.test(event)).map((event) => `${name} ${event}`),
  );

test("a node with data from before the cluster was bootstrapped again shuts down, and the others continue", () => {
  const { all, run } = lived(["a", "b", "c", "d", "e"]);
  const [late, ...others] = all.toReversed() as [TestNode, ...TestNode[]];
  late.kill();
  beginAnew(others, true);
  run(others);
  expectAllUp(others);
  run([late]);
  expect(refusals(all)).toEqual(["e refused SHERD_DATA_OUTLIVED"]);
  expect(late.refusal).toMatch(/^These nodes were bootstrapped with other data directories than this node knows: .*b/);
  expectAllUp(others);
  // No peer has recorded the late node's directory.
  late.loseDisk();
  run([late]);
  expectAllUp(all);
});

test("restoring one of three directories from before a second bootstrap does not affect the other nodes", () => {
  const { all, run } = lived(["a", "b", "c"]);
  const [a, b, c] = all as [TestNode, TestNode, TestNode];
  const { files, directory, boots } = c;
  beginAnew(all, false);
  run(all);
  expectAllUp(all);
  for (const node of all) node.isBootstrapped = true;
  const now = { files: c.files, directory: c.directory, boots: c.boots, starts: c.starts };
  c.kill();
  Object.assign(c, { files, directory, boots });
  run([c]);
  expect(refusals(all)).toHaveLength(1);
  expect(c.peers).toBeUndefined();
  expectAllUp([a, b]);
  Object.assign(c, now);
  run([c]);
  expectAllUp(all);
});

test("until wiped nodes pass the bootstrap barrier, the node that has its data shuts them down", () => {
  const { all, run } = lived(["a", "b", "c", "d", "e"]);
  const [last, ...others] = all.toReversed() as [TestNode, ...TestNode[]];
  last.kill();
  beginAnew(others, false);
  run(others);
  run([last]);
  expect(refusals([last])).toEqual([]);
  expect(refusals(others).toSorted()).toEqual(["a", "b", "c", "d"].map((name) => `${name} refused SHERD_DATA_EMPTIED`));
  // All nodes, now including the last one, are bootstrapped again with new directories.
  last.kill();
  last.loseDisk();
  run(all);
  expectAllUp(all);
});

test("a new node that knows a peer by a directory that was never used yields to that peer", () => {
  const { all, run } = lived(["a", "b", "c", "d"]);
  const [a, b, c, d] = all as [TestNode, TestNode, TestNode, TestNode];
  // The node connected before the others had bootstrapped, and was down when they were wiped and bootstrapped.
  d.kill();
  d.isBootstrapped = false;
  beginAnew([a, b, c], true);
  run([a, b, c]);
  run([d]);
  expect(refusals(all)).toEqual(["d refused SHERD_DATA_OUTLIVED"]);
  expectAllUp([a, b, c]);
});

/** The membership has changed since bootstrap. Nodes that know this use the cluster id `now`. */
function changed(node: TestNode, members: readonly TestNode[], former: readonly TestNode[] = []): PeersMap {
  const began = node.mapOf(members.map((member) => member.planned()));
  const membership = { ...membershipOf({ ...began, version: 0, metaReplicas: [], shards: [] }), version: 1 };
  return { ...began, clusterId: NOW, membership: { ...membership, former: former.map(({ id }) => id) } };
}

test("a member that does not know the new cluster id is accepted, and is sent hellos with the original id", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(500);
  c.kill();
  for (const node of [a, b]) node.peers?.update(changed(node, all));
  cluster.pass(500);
  expectAllUp([a, b]);
  // Only the other nodes know this node's address.
  c.files = new Map();
  c.start([c.planned()]);
  cluster.pass(3_000);
  expectAllUp(all);
  c.peers?.update(changed(c, all));
  b.kill();
  b.start(all.map((node) => node.planned()));
  b.peers?.update(changed(b, all));
  cluster.pass(3_000);
  expectAllUp(all);
});

test("initial nodes that were bootstrapped again shut down when they reach the cluster that continued without them", () => {
  const { cluster, a, b, c, all } = three();
  const later = cluster.node("later", "hostL:1");
  later.clusterId = NOW;
  later.start([], []);
  // The live cluster does not know these nodes, and its list of removed nodes does not go back that far.
  later.peers?.update({ ...changed(a, [later]) });
  startAll(all, ["hostL:1"]);
  cluster.pass(3_000);
  expect([a, b, c].map(({ events }) => events.at(-1))).toEqual(Array(3).fill("refused SHERD_NODE_REMOVED"));
  expect(later.events).toEqual([]);
  expect(later.peers).toBeDefined();
});

test("initial nodes that were bootstrapped again shut down even if the live cluster knows their old directories", () => {
  const { cluster, all, run } = lived(["a", "b", "c"]);
  const [a, b, c] = all as [TestNode, TestNode, TestNode];
  const later = cluster.node("later", "hostL:1");
  const another = cluster.node("another", "hostM:1");
  for (const node of [later, another]) {
    node.isBootstrapped = true;
    node.start([a, b, c, later, another].map((each) => each.planned()));
  }
  cluster.pass(3_000);
  // One initial node is still a member, and lost its disk together with the former members.
  for (const node of [later, another]) node.peers?.update(changed(a, [a, later, another], [b, c]));
  beginAnew(all, false);
  // None of the other nodes is reachable.
  for (const node of [later, another]) node.kill();
  run(all);
  expectAllUp(all);
  for (const node of all) node.isBootstrapped = true;
  const members = [a, later, another].map((each) => each.planned());
  for (const node of [later, another]) {
    node.start(members, ["hosta:1", "hostb:1", "hostc:1"]);
    node.peers?.update(changed(a, [a, later, another], [b, c]));
  }
  cluster.pass(10_000);
  expect(all.map(({ events }) => events.at(-1))).toEqual([
    "refused SHERD_DATA_EMPTIED",
    "refused SHERD_NODE_REMOVED",
    "refused SHERD_NODE_REMOVED",
  ]);
  expect(refusals([later, another])).toEqual([]);
  expectAllUp([later, another]);
});

test("initial nodes that were bootstrapped again also shut down when the live cluster dials their addresses", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(500);
  const later = cluster.node("later", "hostL:1");
  const missing = cluster.node("missing", "hostM:1");
  later.clusterId = NOW;
  later.start([], ["hostA:1", "hostB:1", "hostC:1"]);
  later.peers?.update(changed(a, [later, missing]));
  cluster.pass(10_000);
  expect([a, b, c].map(({ events }) => events.at(-1))).toEqual(Array(3).fill("refused SHERD_NODE_REMOVED"));
  expect(later.peers).toBeDefined();
});

test("two clusters created from the same file do not shut down each other's nodes", () => {
  const { cluster, a } = three();
  const twin = cluster.node("twin", "hostT:1");
  a.start([], ["hostT:1"]);
  a.peers?.update(changed(a, [a]));
  twin.start([], ["hostA:1"]);
  twin.peers?.update({ ...changed(twin, [twin]), clusterId: clusterId(hex("other")) });
  cluster.pass(3_000);
  for (const node of [a, twin]) {
    expect(node.events).toEqual([]);
    expect(node.logs.some((line) => line.includes("SHERD_PEER_OTHER_CLUSTER"))).toBe(true);
  }
});
