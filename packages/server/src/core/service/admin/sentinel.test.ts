import { expect, test } from "vitest";
import { LEADER_WAIT_MS, type NodeId, term } from "../../base/index.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { FakeNode, hexId } from "../connection/testing/fake-node.ts";
import { world } from "../connection/testing/world.ts";
import { SentinelPrimary } from "./sentinel-primary.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

/** Returns the first of three nodes. The test chooses the leader and the nodes that are down, by their numbers. */
function sentinel() {
  const made = world({ nodes: HOSTS.map((host) => ({ host, clusterPort: 7379 })) });
  const { node, client, another, after } = made;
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
  expect(address()).toBe(null);
  expect(field(client.ask("SENTINEL", "MASTER", "mymaster"), "flags")).toContain("s_down");
  expect(client.ask("SENTINEL", "CKQUORUM", "mymaster")).toMatch(/^-NOQUORUM/);
  down.clear();
  after(10);
  expect(subscriber.take()).toEqual([switched(1, 2)]);
  expect(client.ask("SENTINEL", "CKQUORUM", "mymaster")).toMatch(/^OK 3 usable/);
});

test("a node that has shown itself as a primary that is down corrects that later", () => {
  const { client, down, after, subscriber, switched } = sentinel();
  down.add(hexId(2));
  after(10);
  after(LEADER_WAIT_MS + 1);
  const shown = client.ask("SENTINEL", "MASTER", "mymaster");
  expect([field(shown, "ip"), field(shown, "flags")]).toEqual([HOSTS[0], "s_down,master,disconnected"]);
  down.clear();
  after(10);
  expect(subscriber.take()).toEqual([switched(1, 2)]);
});

test("a node with unhealthy links names itself only if it has been elected", () => {
  const { node, down, elect, address } = sentinel();
  node.hasUnhealthyLinks = true;
  down.add(hexId(2));
  expect(address()).toBe(null);
  elect(1);
  expect(address()).toEqual([HOSTS[0], "6379"]);
});

test("a node that has just started does not name itself, because the others may have a primary", () => {
  const node = new FakeNode();
  node.leaderOf = () => undefined;
  expect(new SentinelPrimary(node, { announce: () => undefined }, {}).choose()).toBeUndefined();
});
