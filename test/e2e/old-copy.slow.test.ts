import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { RespConnection } from "@sherd/client";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const CLI = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));
const WAIT_MS = 60_000;
const sherd = (...args: string[]) => spawnSync(process.execPath, [CLI, ...args], { encoding: "utf8" });

/** Copies the directory of a node that is stopped or paused. The result puts the copy back. */
function copyDirectory(cluster: TestCluster, name: string): () => void {
  const [directory, copy] = [cluster.dataOf(name), join(cluster.data, "copy")];
  cpSync(directory, copy, { recursive: true, filter: (path) => !path.endsWith("/lock") });
  return () => {
    rmSync(directory, { recursive: true });
    renameSync(copy, directory);
  };
}

/** The command is repeated while the node starts or the shard elects a leader. */
const set = (cluster: TestCluster, name: string, key: string): Promise<true> =>
  eventually(`SET ${key}`, WAIT_MS, async () => {
    const { host, respPort } = cluster.node(name);
    const connection = await RespConnection.open({ host, port: respPort });
    return (await connection.call(["SET", key, "1"]).finally(() => connection.close())) === "OK" || undefined;
  });

test("a copy from an earlier run is refused however often it is started", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  await cluster.kill("node-2");
  const restore = copyDirectory(cluster, "node-2");
  for (let starts = 0; starts < 2; starts += 1) {
    await cluster.start("node-2");
    // A node is ready once it has a quorum, but both other nodes must have seen this start.
    await cluster.awaitPropagation();
    await cluster.kill("node-2");
  }
  restore();

  // The second of these starts has the number 3, so the other nodes would accept it.
  for (const reason of [/has seen start 3/, /at an earlier start/]) {
    const node = cluster.spawn("node-2");
    expect(await Promise.race([node.exited, node.ready.then(() => "it started")])).toEqual({ code: 3, signal: null });
    expect(node.output).toContain("SHERD_DATA_OLDER_COPY");
    expect(node.output).toMatch(reason);
  }
});

test("after a copy has formed a quorum with a lagging node, the status says so, both sides are saved, and either can be chosen", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, fixedLeaders: true });
  const intact = await cluster.leaderOf(1);
  const [restored, lagging] = cluster.names.filter((name) => name !== intact) as [string, string];
  await cluster.kill(lagging);
  // If the copy forgot an election of the meta group, that group could split too, and nothing could be listed.
  await eventually("new leaders", WAIT_MS, async () => {
    const { ok, groups, coordinator } = await cluster.status();
    return (ok && [...groups, coordinator].every((one) => (one?.leader ?? lagging) !== lagging)) || undefined;
  });
  process.kill(cluster.process(restored).pid, "SIGSTOP");
  const restore = copyDirectory(cluster, restored);
  process.kill(cluster.process(restored).pid, "SIGCONT");
  const keys = ["lost-1", "lost-2", "lost-3"];
  for (const key of keys) await set(cluster, intact, key);
  await cluster.kill(intact);
  await cluster.kill(restored);
  restore();
  cluster.spawn(restored);
  cluster.spawn(lagging);
  await set(cluster, lagging, "later");
  cluster.spawn(intact);
  await eventually("the split", WAIT_MS, async () => {
    const { ok, nodes } = await cluster.status();
    return (ok && nodes.some(({ problems }) => problems.some(({ kind }) => kind === "replica-diverged"))) || undefined;
  });

  const status = sherd("status", "--http-port", String(cluster.node(lagging).httpPort));
  expect(status.stdout).toMatch(/SHERD_REPLICA_DIVERGED.*sherd export FILE --data/);
  expect(status.status).toBe(1);
  const http = ["--http-port", String(cluster.node(lagging).httpPort)];
  const resp = ["--port", String(cluster.node(lagging).respPort)];
  await eventually("the listed split", WAIT_MS, async () =>
    (await cluster.status()).comparison?.mismatches.find(({ group, outcome }) => group === 1 && outcome === "split"),
  );
  const listed = sherd("cluster", "verify", "--list", ...http);
  expect(listed.stdout).toContain(`SPLIT: a replica on ${intact}`);
  expect(listed.stdout).toContain(`the history of shard 1 has split: the replica on ${intact}`);
  expect(listed.status).toBe(1);
  const metrics = await fetch(`http://127.0.0.1:${cluster.node(intact).httpPort}/metrics`);
  expect(await metrics.text()).toMatch(/^sherd_replica_diverged\{.*shard="1".*\} 1$/m);
  const exported = (name: string, ...source: string[]): string[] | undefined => {
    const file = join(cluster.data, name);
    expect(sherd("export", file, ...source)).toMatchObject({ status: 0 });
    return readFileSync(file, "utf8")
      .match(/lost-\d|later/g)
      ?.sort();
  };
  expect(exported("running.jsonl", ...resp)).toEqual(["later"]);
  await cluster.kill(restored);
  const plan = sherd("cluster", "recover", "--lost", restored, "--http-port", String(cluster.node(lagging).httpPort));
  expect(plan.stdout).toContain(`WARNING: ${intact} has a diverged replica of shard 1`);
  await cluster.start(restored);
  await cluster.kill(intact);
  expect(exported("stopped.jsonl", "--data", cluster.dataOf(intact))).toEqual(keys);

  expect(sherd("cluster", "replace", intact, ...http)).toMatchObject({ status: 0 });
  renameSync(cluster.dataOf(intact), join(cluster.data, "diverged"));
  await cluster.start(intact);
  expect(exported("chosen-running.jsonl", ...resp)).toEqual(["later"]);
  const connection = await RespConnection.open({ host: "127.0.0.1", port: cluster.node(lagging).respPort });
  expect(await connection.call(["DEL", "later"]).finally(() => connection.close())).toBe(1);
  expect(sherd("import", join(cluster.data, "stopped.jsonl"), "--replace", ...resp)).toMatchObject({ status: 0 });
  expect(exported("chosen-stopped.jsonl", ...resp)).toEqual(keys);
  expect(sherd("cluster", "verify", "--acknowledge", ...http)).toMatchObject({ status: 0 });
  expect(sherd("cluster", "verify", "--list", ...http)).toMatchObject({ status: 0, stdout: "No mismatches.\n" });
});
