import { expect, test } from "vitest";
import { PEER_SILENCE_MS } from "./limits.ts";
import { TestCluster } from "./testing/cluster.ts";
import { expectAllUp, startAll, three } from "./testing/three.ts";

test("a node that advertises a wrong address is reached through the seed, and a refusal at that address is not its exit", () => {
  const cluster = new TestCluster();
  const [a, b] = [cluster.node("a", "hostA:1"), cluster.node("b", "hostB:1")];
  cluster.world.bind("wrong", 1);
  cluster.world.kill("wrong:1");
  b.advertised = "wrong:1";
  const plan = [a.planned(), { ...b.planned(), addresses: { ...b.planned().addresses, host: "wrong" } }];
  a.start(plan, ["hostB:1"]);
  b.start(plan);
  cluster.pass(2_000);
  expectAllUp([a, b]);
  a.events.length = 0;
  cluster.world.unplug(b.at);
  cluster.pass(PEER_SILENCE_MS + 10_000);
  expect(a.events).toEqual(["down b"]);
});

test("when a host vanishes and its node returns elsewhere, peers accept it once its old connections have timed out", () => {
  const { cluster, a, b, all } = three();
  startAll(all);
  cluster.pass(2_000);
  const plan = all.map((node) => node.planned());
  a.events.length = 0;
  cluster.world.unplug(b.at);
  b.at = "elsewhere:9";
  b.start(plan);
  cluster.pass(PEER_SILENCE_MS + 500);
  expectAllUp(all);
  expect(a.events).toContain("down b");
  expect(a.events.at(-1)).toBe("up b");
});

test("a peer that is still dialing a node's old address dials the new one as soon as it learns of it", () => {
  const { cluster, b, all } = three();
  startAll(all);
  cluster.pass(200);
  const plan = all.map((node) => node.planned());
  cluster.world.unplug(b.at);
  cluster.pass(PEER_SILENCE_MS + 500);
  b.at = "elsewhere:9";
  b.start(plan);
  cluster.pass(200);
  expectAllUp(all);
});

test("a seed that is an alias of a connected node is dialed occasionally and disrupts nothing", () => {
  const { cluster, a, b, all } = three();
  const absent = cluster.node("absent", "nowhere:1");
  const plan = [...all, absent].map((node) => node.planned());
  a.start(plan, ["alias:1"]);
  for (const node of all.slice(1)) node.start(plan);
  cluster.world.alias("alias:1", b.at);
  cluster.pass(2_000);
  for (const node of all) node.events.length = 0;
  const before = cluster.world.dialsBy(a.at);
  cluster.pass(30_000);
  expect([a.events, b.events]).toEqual([[], []]);
  // One dial per second for the absent node, and one per five seconds for the seed.
  const dials = cluster.world.dialsBy(a.at) - before;
  expect(dials).toBeGreaterThan(25);
  expect(dials).toBeLessThan(60);
});

test("a node returns at a new address and finds its peers through its registry", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(200);
  b.kill();
  b.at = "elsewhere:9";
  b.start([]);
  cluster.pass(2_000);
  expectAllUp([a, b, c]);
  expect(a.knows(b)).toBe("elsewhere:9");
});

test("all nodes return at new addresses, and one seed suffices to reconnect them", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(200);
  const plan = all.map((node) => node.planned());
  for (const node of all) node.kill();
  for (const [i, node] of all.entries()) node.at = `moved${i}:5`;
  for (const node of all) node.start(plan, ["moved1:5"]);
  cluster.pass(3_000);
  expectAllUp(all);
  expect([b, c].map((node) => node.knows(a))).toEqual(["moved0:5", "moved0:5"]);
});

test("two nodes came back elsewhere and find each other through the third, without seeds", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(200);
  const plan = all.map((node) => node.planned());
  for (const node of all) node.kill();
  b.at = "movedB:5";
  c.at = "movedC:5";
  for (const node of all) node.start(plan);
  cluster.pass(3_000);
  expectAllUp([a, b, c]);
});

test("two nodes swap their addresses", () => {
  const { cluster, b, c, all } = three();
  startAll(all);
  cluster.pass(200);
  const plan = all.map((node) => node.planned());
  b.kill();
  c.kill();
  [b.at, c.at] = [c.at, b.at];
  b.start(plan);
  c.start(plan);
  cluster.pass(3_000);
  expectAllUp(all);
});

test("two nodes swap their addresses while the third is stalled", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(200);
  const plan = all.map((node) => node.planned());
  for (const node of all) node.kill();
  [b.at, c.at] = [c.at, b.at];
  b.start(plan);
  c.start(plan);
  cluster.pass(3_000);
  a.start(plan);
  cluster.pass(3_000);
  expectAllUp(all);
});

test("a node that is given its own address as a seed, twice, dials it once and keeps running", () => {
  const { cluster, a, b, all } = three();
  startAll(all, ["hostA:1"]);
  cluster.pass(500);
  expectAllUp(all);
  b.kill();
  const before = cluster.world.dialsBy(a.at);
  cluster.pass(10_000);
  // The killed node is redialed every 0.5 to 1 s. The node never redials itself.
  expect(cluster.world.dialsBy(a.at) - before).toBeLessThan(30);
  expect(a.events.filter((event) => event.startsWith("refused"))).toEqual([]);
});

test("a missing node does not make a large cluster dial its connected seeds again", () => {
  const cluster = new TestCluster();
  const all = Array.from({ length: 12 }, (_, at) => cluster.node(`n${at}`, `host${at}:1`));
  startAll(
    all,
    all.map(({ at }) => at),
  );
  cluster.pass(2_000);
  all.at(-1)?.kill();
  cluster.pass(5_000);
  const before = cluster.world.dialsBy("host0:1");
  cluster.pass(20_000);
  // The missing node is dialed about once a second as a member, and as often as a seed.
  expect(cluster.world.dialsBy("host0:1") - before).toBeLessThan(65);
});
