/** A transfer into a store that evicts keys succeeds only if all keys stay. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";

const KEYS = 4_000;
const VALUE = "v".repeat(1_000);
const names = Array.from({ length: KEYS }, (_, at) => `key:${at}`);
const result = (code: number, text: RegExp) => ({ code, output: expect.stringMatching(text) });

async function filledCluster() {
  const cluster = await TestCluster.start({ shards: 2 });
  const { respPort: port } = cluster.firstNode;
  const [node, file] = [await RespConnection.open({ host: "127.0.0.1", port }), join(newDirectory(), "keys.jsonl")];
  onTestFinished(() => node.destroy());
  await Promise.all(names.map((name) => node.call(["SET", name, VALUE])));
  const at = ["--port", `${port}`];
  expect(await sherd("export", file, ...at)).toMatchObject({ code: 0 });
  const limit = async (ceiling: string): Promise<void> => {
    expect(await node.call(["CONFIG", "SET", "max-data-size", ceiling, "maxmemory-policy", "allkeys-lru"])).toBe("OK");
    await cluster.awaitPropagation();
  };
  return { node, file, at, limit, port };
}

test("an import or a restore fails if the cluster evicts keys, and succeeds if they fit", async () => {
  const { node, file, at, limit } = await filledCluster();
  for (const command of ["import", "restore"]) {
    await node.call(["FLUSHALL"]);
    await limit("2mb");
    expect(await sherd(command, file, ...at)).toEqual(result(2, /has evicted at least.*Raise max-data-size/s));
    await limit("6mb");
    expect(await sherd(command, file, ...at, "--skip-existing")).toMatchObject({ code: 0 });
    expect(await node.call(["DBSIZE"])).toBe(KEYS);
  }

  // The replay suspends expiry, which also postpones the evictions. Its last writes may or may not be refused.
  const commands = join(newDirectory(), "commands.aof");
  const set = (name: string): string => `*3\r\n$3\r\nSET\r\n$${name.length}\r\n${name}\r\n$1000\r\n${VALUE}\r\n`;
  writeFileSync(commands, names.map(set).join(""));
  await node.call(["FLUSHALL"]);
  await limit("4100000");
  expect(await sherd("import", commands, ...at)).toEqual(result(2, /(OOM|would evict keys).*max-data-size/s));
  await limit("6mb");
  expect(await sherd("import", commands, ...at)).toMatchObject({ code: 0 });
  expect(await node.call(["DBSIZE"])).toBe(KEYS);
}, 180_000);

test.skipIf(REDIS_PROGRAMS.length === 0)("a copy fails if Redis evicts keys, and succeeds if they fit", async () => {
  const { port } = await filledCluster();
  const redis = await startRedis(REDIS_PROGRAMS[0], ["--maxmemory", "3mb", "--maxmemory-policy", "allkeys-lru"]);
  const copy = () => sherd("copy", "--from", `redis://127.0.0.1:${port}`, "--to", `redis://127.0.0.1:${redis.port}`);
  expect(await copy()).toEqual(result(2, /has evicted at least.*Raise maxmemory/s));
  await redis.connection.call(["CONFIG", "SET", "maxmemory", "100mb"]);
  expect(await copy()).toMatchObject({ code: 0 });
  expect(await redis.connection.call(["DBSIZE"])).toBe(KEYS);
});
