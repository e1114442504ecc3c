/** A cluster forms only with a permit, so that nodes which have all lost their data never serve an empty one. */
import { readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { printedPlan, sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { parseClusterFile } from "../../packages/server/src/planning/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { type Run, run } from "../harness/external-programs.ts";
import { askRaw } from "../harness/proxy.ts";

const PATIENCE = { timeout: 60_000 };

test("planned nodes wait for a permit, and wait again when all their volumes are missing", async () => {
  const cluster = await TestCluster.create({ preset: "redis" });
  const planned = parseClusterFile(await printedPlan("--nodes", "a=127.0.0.1"), "sherd plan");
  cluster.writeFile({ ...cluster.file, begun: planned.begun });
  const incr = (): Promise<string | undefined> =>
    askRaw({ host: "127.0.0.1", port: cluster.firstNode.respPort }, "INCR invoice");
  const startAndWait = async (): Promise<void> => {
    for (const name of cluster.names) cluster.spawn(name);
    for (const name of cluster.names)
      await expect.poll(() => cluster.log(name), PATIENCE).toMatch(/has no permit.*mount the volumes.*sherd permit/);
    await expect(incr()).rejects.toThrow("ECONNREFUSED");
    await expect
      .poll(() => sherd("status", "--http-port", `${cluster.firstNode.httpPort}`), PATIENCE)
      .toEqual({ code: 2, output: expect.stringMatching(/has no data.*permit.*mount the volumes/s) });
  };
  await startAndWait();
  await cluster.permit();
  await Promise.all(cluster.names.map((name) => cluster.process(name).ready));
  expect(await incr()).toBe(":1");
  expect(readdirSync(cluster.data).sort()).toEqual(cluster.names);
  const again = await sherd("permit", "--cluster", cluster.clusterFile, "--data", cluster.data);
  expect(again).toEqual({ code: 1, output: expect.stringContaining("No permit was written") });

  await cluster.killAll();
  renameSync(cluster.data, `${cluster.data}-unmounted`);
  await startAndWait();

  await cluster.killAll();
  rmSync(cluster.data, { recursive: true });
  renameSync(`${cluster.data}-unmounted`, cluster.data);
  await cluster.startAll();
  expect(await incr()).toBe(":2");
});

test("`startNode` refuses a directory that has kept only its cluster file", async () => {
  const data = newDirectory();
  const program = fileURLToPath(new URL("programs/embed-once.mjs", import.meta.url));
  const embed = (): Promise<Run> => run(process.execPath, [program], { env: { EMBED_ONCE: `${data} 0 0 0 0 0` } });
  expect(await embed()).toMatchObject({ code: 0 });
  rmSync(join(data, "node-1"), { recursive: true });
  expect(await embed()).toEqual({
    code: 1,
    output: expect.stringMatching(/has no data.*has no permit.*restore a backup/),
  });
});
