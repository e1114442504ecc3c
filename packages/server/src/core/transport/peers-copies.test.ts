import { expect, test } from "vitest";
import { bootCounter, firstLevelOf } from "../base/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { PEER_SILENCE_MS } from "./limits.ts";
import { STARTS_MAX } from "./starts.ts";
import type { TestNode } from "./testing/cluster.ts";
import { bytes, expectAllUp, startAll, type Three, texts, three } from "./testing/three.ts";

const OLD_LEVEL = firstLevelOf("identifiesStarts") - 1;
const COPIED = "refused SHERD_DATA_COPIED";

function running(): Three & { readonly plan: NodeInfo[]; restart(...nodes: TestNode[]): void } {
  const nodes = three();
  const plan = nodes.all.map((node) => node.planned());
  startAll(nodes.all);
  nodes.cluster.pass(500);
  const restart = (...restarted: TestNode[]): void => {
    for (const node of restarted) node.kill();
    for (const node of restarted) node.start(plan);
    nodes.cluster.pass(500);
  };
  return { ...nodes, plan, restart };
}

const copiesOf = (nodes: readonly TestNode[]): TestNode[] => nodes.map((node) => node.copyTo(`copy${node.name}:1`));
const refusalOf = ({ events }: TestNode): string | undefined => events.findLast((event) => event.startsWith("refused"));

function startTogether(copies: readonly TestNode[], plan: readonly NodeInfo[]): void {
  const seeds = copies.map(({ at }) => at);
  for (const copy of copies) copy.start(plan, seeds);
}

test.each([0, 1, STARTS_MAX + 1])("a copy of a running node is refused after %i failed starts", (failed) => {
  const { cluster, a, b, all, plan } = running();
  const copy = b.copyTo("copy:1");
  for (let count = 0; count < failed; count += 1) copy.countStart();
  for (const node of all) node.events.length = 0;
  copy.start(plan);
  cluster.pass(500);
  expect(refusalOf(copy)).toBe(COPIED);
  expect(copy.refusal).toMatch(/at copy:1 runs on a copy of the directory of node b, and the node is still running/);
  expect(all.flatMap(({ events }) => events)).toEqual([]);
  expect(a.knows(b)).toBe(b.at);
});

test("a copy that advertises its original's address is refused", () => {
  const { cluster, b, all, plan } = running();
  const copy = b.copyTo("copy:1");
  copy.advertised = b.at;
  copy.start(plan);
  cluster.pass(500);
  expect(refusalOf(copy)).toBe(COPIED);
  expectAllUp(all);
});

test("nothing of a copy is recorded or delivered while its original is slow to answer", () => {
  const { cluster, a, b, all, plan } = running();
  const copy = b.copyTo("copy:1");
  const [file, recorded] = [a.files.get("peers"), a.recorded];
  copy.recorded = { ...recorded, directoryLevel: copy.newest, minPeerLevel: copy.newest };
  cluster.world.stall(b.at);
  copy.start(plan);
  for (let ms = 0; ms < PEER_SILENCE_MS / 2; ms += 50) {
    copy.send(a, bytes("vote"));
    copy.flush();
    cluster.pass(50);
  }
  expect([texts(a), a.files.get("peers"), a.recorded, copy.events]).toEqual([[], file, recorded, []]);
  cluster.world.unstall(b.at);
  cluster.pass(3_000);
  expect(refusalOf(copy)).toBe(COPIED);
  expectAllUp(all);
});

test("a refused copy stays refused while its original is down, by a peer that has restarted", () => {
  const { cluster, a, b, c, all, plan, restart } = running();
  c.kill();
  const copy = b.copyTo("copy:1");
  copy.start(plan);
  cluster.pass(500);
  b.kill();
  restart(a);
  copy.events.length = 0;
  copy.start(plan);
  cluster.pass(500);
  expect(refusalOf(copy)).toBe(COPIED);
  restart(b, c);
  expectAllUp(all);
});

test.each([0, 5])(
  "a copy from before the last start is refused while its original is down (%i failed starts)",
  (failed) => {
    const { cluster, b, all, plan, restart } = running();
    const copy = b.copyTo("copy:1");
    restart(b);
    b.kill();
    restart(...all.filter((node) => node !== b));
    for (let count = 0; count < failed; count += 1) copy.countStart();
    copy.start(plan);
    cluster.pass(500);
    expect(refusalOf(copy)).toBe(COPIED);
    restart(b);
    expectAllUp(all);
  },
);

test("a peer that has just started asks the original before it accepts a copy", () => {
  const { cluster, a, b, c, plan } = running();
  const copy = b.copyTo("copy:1");
  for (const node of [a, c]) node.kill();
  cluster.world.stall(b.at);
  for (const node of [a, copy]) node.start(plan);
  cluster.pass(500);
  cluster.world.unstall(b.at);
  cluster.pass(1_000);
  expect(refusalOf(copy)).toBe(COPIED);
  expectAllUp([a, b]);
});

