import { fileURLToPath } from "node:url";
import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { utf8Bytes } from "../../packages/server/src/core/base/index.ts";
import { TestCluster } from "../harness/cluster.ts";

const PRELOADED = fileURLToPath(new URL("programs/detach-at-exit.mjs", import.meta.url));

test("a node that writes, flushes and runs scripts detaches no buffer, which would slow all of it down", async () => {
  const cluster = await TestCluster.create({ nodes: 1 });
  const args = ["node", "--cluster", cluster.clusterFile, "--name", "node-1", "--data", cluster.data];
  const node = new SherdProcess(args, ["env", `NODE_OPTIONS=--import=${PRELOADED}`]);
  onTestFinished(async () => void (await node.signal("SIGKILL")));
  await node.ready;
  const client = cluster.connect();
  const keys = Array.from({ length: 200 }, (_, n) => `key:${n}`);
  const replies = await Promise.all(keys.map((key) => client.call(utf8Bytes(key), ["SET", key, "v".repeat(20_000)])));
  expect(new Set(replies)).toEqual(new Set(["OK"]));
  expect(await client.call(utf8Bytes("key:1"), ["EVAL", "return redis.call('strlen', KEYS[1])", "1", "key:1"])).toBe(
    20_000,
  );
  await node.signal("SIGTERM");
  expect(node.output).toContain("Invalidating protector cell ArrayBufferDetaching");
});
