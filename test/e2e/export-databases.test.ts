import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { readStore, Store } from "../../packages/server/src/cli/data/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

test("an export finds the databases of shards whose leaders move to another node while it runs", async () => {
  const cluster = await TestCluster.start({ shards: 6 });
  const address = { host: "127.0.0.1", port: cluster.node("node-1").respPort };
  const databases = Array.from({ length: 16 }, (_, database) => database);
  const node = await RespConnection.open(address);
  onTestFinished(() => node.destroy());
  for (const database of databases) {
    await node.call(["SELECT", `${database}`]);
    expect(await node.call(["SET", `key${database}`, "v"])).toBe("OK");
  }
  const shardsOfNode3 = async (): Promise<number> =>
    [...(await cluster.leaders()).values()].filter((name) => name === "node-3").length;
  await cluster.terminate("node-3");
  await eventually("the others to lead", 60_000, async () => ((await shardsOfNode3()) === 0 ? true : undefined));

  const store = await Store.open(address, { timeoutMs: 60_000, notify: () => undefined });
  onTestFinished(() => store.destroy());
  const exported: number[] = [];
  await readStore(store, {
    leaveOut: (key) => Promise.reject(new Error(key.reason)),
    async take(records) {
      exported.push(...records.map(({ database }) => database));
      if (records[0]?.database !== 0) return;
      await cluster.start("node-3");
      await eventually("node-3 to lead again", 60_000, async () => ((await shardsOfNode3()) >= 2 ? true : undefined));
    },
  });
  expect(exported).toEqual(databases);
});
