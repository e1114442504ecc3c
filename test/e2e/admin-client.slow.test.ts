import { expect, onTestFinished, test, vi } from "vitest";
import { adminClient } from "../../packages/server/src/cli/admin/client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { reportOf } from "../harness/reports.ts";

test("commands find the cluster in SHERD_URL, print JSON, and outlive the node that is removed", async () => {
  const cluster = await TestCluster.start({ nodes: 2, shards: 1, replicas: 1 });
  await cluster.awaitPropagation();
  const [staying, leaving] = cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`);
  vi.stubEnv("SHERD_URL", `sherd://${leaving},${staying}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const client = adminClient({ url: `${leaving}` }, "reads");
  const before = await client.status();

  expect(await reportOf("cluster verify")).toMatchObject({ code: 0, check: { complete: true }, mismatches: [] });
  expect(await reportOf("cluster remove other")).toMatchObject({ code: 1, ok: false, problem: expect.any(String) });
  expect(await reportOf("cluster remove node-2")).toMatchObject({
    code: 0,
    nodes: ["node-2"],
    err: expect.stringContaining(`Using the cluster at ${leaving},${staying}, from SHERD_URL.`),
  });
  await cluster.process("node-2").exited;
  const after = await client.statusWithin(30_000);
  expect(after.nodes.map(({ name }) => name)).toEqual(["node-1"]);
  expect(after.clusterId).not.toBe(before.clusterId);
  expect(await reportOf("cluster upgrade")).toMatchObject({ code: 0, state: "finished", nodes: [{ name: "node-1" }] });
});
