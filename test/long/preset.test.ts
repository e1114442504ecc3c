/** Real nodes follow `--preset redis`, unless they have a mode of their own. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { run } from "../harness/external-programs.ts";

async function askAt({ host, respPort: port }: { host: string; respPort: number }, line: string): Promise<string> {
  const connection = await RespConnection.open({ host, port });
  return String(await ask(connection, line).finally(() => connection.destroy()));
}

const PRINT_MODE = fileURLToPath(new URL("../e2e/programs/print-mode.mjs", import.meta.url));
const BEHAVIOR = "CONFIG GET cluster-enabled ordered-pipelines";
const LIKE_REDIS = "cluster-enabled,no,ordered-pipelines,yes";
const LIKE_CLUSTER = "cluster-enabled,yes,ordered-pipelines,no";

async function operate({ firstNode }: TestCluster, line: string): Promise<string> {
  const { code, output } = await sherd(...line.split(" "), "--url", `127.0.0.1:${firstNode.respPort}`);
  expect(code, output).toBe(0);
  return output;
}
const SPLIT = "cluster reshard --shards 2 --dry-run";

test("a node's own mode wins over the preset, and the status shows the difference", async () => {
  const args = (name: string): string[] => (name === "node-2" ? ["--resp-port-mode", "cluster"] : []);
  const cluster = await TestCluster.start({ nodes: 2, preset: "redis", args });
  expect(await askAt(cluster.firstNode, BEHAVIOR)).toBe(LIKE_REDIS);
  expect(await askAt(cluster.node("node-2"), BEHAVIOR)).toBe("cluster-enabled,yes,ordered-pipelines,yes");
  expect(await operate(cluster, "status")).toContain("node-2: respPortMode is cluster here");
  expect(await operate(cluster, SPLIT)).not.toContain("CONFIG SET ordered-pipelines yes");

  await askAt(cluster.firstNode, "CONFIG SET resp-port-mode cluster ordered-pipelines no");
  expect(await askAt(cluster.firstNode, BEHAVIOR)).toBe(LIKE_CLUSTER);
  expect(await operate(cluster, "status")).not.toContain("respPortMode");
  expect(await operate(cluster, SPLIT)).toContain("CONFIG SET ordered-pipelines yes");
});

test("a preset that is added to the file, as by a Helm upgrade, changes no restarted or replaced node", async () => {
  const cluster = await TestCluster.start();
  cluster.writeFile({ ...cluster.file, preset: "redis", shards: 1 });
  await (await cluster.restart("node-2")).ready;
  await cluster.terminate("node-3");
  rmSync(cluster.dataOf("node-3"), { recursive: true });
  await operate(cluster, "cluster replace node-3");
  await cluster.start("node-3");
  for (const node of cluster.file.nodes) expect(await askAt(node, BEHAVIOR)).toBe(LIKE_CLUSTER);
  expect(cluster.log("node-2")).toContain("The preset has no effect");
});

test.for([{ preset: "redis" }, { respPortMode: "single" }] as const)(
  "data from startNode with %j keeps its mode",
  async (first) => {
    const data = mkdtempSync(join(tmpdir(), "sherd-preset-"));
    onTestFinished(() => rmSync(data, { recursive: true }));
    for (const options of [first, {}]) {
      const ended = await run(process.execPath, [PRINT_MODE, JSON.stringify({ data, respPort: 0, ...options })]);
      expect(ended).toMatchObject({ code: 0, output: "single\n" });
    }
  },
);