test.each(["running", "stopped"])("three copies of %s nodes stop no original", (state) => {
  const { cluster, all, plan, restart } = running();
  const copies = copiesOf(all);
  if (state === "stopped") restart(...all);
  startTogether(copies, plan);
  cluster.pass(3_000);
  expect(copies.map(refusalOf)).toEqual([COPIED, COPIED, COPIED]);
  expectAllUp(all);
});

test("copies that vouch for each other neither stop a node nor replace one that is down", () => {
  const { cluster, a, b, c, all, plan, restart } = running();
  const copies = copiesOf(all);
  for (const copy of copies) for (const node of all) cluster.world.separate(copy.at, node.at);
  startTogether(copies, plan);
  cluster.pass(5_000);
  expectAllUp(copies);
  const [copyOfA, copyOfB] = copies as [TestNode, TestNode];
  a.kill();
  cluster.world.rejoin();
  copyOfA.kill();
  copyOfA.start(plan, [b.at, c.at]);
  copyOfB.kill();
  cluster.pass(3_000);
  expect(copyOfA.logs.join()).toMatch(/SHERD_PEER_SAME_ID: Node \w is known both by start 1 at host/);
  expect(b.knows(a)).toBe(a.at);
  restart(a);
  expectAllUp(all);
});

test("neither gossip nor a map replaces a connected member", () => {
  const { cluster, a, b, c, plan } = running();
  const later = { ...b.copyTo("copy:1").planned(), directory: b.directory, bootCounter: bootCounter(2) };
  cluster.world.separate(b.at, c.at);
  cluster.pass(2 * PEER_SILENCE_MS);
  a.events.length = 0;
  const map = a.mapOf([...plan, later]);
  a.peers?.update(map);
  // Another node has no connection to the member, so it believes the map, and gossips it.
  const d = cluster.node("d", "hostD:1");
  d.start([a.planned()]);
  cluster.pass(500);
  d.peers?.update(d.mapOf([a.planned(), later]));
  cluster.pass(500);
  expect([d.knows(b), a.knows(b)]).toEqual(["copy:1", b.at]);
  expectAllUp([a, b]);
});

test.each(["hostB:1", "moved:1"])("a node restarts at %s while its old connections are still open", (at) => {
  const { cluster, a, b, all, plan } = running();
  for (const other of all) cluster.world.separate(b.at, other.at);
  b.kill();
  cluster.pass(100);
  expect(a.isUp(b)).toBe(true);
  // The old process's last bytes arrive together with the new one's hello.
  if (at === b.at) cluster.world.rejoin();
  b.at = at;
  b.start(plan);
  cluster.pass(PEER_SILENCE_MS + 3_000);
  expectAllUp(all);
});

test.each([1, STARTS_MAX - 1, STARTS_MAX, 2 * STARTS_MAX])(
  "a node returns after %i starts that no peer saw",
  (failed) => {
    const { b, all, restart } = running();
    for (let count = 0; count < failed; count += 1) b.countStart();
    restart(b);
    expectAllUp(all);
  },
);

test.each(["the same", "other"])("the copies of all stopped nodes replace them at %s addresses", (where) => {
  const { cluster, all, plan, restart } = running();
  const copies = all.map((node) => node.copyTo(where === "other" ? `copy${node.name}:1` : node.at));
  restart(...all);
  for (const node of all) node.kill();
  startTogether(copies, plan);
  cluster.pass(3_000);
  expectAllUp(copies);
});

test("a node is rolled back to a release without ids of starts, and upgraded again", () => {
  const { b, all, restart } = running();
  for (const newest of [OLD_LEVEL, b.newest]) {
    Object.assign(b, { newest, starts: [] });
    restart(b);
    expectAllUp(all);
  }
});

test.each(["running", "stopped"])("a copy of a %s node of an earlier release gets a refusal that it knows", (state) => {
  const { cluster, b, all, plan, restart } = running();
  b.newest = OLD_LEVEL;
  restart(b);
  const copy = b.copyTo("copy:1");
  if (state === "stopped") restart(b);
  copy.start(plan);
  cluster.pass(500);
  expect(refusalOf(copy)).toBe("refused SHERD_DATA_OLDER_COPY");
  expect(copy.refusal).toMatch(/Leave the copy stopped.*Ignore the advice that follows/);
  expectAllUp(all);
});

test("a copy that starts while its original is down is taken for a restart, and only one of the two is ever used", () => {
  const { cluster, a, b, c, plan, restart } = running();
  const copy = b.copyTo("copy:1");
  b.kill();
  copy.start(plan);
  cluster.pass(500);
  restart(b);
  expect(refusalOf(b)).toBe(COPIED);
  expectAllUp([a, copy, c]);
});
