/**
 * JSON commands agree with Kvrocks, and work through any node, across shards, and with events and users. Documents of
 * 64 MiB and of depth 128 survive a restart (needs `kvrocks`).
 */
import { fileURLToPath } from "node:url";
import { Client, credentials } from "@grpc/grpc-js";
import { loadSync, type MethodDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { compareWithKvrocks, HAS_KVROCKS, startKvrocks } from "../harness/kvrocks-json.ts";
import { keysOfShards } from "../harness/load.ts";

const MIB = 1 << 20;
const TIMEOUT_MS = 300_000;
const DEEPEST = "[".repeat(128) + "]".repeat(128);

function plain(value: RespValue): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString();
  if (value instanceof RespError) return value.message;
  return Array.isArray(value) ? value.map(plain) : value;
}

/** Connects to a node. The messages that the node pushes are added to `pushes`. */
function open(cluster: TestCluster, name = "node-1", pushes: unknown[] = []): (line: string) => Promise<unknown> {
  const { host, respPort: port } = cluster.node(name);
  const connection = new RespConnection({
    host,
    port,
    connectTimeoutMs: TIMEOUT_MS,
    replyTimeoutMs: TIMEOUT_MS,
    onPush: ({ items }) => pushes.push(plain(items)),
  });
  onTestFinished(() => connection.destroy());
  return async (line) => plain(await connection.call(line.split(" ")));
}

function overGrpc(cluster: TestCluster, line: string): Promise<unknown> {
  const proto = fileURLToPath(new URL("../../packages/server/proto/sherd.proto", import.meta.url));
  const store = loadSync(proto)["sherd.v1.Store"] as ServiceDefinition;
  const { path, requestSerialize, responseDeserialize } = store["Command"] as MethodDefinition<object, object>;
  const client = new Client(`127.0.0.1:${cluster.firstNode.grpcPort}`, credentials.createInsecure());
  onTestFinished(() => client.close());
  const words = line.split(" ").map((word) => Buffer.from(word));
  return new Promise((resolve) => {
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, { words }, (error, reply) =>
      resolve(error ?? reply),
    );
  });
}

describe("on three nodes", () => {
  let cluster: TestCluster;
  let [a, b] = ["", ""];
  beforeAll(async () => {
    cluster = await TestCluster.shared({ shards: 2 });
    [a = "", b = ""] = keysOfShards(cluster.file, 1).map(({ key }) => key);
    return () => cluster.dispose();
  });

  test.each([2, 3])("replies have the form of RESP%i on every node, in transactions and in scripts", async (resp) => {
    const [sum, type] = resp === 2 ? ["[2,null]", "array"] : [[2, null], ["array"]];
    for (const name of cluster.names) {
      const ask = open(cluster, name);
      await ask(`hello ${resp}`);
      expect(await ask(`json.mset ${a} $ [1,true] ${b} $ [] ${a} $[0] 2`)).toBe("OK");
      expect([await ask(`json.numincrby ${a} $[*] 0`), await ask(`json.type ${a}`)]).toEqual([sum, type]);
      for (const other of [a, b]) {
        for (const line of ["multi", `json.numincrby ${a} $[*] 0`, `json.type ${other}`]) await ask(line);
        expect(await ask("exec")).toEqual([sum, type]);
        const calls = "redis.call('json.numincrby',KEYS[1],'$[*]',0),redis.call('json.type',KEYS[2])";
        expect(await ask(`eval return{${calls}} 2 ${a} ${other}`)).toEqual(["[2,null]", "array"]);
        expect(await ask(`eval redis.setresp(3)return{${calls}} 2 ${a} ${other}`)).toEqual([[2], ["array"]]);
      }
    }
  });

  test("JSON.MSET is atomic across shards, and gRPC gets the form of RESP2", async () => {
    const ask = open(cluster);
    await ask(`json.mset ${a} $ 1 ${b} $ 2`);
    expect(await ask(`json.mset ${a} $ 3 ${b} $.x.y 4`)).toContain("cannot be created");
    expect(await ask(`json.mget ${a} ${b} none ${a} .`)).toEqual(["1", "2", null, "1"]);
    expect(await overGrpc(cluster, `json.numincrby ${a} $ 1`)).toEqual({ value: { data: Buffer.from("[2]") } });
    await ask(`json.set ${a} $ ${DEEPEST}`);
    await ask(`json.set ${a} $ ${"[".repeat(40)}${"]".repeat(40)}`);
    expect(await overGrpc(cluster, `json.resp ${a}`)).toHaveProperty("value.list");
  });

  test("changes cause keyspace events and invalidations", async () => {
    const pushes: string[][] = [];
    const [ask, listener] = [open(cluster), open(cluster, "node-2", pushes)];
    for (const name of cluster.names) await open(cluster, name)("config set notify-keyspace-events KAn");
    for (const line of ["hello 3", "client tracking on", "json.get e", "multi", "subscribe __keyspace@0__:e", "exec"])
      await listener(line);
    const changes =
      `set e $ [1,true,""]|mset e [0] 2|merge e [0] 3|numincrby e [0] 1|nummultby e [0] 2|toggle e [1]|strappend e [2] "x"|arrappend e $ 1|arrinsert e $ 0 1|arrpop e|arrtrim e $ 0 1|clear e|del e`.split(
        "|",
      );
    const withoutEffect = ["del e $.x", "toggle e $", "arrtrim e $ 0 -1", "set e $.x 1 xx", "set e $ x"];
    for (const change of changes) for (const line of [...withoutEffect, change]) await ask(`json.${line}`);
    const events = (): unknown[] => pushes.filter(([kind]) => kind === "message").map((message) => message[2]);
    await expect.poll(events).toEqual(["new", ...changes.map((change) => `json.${change.split(" ")[0]}`)]);
    await expect.poll(() => pushes).toContainEqual(["invalidate", ["e"]]);
  });

  test("ACL rules apply to the category and to each key, but not to paths", async () => {
    const ask = open(cluster);
    await ask("acl setuser documents on >secret ~own* %R~read* +@json");
    expect(await ask("auth documents secret")).toBe("OK");
    expect(await ask("json.mset own1 $ 1 own2 $ 2")).toBe("OK");
    expect(await ask("json.mget own1 read .")).toEqual(["1", null]);
    for (const line of ["get own1", "json.mset own1 $ 1 read $ 2", "json.mget own1 other .", "json.debug memory other"])
      expect(await ask(line), line).toMatch(/^NOPERM/);
  });
});

