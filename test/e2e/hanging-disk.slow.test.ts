import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { utf8Bytes } from "../../packages/server/src/core/base/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newNamespace } from "../harness/network/namespace.ts";
import { eventually } from "../harness/wait.ts";

const PRELOADED = fileURLToPath(new URL("programs/hanging-disk.mjs", import.meta.url));

/** A node whose log hangs as soon as `hang` is called: the next write keeps a thread of the process in the kernel. */
async function startNode(
  wrapper: readonly string[] = [],
): Promise<{ process: SherdProcess; cluster: TestCluster; hang: () => void }> {
  const cluster = await TestCluster.create({ nodes: 1 });
  const [when, pipe] = [join(cluster.directory, "hang"), join(cluster.directory, "pipe")];
  execFileSync("mkfifo", [pipe]);
  const environment = [`NODE_OPTIONS=--import=${PRELOADED}`, `HANG_WHEN=${when}`, `HANG_PIPE=${pipe}`];
  const args = ["node", "--cluster", cluster.clusterFile, "--name", "node-1", "--data", cluster.data];
  const process = new SherdProcess(args, [...wrapper, "env", ...environment]);
  onTestFinished(async () => void (await process.signal("SIGKILL")));
  await process.ready;
  const hang = (): void => {
    writeFileSync(when, "");
    cluster.connect().send(utf8Bytes("key"), ["SET", "key", "value"], () => {});
  };
  return { process, cluster, hang };
}

test("a node whose disk hangs reports that and exits, although one of its threads is still writing", async () => {
  const { process, cluster, hang } = await startNode();
  hang();
  expect(await process.exited).toEqual({ code: null, signal: "SIGKILL" });
  expect(process.output).toMatch(/SHERD_DISK_HANGS: A write to log\/\S+ has been running for \d+ ms/);
  expect(cluster.log("node-1").trimEnd().split("\n").at(-1)).toContain('"code":"SHERD_DISK_HANGS"');
});

test("as the first process of a container, which cannot kill itself, it exits too", async (context) => {
  // This skips the test on a host that permits no namespaces.
  await newNamespace(context);
  const { process, cluster, hang } = await startNode(["unshare", "--pid", "--kill-child", "--mount-proc"]);
  await expect.poll(() => cluster.log("node-1"), { timeout: 60_000 }).toMatch(/"pid":1\b/);
  hang();
  expect(await process.exited).toEqual({ code: 1, signal: null });
  expect(process.output).toContain("SHERD_DISK_HANGS");
});

test("a second signal stops the node at once, even if its disk hangs", async () => {
  const { process, hang } = await startNode();
  hang();
  await eventually("the node to notice", 60_000, () => process.output.includes("a log write is slow") || undefined);
  // Signals that closely follow the first count as the same one, so keep sending them.
  const signals = setInterval(() => void process.signal("SIGTERM"), 100);
  expect(await process.exited).toEqual({ code: null, signal: "SIGKILL" });
  clearInterval(signals);
  expect(process.output).toContain("stopped immediately by a second SIGTERM");
});
