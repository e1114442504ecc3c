import { expect, test } from "vitest";
import { LEADER_WAIT_MS, type NodeId, replicaId, term } from "../../base/index.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { FakeNode, hexId } from "../connection/testing/fake-node.ts";
import { world } from "../connection/testing/world.ts";
import { SentinelPrimary } from "./sentinel-primary.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

/** Returns the first of three nodes. The test chooses the leader and the nodes that are down, by their numbers. */
function sentinel(hosts = HOSTS) {
  const made = world({ nodes: hosts.map((host) => ({ host, clusterPort: 7379 })) });
  const { node, client, another, after } = made;
  Object.assign(node.map, {
    metaReplicas: hosts.map((_, at) => ({ node: hexId(at + 1), replica: replicaId(at + 1) })),
  });
  const down = new Set<NodeId>();
  node.isUp = (id) => !down.has(id);
  const elect = (number: number): void => {
    node.leaderOf = () => ({ node: hexId(number), term: term(4), keys: 0 });
    after(10);
  };
  elect(2);
  const [subscriber, application] = [another(), another()];
  subscriber.ask("SUBSCRIBE", "+switch-master");
  application.ask("PSUBSCRIBE", "*");
  const address = (): Shown => client.ask("SENTINEL", "get-master-addr-by-name", "mymaster");
  const switched = (from: number, to: number): Shown => [
    "message",
    "+switch-master",
    `mymaster ${HOSTS[from - 1]} ${6378 + from} ${HOSTS[to - 1]} ${6378 + to}`,
  ];
  return { ...made, down, elect, subscriber, application, address, switched };
}

const field = (fields: Shown | undefined, name: string): Shown | undefined =>
  (fields as Shown[])[(fields as Shown[]).indexOf(name) + 1];

test("the primary is the meta group's leader, and the other nodes are sentinels", () => {
  const { client, down, address } = sentinel();
  expect(address()).toEqual([HOSTS[1], "6380"]);
  const [primary] = client.ask("SENTINEL", "MASTERS") as Shown[];
  expect(["name", "ip", "flags", "num-other-sentinels"].map((name) => field(primary, name))).toEqual([
    "mymaster",
    HOSTS[1],
    "master",
    "2",
  ]);
  expect(client.ask("SENTINEL", "PRIMARY", "mymaster")).toEqual(primary);
  down.add(hexId(3));
  const others = client.ask("SENTINEL", "SENTINELS", "mymaster") as Shown[];
  expect(others.map((one) => [field(one, "ip"), field(one, "flags")])).toEqual([
    [HOSTS[1], "sentinel"],
    [HOSTS[2], "s_down,sentinel,disconnected"],
  ]);
  expect(client.ask("SENTINEL", "REPLICAS", "mymaster")).toEqual([]);
  expect(client.ask("SENTINEL", "get-master-addr-by-name", "other")).toBe(null);
  expect(client.ask("SENTINEL", "MASTER", "other")).toMatch(/^-ERR No such master with that name.*mymaster/);
});

test("a new primary is announced once, also to matching patterns, but not to other nodes", () => {
  const { node, elect, after, subscriber, application, switched } = sentinel();
  elect(3);
  after(10);
  expect(subscriber.take()).toEqual([switched(2, 3)]);
  expect(application.take()).toEqual([["pmessage", "*", ...(switched(2, 3) as Shown[]).slice(1)]]);
  expect(node.published).toEqual([]);
});

test("during an election a node names itself and corrects that later, but not if it stays without a leader", () => {
  const { client, down, after, subscriber, address, switched } = sentinel();
  down.add(hexId(2));
  expect(address()).toEqual([HOSTS[0], "6379"]);
  after(LEADER_WAIT_MS + 1);
  expect(address()).toEqual([HOSTS[2], "6381"]);
  expect(client.ask("SENTINEL", "CKQUORUM", "mymaster")).toMatch(/^-NOQUORUM/);
  down.clear();
  after(10);
  expect(subscriber.take()).toEqual([switched(1, 2)]);
  expect(client.ask("SENTINEL", "CKQUORUM", "mymaster")).toMatch(/^OK 3 usable/);
});

/** Returns the first node after it has lost these peers, and has waited in vain for a leader. */
function cutOff(lost: readonly number[], hosts = HOSTS) {
  const made = sentinel(hosts);
  for (const number of lost) made.down.add(hexId(number));
  made.after(10);
  made.after(LEADER_WAIT_MS + 1);
  const namedHosts = (count: number) => Array.from({ length: count }, () => (made.address() as Shown[])[0]);
  return { ...made, namedHosts };
}

