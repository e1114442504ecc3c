import { expect, onTestFinished, test } from "vitest";
import { ClusterConnections } from "./cluster.ts";
import { keySlot } from "./protocol/index.ts";
import { array, bulk, FakeServer, OK, slotsReply } from "./testing/fake-server.ts";

const KEY = Buffer.from("k");
const NOPERM = "-NOPERM no\r\n";
const restricted = (id?: string): Replies => ({
  CLUSTER: NOPERM,
  HELLO: id ? array(bulk("cluster_id"), bulk(id)) : "-ERR syntax\r\n",
});
const withoutTopology = (id: string): Replies => ({ ...restricted(id), CLUSTER: "-CLUSTERDOWN no topology\r\n" });
const named = (id: string): Replies => ({ HELLO: array(bulk("cluster_id"), bulk(id)) });
const FOREIGN = { CLUSTER: slotsReply([0, 16_383, 1]).replace("id", "xy") };
type Replies = Record<string, string>;

/** The seed redirects to the announced server. Both are nodes of one cluster, unless their replies are replaced. */
async function redirecting(kind: string, ofSeed: Replies, ofAnnounced: Replies) {
  const usual = (name: string): string => (name === "CLUSTER" ? slotsReply([0, 16_383, announced.port]) : OK);
  const announced: FakeServer = await FakeServer.start(([name = ""], connection) => {
    if (name !== "QUIT") return ofAnnounced[name] ?? usual(name);
    connection.close();
    return undefined;
  });
  const seed = await FakeServer.start(([name = ""]) =>
    name === "SET" ? `-${kind} ${keySlot(KEY)} 127.0.0.1:${announced.port}\r\n` : (ofSeed[name] ?? usual(name)),
  );
  const seeds = [{ host: "127.0.0.1", port: seed.port }];
  const cluster = new ClusterConnections({ seeds, retryMsMax: 1, connection: { password: "pw", database: 1 } });
  onTestFinished(async () => {
    cluster.destroy();
    await Promise.all([seed.stop(), announced.stop()]);
  });
  return { cluster, announced };
}

test.for<[string, string, Replies, Replies]>([
  ["MOVED", "another cluster", {}, FOREIGN],
  ["ASK", "another cluster", {}, FOREIGN],
  ["MOVED", "a single Redis", {}, { CLUSTER: "-ERR This instance has cluster support disabled\r\n" }],
  ["MOVED", "a server that hides its slots", {}, restricted()],
  ["MOVED", "another cluster, for a restricted user", restricted("a"), restricted("b")],
  ["MOVED", "another cluster's node without a topology", named("a"), withoutTopology("b")],
  ["MOVED", "a server that does not restrict the user", restricted(), FOREIGN],
])("%s is not followed to %s", async ([kind, , ofSeed, ofAnnounced]) => {
  const { cluster, announced } = await redirecting(kind, ofSeed, ofAnnounced);
  await expect(cluster.call(KEY, ["SET", KEY, "v"])).rejects.toMatchObject({
    outcome: "not-done",
    message: expect.stringContaining("the cluster announces this address, but"),
  });
  expect(announced.commands).not.toContain("SET k v");
});

test.for(["a", undefined])("a user without CLUSTER SLOTS follows MOVED in a cluster with the id %s", async (id) => {
  const { cluster } = await redirecting("MOVED", restricted(id), restricted(id));
  expect(await cluster.call(KEY, ["SET", KEY, "v"])).toBe("OK");
});

test("MOVED is followed to a node of the cluster that cannot give its topology", async () => {
  const { cluster } = await redirecting("MOVED", named("a"), withoutTopology("a"));
  expect(await cluster.call(KEY, ["SET", KEY, "v"])).toBe("OK");
});

test("an address is checked again after a reconnection", async () => {
  const replies: Replies = {};
  const { cluster } = await redirecting("MOVED", {}, replies);
  expect(await cluster.call(KEY, ["SET", KEY, "v"])).toBe("OK");
  Object.assign(replies, FOREIGN);
  await expect(cluster.call(KEY, ["QUIT"])).rejects.toThrow("SHERD_CLIENT_LOST");
  await expect(cluster.call(KEY, ["SET", KEY, "v"])).rejects.toThrow("another cluster replies there");
});
