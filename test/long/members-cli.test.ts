/** The command line reports draining, removal and a missing quorum correctly. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const FREE_PORTS = ["resp", "cluster", "grpc", "peer", "http"].flatMap((name) => [`--${name}-port`, "0"]);

test("a node is drained and removed: wait --ready waits for the moves, and nothing is shown as an error", async () => {
  const data = mkdtempSync(join(tmpdir(), "sherd-members-"));
  const launcher = new SherdProcess(["start", "--data", data, "--nodes", "4", "--shards", "2", ...FREE_PORTS]);
  onTestFinished(async () => {
    await launcher.signal("SIGTERM");
    rmSync(data, { recursive: true, force: true });
  });
  const port = await eventually("the launcher to be ready", 60_000, () => {
    if (!launcher.running) throw new Error(launcher.output);
    return /--http-port (\d+)/.exec(launcher.output)?.[1];
  });
  const ask = async (...args: string[]): Promise<string> => {
    const { code, output } = await sherd(...args, "--http-port", port);
    expect(code, output).toBe(0);
    return output;
  };

  await ask("cluster", "drain", "node-4");
  await ask("wait", "--ready");
  const drained = await ask("status");
  expect(drained).toMatch(/^node-4 +ready, drained +0 +0 /m);
  expect(drained).not.toMatch(/being moved|WARNING/);

  await ask("cluster", "remove", "node-4");
  await ask("wait", "--ready");
  expect(await ask("status")).not.toContain("node-4");
  await expect.poll(() => launcher.output).toContain("node-4 was removed from the cluster and stays stopped");
  expect(launcher.output).not.toMatch(/error|will not be restarted/);
});

test("without a quorum, each command says so and none blames the version or the data", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const { host, httpPort, respPort } = cluster.node("node-1");
  const http = ["--host", host, "--http-port", `${httpPort}`];
  const replicaLevels = async (): Promise<unknown> => {
    const { groups } = (await (await fetch(`http://${host}:${httpPort}/status`)).json()) as { groups: object[] };
    return groups;
  };
  const newest = { level: (await cluster.status()).nodes[0]?.levels?.newest };
  // The groups are the meta group, the shard and the coordinator.
  await expect.poll(replicaLevels).toMatchObject([newest, newest, newest]);
  await Promise.all([cluster.kill("node-2"), cluster.kill("node-3")]);
  await expect.poll(async () => (await cluster.status()).groups.some(({ leader }) => leader !== undefined)).toBe(false);

  const [replace, token, upgrade, status, check] = await Promise.all([
    sherd("cluster", "replace", "node-2", ...http),
    sherd("cluster", "token", ...http),
    sherd("cluster", "upgrade", "--finish", ...http),
    sherd("status", ...http),
    sherd("check", "--host", host, "--port", `${respPort}`),
  ]);
  const noQuorum =
    /^Nothing was changed: the cluster map has no quorum.*\(node-2, node-3\)\..*sherd cluster recover.*\n$/;
  expect(replace).toEqual({ code: 1, output: expect.stringMatching(noQuorum) });
  expect(token).toEqual({ code: 1, output: expect.stringMatching(noQuorum) });
  expect(upgrade).toEqual({ code: 0, output: expect.stringContaining("is enabled") });
  expect(status).toEqual({ code: 1, output: expect.not.stringContaining("upgrade") });
  expect(check).toEqual({ code: 1, output: expect.stringContaining("found the store unavailable") });
});