test.skipIf(!HAS_KVROCKS)(
  "random commands have the same replies and effects as in Kvrocks",
  { timeout: TIMEOUT_MS },
  () => compareWithKvrocks(),
);

test("documents of 64 MiB and of depth 128 can be edited, and survive a restart", { timeout: TIMEOUT_MS }, async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: () => ["--memory-mib", "2048"] });
  const items = Array.from({ length: 500_000 }, (_, id) => ({ id, price: id + 0.5, name: "n".repeat(90) }));
  const padding = "x".repeat(64 * MIB - JSON.stringify({ items, padding: "", count: 1 }).length);
  const textWith = (count: number): string => JSON.stringify({ items, padding, count });
  let ask = open(cluster);
  expect(await ask(`json.set large $ ${textWith(10)}`)).toContain(`${64 * MIB}`);
  expect(await ask(`json.set large $ ${textWith(1)}`)).toBe("OK");
  expect(await ask("json.numincrby large .count 8")).toBe("9");
  expect(await ask("json.numincrby large .count 1")).toContain(`${64 * MIB}`);
  expect(await ask(`json.set deep $ [${DEEPEST}]`)).toMatch(/^ERR.*128/);
  expect(await ask(`json.set deep $ ${DEEPEST}`)).toBe("OK");
  expect(await ask(`json.arrappend deep $${"[0]".repeat(127)} 7`)).toEqual([1]);

  await cluster.kill("node-1");
  await cluster.startAll();
  ask = open(cluster);
  await expect.poll(() => ask("exists large"), { timeout: TIMEOUT_MS }).toBe(1);
  expect((await ask("json.get large")) === textWith(9)).toBe(true);
  expect(await ask("json.get large $.items[?(@.id==499999)].price")).toBe("[499999.5]");
  expect(await ask("json.arrtrim large .items 1 -2")).toBe(499_998);
  expect(await ask("json.get deep")).toBe(DEEPEST.replace("[]", "[7]"));
  expect(JSON.stringify(await ask("json.resp deep"))).toBe(`${'["[",'.repeat(128)}7${"]".repeat(128)}`);
});

test.skipIf(!HAS_KVROCKS)(
  "a copy from Kvrocks takes its documents, and names its filters",
  { timeout: TIMEOUT_MS },
  async () => {
    const { kvrocks, port } = await startKvrocks();
    await kvrocks.ask(["json.set", "document", "$", '{"a":[1]}']);
    await kvrocks.ask(["bf.add", "filter", "a"]);
    const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
    const copy = await sherd("copy", "--from", `127.0.0.1:${port}`, "--to", `127.0.0.1:${cluster.firstNode.respPort}`);
    expect(copy).toMatchObject({ code: 1, output: expect.stringMatching(/has no command BF.SCANDUMP.*"filter"/) });
    expect(await open(cluster)("JSON.GET document")).toBe('{"a":[1]}');
  },
);
