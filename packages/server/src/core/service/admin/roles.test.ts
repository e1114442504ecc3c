import { expect, test } from "vitest";
import { type NodeId, replicaId, term } from "../../base/index.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { hexId } from "../connection/testing/fake-node.ts";
import { infoOf, world } from "../connection/testing/world.ts";
import type { ServerInfo } from "./sources.ts";

const field = (fields: Shown, name: string) => (fields as Shown[])[(fields as Shown[]).indexOf(name) + 1];

/** Returns the first of the nodes, whose shard is on the first three. `leader` counts from 1. */
function start(leader: number, serverInfo: Partial<ServerInfo> = {}, hosts = ["a", "b", "c"]) {
  const nodes = hosts.map((host) => ({ host, clusterPort: 7379 }));
  const { node, client, another } = world({ nodes, shards: 1 }, { reportedRole: "elected", ...serverInfo });
  Object.assign(node.map.shards[0]!, { replicas: [1, 2, 3].map((n) => ({ node: hexId(n), replica: replicaId(n) })) });
  Object.assign(node.map, { metaReplicas: node.map.shards[0]!.replicas });
  const down = new Set<NodeId>();
  node.isUp = (id) => !down.has(id);
  node.leaderOf = () => ({ node: hexId(leader), term: term(4), keys: 0 });
  const info = (of = client) => infoOf(of.ask("INFO", "replication"));
  const roles = (of = client) => [info(of)["role"], (of.ask("ROLE") as Shown[])[0], field(of.ask("HELLO"), "role")];
  const sentinel = (subcommand: string) => client.ask("SENTINEL", subcommand, "mymaster") as Shown[];
  return { node, client, another, down, info, roles, sentinel };
}

const MASTER = ["master", "master", "master"];
const REPLICA = ["slave", "slave", "replica"];

test("the elected node is a master, and lists the RESP ports of its replicas", () => {
  const { client, down, info, roles, sentinel } = start(1);
  down.add(hexId(2));
  expect(roles()).toEqual(MASTER);
  expect(info()).toMatchObject({
    connected_slaves: "1",
    slave0: expect.stringMatching(/^ip=c,port=6381,state=online/),
  });
  expect(client.ask("ROLE")).toEqual(["master", 10, [["c", "6381", "9"]]]);
  expect(field(sentinel("MASTER"), "num-slaves")).toBe("2");
  const names = ["name", "flags", "master-host", "master-link-status"];
  expect(sentinel("REPLICAS").map((one) => names.map((name) => field(one, name)))).toEqual([
    ["b:6380", "s_down,slave,disconnected", "a", "err"],
    ["c:6381", "slave", "a", "ok"],
  ]);
});

test("the master counts no more replicas than WAIT can confirm", () => {
  expect(start(1, {}, ["a", "b", "c", "d", "e"]).info()["connected_slaves"]).toBe("2");
});

test("another node is a replica that accepts writes, except on its cluster port", () => {
  const { client, another, info, roles, sentinel } = start(2);
  expect(roles()).toEqual(REPLICA);
  expect(info()).toMatchObject({ master_host: "b", master_port: "6380", master_link_status: "up" });
  expect(client.ask("ROLE")).toEqual(["slave", "b", 6380, "connected", expect.any(Number)]);
  expect(sentinel("GET-MASTER-ADDR-BY-NAME")).toEqual(["b", "6380"]);
  expect(client.ask("INCR", "counter")).toBe(1);
  expect(roles(another(true))).toEqual(MASTER);
});

test("by default, every node is a master", () => {
  expect(start(2, { reportedRole: undefined }).roles()).toEqual(MASTER);
});

test.each(["during an election", "on a master that is cut off"])(
  "%s, a node is a replica and names another node",
  (when) => {
    const isCutOff = when !== "during an election";
    const { node, down, info, roles, sentinel } = start(isCutOff ? 1 : 2, { closeWhenCutOff: true });
    expect(sentinel("GET-MASTER-ADDR-BY-NAME")).not.toBe(null);
    down.add(hexId(2));
    Object.assign(node, { isCutOff });
    expect(roles()).toEqual(REPLICA);
    expect(info()).toMatchObject({ master_host: "?", master_link_status: "down" });
    const named = [1, 2].map(() => sentinel("GET-MASTER-ADDR-BY-NAME")[0]);
    expect(named).toEqual(["c", "b"]);
    expect(sentinel("REPLICAS")).toEqual([]);
  },
);