test("a node without a leader names the others in rotation, from the last master on, and corrects that later", () => {
  const { down, elect, after, subscriber, namedHosts, switched } = cutOff([]);
  elect(3);
  subscriber.take();
  down.add(hexId(2)).add(hexId(3));
  after(10);
  after(LEADER_WAIT_MS + 1);
  expect(namedHosts(3)).toEqual([HOSTS[2], HOSTS[1], HOSTS[2]]);
  expect(subscriber.take()).toEqual([]);
  down.clear();
  after(10);
  expect(subscriber.take()).toEqual([switched(2, 3)]);
});

test("nodes that are cut off together do not name each other", () => {
  const { node, namedHosts, after } = cutOff([3, 4, 5], ["a", "b", "c", "d", "e"]);
  node.leaderOf = () => undefined;
  after(10);
  after(LEADER_WAIT_MS + 1);
  expect(namedHosts(4)).toEqual(["c", "d", "e", "c"]);
});

test("a guess is flagged as down only in the list of masters, and no other sentinel is", () => {
  const { client } = cutOff([2, 3]);
  const shown = (fields: Shown | undefined) => [field(fields, "ip"), field(fields, "flags")];
  const all = (...args: string[]) => (client.ask("SENTINEL", ...args) as Shown[]).map(shown);
  expect(shown(client.ask("SENTINEL", "MASTER", "mymaster"))).toEqual([HOSTS[1], "master"]);
  expect(all("MASTERS")).toEqual([[HOSTS[2], "s_down,master,disconnected"]]);
  expect(all("SENTINELS", "mymaster")).toEqual([
    [HOSTS[1], "sentinel"],
    [HOSTS[2], "sentinel"],
  ]);
});

test.each(["ioredis", "node-redis(tag)", "go-redis(,go1.25)", "jedis"])("%s is sent to the next sentinel", (name) => {
  const { client, address, down, after } = cutOff([2, 3]);
  client.ask("CLIENT", "SETINFO", "LIB-NAME", name);
  expect(address()).toMatch(/^-IDONTKNOW/);
  expect(client.ask("SENTINEL", "MASTER", "mymaster")).toMatch(/^-IDONTKNOW/);
  down.clear();
  after(10);
  expect(address()).toEqual([HOSTS[1], "6380"]);
});

test("during an election Jedis gets the last master, because it would stay with a node that is cut off", () => {
  const { client, down, elect, after, subscriber, address, switched } = sentinel();
  client.ask("CLIENT", "SETINFO", "LIB-NAME", "jedis");
  down.add(hexId(2));
  expect(address()).toEqual([HOSTS[1], "6380"]);
  elect(3);
  after(10);
  expect(subscriber.take()).toEqual([switched(2, 3)]);
});

test("a node that stops naming itself tells its subscribers once to ask again", () => {
  const { down, after, application, address } = sentinel();
  down.add(hexId(2)).add(hexId(3));
  expect(address()).toEqual([HOSTS[0], "6379"]);
  after(LEADER_WAIT_MS + 1);
  after(10);
  expect(application.take()).toEqual([["pmessage", "*", "+reset-master", `master mymaster ${HOSTS[1]} 6380`]]);
});

test("the only node always names itself", () => {
  expect(cutOff([2], ["a"]).namedHosts(1)).toEqual(["a"]);
});

test("a demoted node names the other site's nodes as masters and sentinels, or answers with an error", () => {
  const { node, client, address } = sentinel();
  const otherSite = ["x", "y"].map((host) => ({ host, respPort: 1 }));
  Object.assign(node.map, { demotedAt: 5, otherSite });
  expect([address(), address(), address()].map(String)).toEqual(["x,1", "y,1", "x,1"]);
  const sentinels = () => (client.ask("SENTINEL", "SENTINELS", "mymaster") as Shown[]).map((one) => field(one, "ip"));
  expect(sentinels()).toEqual(["x", "y"]);

  Object.assign(node.map, { otherSite: [] });
  expect(address()).toMatch(/^-IDONTKNOW This cluster is demoted/);
  expect(client.ask("SENTINEL", "MASTERS")).toEqual([]);
  expect(sentinels()).toEqual(HOSTS.slice(1));
});

test("a node with unhealthy links names itself only if it has been elected", () => {
  const { node, down, elect, address } = sentinel();
  node.hasUnhealthyLinks = true;
  down.add(hexId(2));
  expect(address()).toEqual([HOSTS[2], "6381"]);
  elect(1);
  expect(address()).toEqual([HOSTS[0], "6379"]);
});

test("a node that has just started does not name itself, because the others may have a primary", () => {
  const node = new FakeNode({ nodes: HOSTS.map((host) => ({ host, clusterPort: 7379 })) });
  node.leaderOf = () => undefined;
  expect(new SentinelPrimary(node, { announce: () => undefined }, {}).choose()).toBeUndefined();
});
