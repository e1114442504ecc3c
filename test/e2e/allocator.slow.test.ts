import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { SHERD_CLI } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const canRestartItself = process.platform === "linux" && "execve" in process;

test.runIf(canRestartItself).each([
  [{}, "262144"],
  [{ MALLOC_MMAP_THRESHOLD_: "999999" }, "999999"],
])(
  "a node that is started by hand with %o runs with the threshold %s, under its process id",
  async (given, expected) => {
    const cluster = await TestCluster.create({ nodes: 1, shards: 1 });
    const args = ["node", "--cluster", cluster.clusterFile, "--name", "node-1", "--data", cluster.data];
    const node = spawn(process.execPath, [SHERD_CLI, ...args], { env: given, stdio: "ignore" });
    const exited = once(node, "exit");
    onTestFinished(() => void node.kill("SIGKILL"));
    const { host, httpPort } = cluster.firstNode;
    const isReady = () =>
      fetch(`http://${host}:${httpPort}/readyz`).then(
        ({ ok }) => ok || undefined,
        () => undefined,
      );
    await eventually("the node to be ready", 60_000, isReady);
    expect(readFileSync(`/proc/${node.pid}/environ`, "latin1").split("\0")).toContain(
      `MALLOC_MMAP_THRESHOLD_=${expected}`,
    );
    node.kill("SIGTERM");
    expect(await exited).toEqual([0, null]);
  },
);

test.each(["sherd.service", "sherd@.service"])("%s has the same settings, for older versions of Node", (name) => {
  const { ALLOCATOR_SETTINGS } = createRequire(import.meta.url)("../../packages/server/bin/allocator.cjs");
  const settings = Object.entries(ALLOCATOR_SETTINGS).map((setting) => setting.join("="));
  const lines = readFileSync(new URL(`../../deploy/${name}`, import.meta.url), "utf8").split("\n");
  expect(lines).toContain(`Environment=${settings.join(" ")}`);
});
