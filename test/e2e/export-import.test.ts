import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { openSource, readStore, Store } from "../../packages/server/src/cli/data/index.ts";
import { valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { contentsOf, writeEveryType } from "../harness/every-type.ts";
import { startRedis } from "../harness/redis.ts";

/** Far enough from now that no key expires during a test. */
const EXPIRY_MS = Date.now() + 86_400_000;

let cluster: TestCluster;
let port = 0;
let node: RespConnection;

beforeAll(async () => {
  cluster = await TestCluster.shared();
  port = cluster.node("node-1").respPort;
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  expect(await node.call(["FLUSHALL"])).toBe("OK");
});

test("all databases are exported, imported and copied, each into its own", async () => {
  const select = async (number: string): Promise<void> => expect(await node.call(["SELECT", number])).toBe("OK");
  for (const number of ["0", "2", "15"]) {
    await select(number);
    expect(await node.call(["MSET", "same", number, `own ${number}`, "v"])).toBe("OK");
  }
  const directory = mkdtempSync(join(tmpdir(), "sherd-databases-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "all.jsonl");
  const at = ["--host", "127.0.0.1", "--port", `${port}`];
  const exported = await sherd("export", file, ...at);
  expect(exported, exported.output).toMatchObject({ code: 0, output: expect.stringContaining("exported 6 keys") });
  expect(await node.call(["FLUSHALL"])).toBe("OK");
  const imported = await sherd("import", file, ...at);
  expect(imported, imported.output).toMatchObject({ code: 0, output: expect.stringContaining("imported 6 keys") });
  for (const number of ["0", "2", "15"]) {
    await select(number);
    expect(await node.call(["DBSIZE"])).toBe(2);
    expect(await node.call(["GET", "same"])).toEqual(new Uint8Array(Buffer.from(number)));
  }
});

test("a snapshot has every type as commands have shown it, whatever is written afterwards", async () => {
  await writeEveryType(node, 1_000);
  expect(await node.call(["SWAPDB", "0", "3"])).toBe("OK");
  await node.call(["HSET", "expiring", "field", "value"]);
  await node.call(["HPEXPIRE", "expiring", "1", "FIELDS", "1", "field"]);
  const store = await Store.open({ host: "127.0.0.1", port }, { timeoutMs: 60_000, notify: () => undefined });
  onTestFinished(() => store.destroy());
  const scanned = await contentsOf((sink) => readStore(store, sink));
  const source = await openSource(store, { requiresSnapshot: "always" });
  expect(await node.call(["FLUSHALL"])).toBe("OK");
  expect(await node.call(["SET", "later", "value"])).toBe("OK");
  expect(scanned).toHaveLength(21);
  expect(await contentsOf((sink) => source.read(sink))).toEqual(scanned);
  await source.close();
  await expect(contentsOf((sink) => source.read(sink))).rejects.toThrow("SHERD_SNAPSHOT_LOST");
});

test.skipIf(valkeyVersion() === undefined)("from Valkey and back: hash fields with a TTL, and huge times", async () => {
  const { connection, port: from } = await startRedis("valkey-server");
  const fields = Array.from({ length: 9_000 }, (_, at) => [`field-${at}`, `${at}`]).flat();
  await connection.call(["HSET", "large", ...fields]);
  await connection.call(["HPEXPIREAT", "large", `${EXPIRY_MS}`, "FIELDS", "1", "field-8999"]);
  await connection.call(["HSET", "plain", "a", "1"]);
  await connection.call(["HSETEX", "small", "PXAT", `${EXPIRY_MS}`, "FIELDS", "1", "a", "1"]);
  await connection.call(["HSET", "small", "b", "2"]);
  await connection.call(["HSETEX", "late", "PXAT", `${2n ** 62n}`, "FIELDS", "1", "a", "1"]);
  await connection.call(["PEXPIREAT", "late", `${2n ** 63n - 1n}`]);
  const looks = [
    ["PEXPIRETIME", "late"],
    ["HPEXPIRETIME", "late", "FIELDS", "1", "a"],
    ["HLEN", "large"],
    ["HPEXPIRETIME", "large", "FIELDS", "2", "field-8999", "field-0"],
    ["HPEXPIRETIME", "small", "FIELDS", "2", "a", "b"],
    ["HPEXPIRETIME", "plain", "FIELDS", "1", "a"],
  ];
  const ends = [2 ** 53 - 2, [2 ** 53 - 2], 9_000, [EXPIRY_MS, -1], [EXPIRY_MS, -1], [-1]];
  expect(await sherd("copy", "--from", `127.0.0.1:${from}`, "--to", `127.0.0.1:${port}`)).toMatchObject({ code: 0 });
  expect(await Promise.all(looks.map((look) => node.call(look)))).toEqual(ends);
  await connection.call(["FLUSHALL"]);
  expect(await sherd("copy", "--from", `127.0.0.1:${port}`, "--to", `127.0.0.1:${from}`)).toMatchObject({ code: 0 });
  expect(await Promise.all(looks.map((look) => connection.call(look)))).toEqual(ends);
});

test("a backup after FLUSHALL keeps the good one and says so, unless that is overridden", async () => {
  const command = ["backup", newDirectory(), "--keep", "1", "--port", `${port}`];
  await node.call(["MSET", "a", "1", "b", "2"]);
  expect(await sherd(...command)).toMatchObject({ code: 0 });
  await node.call(["FLUSHALL"]);
  const { code, output } = await sherd(...command);
  expect([code, output]).toEqual([0, expect.stringMatching(/keys has fallen from 2 in sherd-\S+ to 0/)]);
  expect((await sherd(...command, "--allow-shrink")).output.match(/^removed /gm)).toHaveLength(2);
});
