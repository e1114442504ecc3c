/** Scripts may pass data in KEYS, on a shard and on the coordinator. */
import { connect } from "@sherd/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";

const DATA = "x".repeat(40_000);
const LENGTH = "return #KEYS[1]";
const LIBRARY = `#!lua name=data
redis.register_function{function_name='length', callback=function(keys) return #keys[1] end, flags={'no-writes'}}`;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.shared({ nodes: 2, replicas: 1, shards: 2 });
});
afterAll(() => cluster.dispose());

test.for(["node-1", "node-2"])("%s runs scripts with data in KEYS, on a shard and on the coordinator", async (name) => {
  const client = await dial(cluster, name);
  await ask(client, "HELLO", "3");
  expect(await ask(client, "CLIENT", "TRACKING", "ON", "NOLOOP")).toBe('"OK"');
  await ask(client, "FUNCTION", "LOAD", "REPLACE", LIBRARY);
  const scripts = { EVAL: LENGTH, EVALSHA: await ask(client, "SCRIPT", "LOAD", LENGTH), FCALL: "length" };
  for (const keys of [
    ["1", DATA],
    ["3", DATA, "a", "b"],
  ]) {
    for (const [command, script] of Object.entries(scripts)) {
      for (const suffix of ["", "_RO"]) {
        expect(await ask(client, command + suffix, script, ...keys)).toBe("40000");
        await ask(client, "MULTI");
        await ask(client, command + suffix, script, ...keys);
        expect(await ask(client, "EXEC")).toBe("[40000]");
      }
    }
    expect(await ask(client, "EVAL", "return redis.call('get', KEYS[1])", ...keys)).toContain(
      "key is 40000 bytes long",
    );
  }
});

test("the client library and gRPC may pass data in KEYS", async () => {
  const { host, clusterPort, grpcPort } = cluster.firstNode;
  await using client = await connect({ addresses: [`${host}:${clusterPort}`] });
  expect(await client.command(["EVAL", LENGTH, "1", DATA])).toBe(40_000);
  const grpc = new SherdClient(`${host}:${grpcPort}`);
  onTestFinished(() => grpc.close());
  const words = ["EVAL", "return #KEYS[1] + 1", "1", DATA].map((word) => Buffer.from(word));
  expect(JSON.stringify(await grpc.call("Command", { words }))).toContain("40001");
});

test("paged-scans applies to scripts and transactions", async () => {
  const client = await dial(cluster, "node-1");
  await ask(client, "EVAL", "for i = 1, 3000 do redis.call('set', i, 1) end", "0");
  for (const [value, size] of Object.entries({ yes: 1_000, no: 3_000 })) {
    expect(await ask(client, "CONFIG", "SET", "paged-scans", value)).toBe('"OK"');
    for (const command of ["EVAL", "EVAL_RO"])
      expect(await client.call([command, "return #redis.call('scan', 0)[2]", "0"])).toBeCloseTo(size, -1);
    await ask(client, "MULTI");
    await ask(client, "SCAN", "0");
    const [[, keys]] = (await client.call(["EXEC"])) as [[unknown, unknown[]]];
    expect(keys.length).toBeCloseTo(size, -1);
  }
});

test("a script over several shards is refused if its messages would not fit into the commit record", async () => {
  const client = await dial(cluster, "node-1");
  const script =
    "local text = string.rep('x', 8e6) for i = 1, 34 do redis.call('publish', 'c', text) end redis.call('incr', KEYS[1])";
  expect(await ask(client, "EVAL", script, "4", "n1", "n2", "n3", "n4")).toContain("its reply and messages");
  expect(await ask(client, "EXISTS", "n1")).toBe("0");
});
