/** The copy to a replaced node keeps to its rate limit, and shows its progress. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";

const MIB = 1024 * 1024;
const PATIENT = { timeout: 60_000, interval: 250 };

test("the copy to a replaced node keeps to its limit, and shows its progress until the limit is lifted", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const { host, httpPort } = cluster.node("node-1");
  const flags = ["--host", host, "--http-port", `${httpPort}`];
  const client = await dial(cluster, "node-1");
  for (let key = 0; key < 24; key += 1) await ask(client, "SET", `k${key}`, "x".repeat(MIB));
  expect(await ask(client, "CONFIG", "SET", "replica-copy-rate", "50")).toContain("at least 262144");
  expect(await ask(client, "CONFIG", "SET", "replica-copy-rate", "256kb")).toBe('"OK"');

  await cluster.kill("node-3");
  const directory = join(cluster.data, "node-3");
  rmSync(directory, { recursive: true });
  await expect.poll(() => sherd("cluster", "replace", "node-3", ...flags), PATIENT).toMatchObject({ code: 0 });
  cluster.spawn("node-3");
  const wait = new SherdProcess(["wait", "--ready", ...flags]);
  onTestFinished(async () => void (await wait.signal("SIGKILL")));
  const line = /Copy of shard 1 from (node-\d) to node-3: [\d.]+ MiB of about 2\d MiB at \d+ KiB\/s, (\d+[ms] )+left/;
  await expect.poll(() => wait.output, PATIENT).toMatch(line);
  // The cluster map and the coordinator do not wait for the shard.
  await expect.poll(async () => (await cluster.status()).copies.map(({ name }) => name), PATIENT).toEqual(["shard 1"]);
  const { output } = await sherd("status", ...flags);
  expect(output).toMatch(line);
  const sender = cluster.node(line.exec(output)![1]!);
  const metrics = await (await fetch(`http://${sender.host}:${sender.httpPort}/metrics`)).text();
  expect(metrics).toMatch(/^sherd_copy_remaining_seconds\{shard="1",peer="node-3",phase="copying"\} \d/m);

  // A host agent reads the progress of a starting node from its run file.
  await cluster.kill("node-3");
  cluster.spawn("node-3");
  await expect.poll(() => readFileSync(join(directory, "run.json"), "utf8"), PATIENT).toMatch(/"receivedBytes": [1-9]/);

  await ask(client, "CONFIG", "SET", "replica-copy-rate", "0");
  expect(await wait.exited).toMatchObject({ code: 0 });
  expect((await cluster.status()).copies).toEqual([]);
});
