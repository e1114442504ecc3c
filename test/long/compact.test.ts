/** `sherd cluster compact` converts the SSTables of all nodes, in both directions. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { textOf } from "../../packages/server/src/platform/leveldb/testing/values.ts";
import { TestCluster } from "../harness/cluster.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { expectEqualReplicas } from "../harness/verify.ts";

const KEYS = Array.from({ length: 2_000 }, (_, n) => `key:${n}`);
const VALUE_BYTES = 4_000;

/** The size of the node's SSTables, relative to that of the values. */
function shareOf(cluster: TestCluster, name: string): number {
  const store = join(cluster.dataOf(name), "store");
  const tables = readdirSync(store).filter((file) => file.endsWith(".ldb"));
  const sizes = tables.map((file) => statSync(join(store, file), { throwIfNoEntry: false })?.size ?? 0);
  return sizes.reduce((sum, size) => sum + size, 0) / (KEYS.length * VALUE_BYTES);
}

test("`sherd cluster compact` follows the setting on all nodes, and names a node that it has missed", async () => {
  const cluster = await TestCluster.start({ shards: 2 });
  const { host, respPort: port, httpPort } = cluster.node("node-1");
  const redis = new Redis({ host, port });
  onTestFinished(() => redis.disconnect());
  const compact = (...args: string[]) => sherd("cluster", "compact", "--http-port", `${httpPort}`, ...args);
  const share = (name: string) => expect.poll(() => shareOf(cluster, name), { timeout: 10_000 });
  await Promise.all(KEYS.map((key) => redis.set(key, textOf(key, VALUE_BYTES))));
  expect(await compact()).toMatchObject({ code: 0 });
  for (const name of cluster.names) await share(name).toBeLessThan(0.5);

  await redis.config("SET", "table-compression", "no");
  expect(await compact()).toMatchObject({ code: 0, output: expect.stringMatching(/node-3: .* before, .* now/) });
  for (const name of cluster.names) await share(name).toBeGreaterThan(1);

  await redis.config("SET", "table-compression", "yes");
  await cluster.kill("node-3");
  expect(await compact()).toMatchObject({ code: 1, output: expect.stringContaining("INCOMPLETE: node-3") });
  await share("node-2").toBeLessThan(0.5);
  await cluster.start("node-3");
  await waitUntilHealthy(cluster);
  expect(await compact()).toMatchObject({ code: 0 });
  await share("node-3").toBeLessThan(0.5);
  await expectEqualReplicas(cluster);
  expect(await redis.mget(KEYS)).toEqual(KEYS.map((key) => textOf(key, VALUE_BYTES).toString()));

  expect(await compact("--stop")).toMatchObject({ code: 0, output: expect.stringContaining("no compaction") });
  const events = await sherd("events", "--kind", "compaction", "--port", `${port}`);
  expect(events.output).toMatch(/SHERD.COMPACT STOP.*SHERD.COMPACT START/s);
  await redis.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@admin");
  await redis.auth("app", "secret");
  await expect(redis.call("SHERD.COMPACT", "START")).rejects.toThrow(/^NOPERM/);
});
