import { Client, credentials, status } from "@grpc/grpc-js";
import { RespConnection } from "@sherd/client";
import { Cluster, Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { expect, onTestFinished, test } from "vitest";
import { askCluster } from "../../packages/server/src/cli/admin/ask-status.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ADMIN, ALICE, AUTHORIZATION, admitting, ask, dial, see, startWithUsers } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

const BOB = { username: "bob", password: "pw" } as const;

/** The methods that all client libraries have in common. */
interface Store {
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<string | null>;
}

test("a password that was set while a node was down is required there too, even while the node is isolated", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3 });
  expect(await ask(await dial(cluster, "node-3"), "SET", "a", "x")).toBe('"OK"');
  await cluster.kill("node-3");
  const admin = await dial(cluster, "node-1");
  expect(await ask(admin, "ACL", "SETUSER", "default", ">secret")).toBe('"OK"');
  await cluster.killAll();

  // node-3 starts alone, with its state from before the password was set.
  cluster.spawn("node-3");
  const unauthenticated = await eventually("node-3 to listen", 60_000, () =>
    dial(cluster, "node-3").catch(() => undefined),
  );
  expect(await ask(unauthenticated, "AUTH", "default", "")).toMatch(/^-LOADING /);
  // A node that is cut off may close a connection whose command it has refused.
  for (const command of [
    ["GET", "a"],
    ["SET", "a", "y"],
    ["CONFIG", "GET", "*"],
    ["ACL", "LIST"],
    ["CLUSTER", "SLOTS"],
  ]) {
    expect(await ask(await dial(cluster, "node-3"), ...command), command.join(" ")).toMatch(/^-LOADING /);
  }
  const { host, grpcPort } = cluster.node("node-3");
  const client = new Client(`${host}:${grpcPort}`, credentials.createInsecure());
  onTestFinished(() => client.close());
  const key = Buffer.from([0x0a, 1, 0x61]);
  const same = (bytes: Buffer): Buffer => bytes;
  const code = await new Promise((resolve) => {
    client.makeUnaryRequest("/KVStore/Get", same, same, key, (error) => resolve(error?.code));
  });
  expect(code).toBe(status.UNAVAILABLE);

  // A node that is cut off keeps a connection that has sent nothing.
  const quiet = await dial(cluster, "node-3");

  // Once it reaches the other nodes, it learns of the password.
  await Promise.all(["node-1", "node-2"].map((name) => cluster.start(name)));
  await eventually("node-3 to want the password", 60_000, async () => {
    expect(await ask(await dial(cluster, "node-3"), "GET", "a")).toBe("-NOAUTH Authentication required.");
    return true;
  });
  expect(await ask(unauthenticated, "GET", "a").catch(String)).toMatch(/^-NOAUTH |SHERD_CLIENT_LOST/);
  expect(await ask(quiet, "GET", "a")).toBe("-NOAUTH Authentication required.");
  expect(await ask(quiet, "AUTH", "secret")).toBe('"OK"');
  expect(await ask(quiet, "GET", "a")).toBe("x");
});

test("ioredis, node-redis and HTTP work with a user, and a user that is deleted is disconnected on all nodes", async () => {
  const cluster = await startWithUsers(3);
  const { host, respPort, clusterPort, httpPort } = cluster.node("node-2");
  const admin = await dial(cluster, "node-2", ADMIN);
  await ask(admin, "ACL", "SETUSER", "alice", "on", ">pw", "~app:*", "+@all", "-@admin");
  await see(cluster, ALICE, cluster.names);
  const plain = new Redis({ host, port: respPort, ...ALICE });
  const routed = new Cluster([{ host, port: clusterPort }], { redisOptions: ALICE, slotsRefreshTimeout: 10_000 });
  const url = (port: number): string => `redis://alice:pw@${host}:${port}`;
  const client = await createClient({ url: url(respPort) }).connect();
  const spread = await createCluster({ rootNodes: [{ url: url(clusterPort) }], defaults: ALICE }).connect();
  onTestFinished(async () => {
    plain.disconnect();
    routed.disconnect();
    client.destroy();
    spread.destroy();
  });
  const keys = Array.from({ length: 20 }, (_, at) => `app:${at}`);
  const stores = [plain, routed, client, spread] as unknown as Store[];
  for (const [at, one] of stores.entries()) {
    for (const key of keys) {
      await one.set(key, `${at}`);
      expect(await one.get(key)).toBe(`${at}`);
    }
    await expect(one.get("other")).rejects.toThrow("NOPERM");
  }
  await expect.poll(() => askCluster(host, httpPort, { authorization: AUTHORIZATION })).toMatchObject({ ok: true });
  await expect(askCluster(host, httpPort)).rejects.toThrow(/requires a valid user name and password/);
  for (const path of ["/metrics", "/status"]) {
    expect((await fetch(`http://${host}:${httpPort}${path}`)).status).toBe(401);
    expect(
      (await fetch(`http://${host}:${httpPort}${path}`, { headers: { authorization: AUTHORIZATION } })).status,
    ).toBe(200);
  }

  await ask(admin, "ACL", "SETUSER", "bob", "on", ">pw", "~app:*", "+@all", "-@admin");
  await see(cluster, BOB, cluster.names);
  const open = await Promise.all(cluster.names.map((name) => dial(cluster, name, BOB)));
  expect(await ask(open[1] as RespConnection, "SET", "app:1", "x")).toBe('"OK"');
  expect(await ask(open[1] as RespConnection, "SET", "other", "x")).toBe("-NOPERM No permissions to access a key");
  expect(await ask(await dial(cluster, "node-3", ADMIN), "ACL", "DELUSER", "bob")).toBe("1");
  await eventually("all connections to be closed", 60_000, () => open.every(({ closed }) => closed) || undefined);
  expect(await admitting(cluster, BOB)).toEqual([]);
});
