/** A lost disk, and then every node in turn, is replaced while clients continue. */
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { SherdProcess } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ClusterPortClients } from "../harness/cluster-port-clients.ts";
import { Load } from "../harness/load.ts";
import { CONVERGENCE_TIMEOUT_MS, REPLICAS, runClusterCommand, waitUntilHealthy } from "../harness/members.ts";
import { MetaLeaderKiller } from "../harness/meta-leader-killer.ts";
import { eventually } from "../harness/wait.ts";

/** The test starts nodes twelve times and moves about thirty replicas, one after another. */
const TEST_MS_MAX = 1_800_000;
/** This pause limits the load to a few hundred commands per second, which is enough. */
const PAUSE_MS = 20;

test(
  "under load, one command brings a node with a lost disk back under its name",
  async () => {
    const cluster = await TestCluster.start({ shards: 3 });
    const load = new Load(cluster, 1, PAUSE_MS);
    load.start();
    const others = new ClusterPortClients(cluster);
    await load.acknowledge(200);
    // Move the directory away while the node runs, and kill the node before it notices.
    renameSync(cluster.dataOf("node-2"), `${cluster.dataOf("node-2")}.lost`);
    await cluster.kill("node-2");
    await runClusterCommand(cluster, "replace", "node-2");
    await cluster.start("node-2");
    await waitUntilHealthy(cluster);
    await load.acknowledge(200);
    await others.stop();
    expect(others.writes).toBeGreaterThan(0);
    expect(others.errors).toEqual([]);
    // The load reports every connection that broke with a write in flight.
    expect([...load.errors.keys()].filter((kind) => kind !== "SHERD_CLIENT_LOST")).toEqual([]);
    // With node-1 down, the new node is part of every quorum.
    await cluster.kill("node-1");
    await load.acknowledge(200);
    await load.stop();
    await load.verify(cluster.connect());
    expect(load.violations).toEqual([]);
    // The new membership is durable, so the cluster restarts with it.
    await cluster.kill("node-2");
    await cluster.kill("node-3");
    await cluster.startAll();
    await load.verify(cluster.connect());
    expect(load.violations).toEqual([]);
  },
  TEST_MS_MAX,
);

test(
  "a drained node has no data until it is assigned replicas again, and a long-dead node is replaced automatically",
  async () => {
    const cluster = await TestCluster.start({ nodes: 4, replicas: REPLICAS, shards: 3 });
    const load = new Load(cluster, 1, PAUSE_MS);
    load.start();
    await load.acknowledge(200);
    /** Waits until all replicas run and the node has some replicas, or none. */
    const waitForReplicas = (name: string, has: "some" | "none"): Promise<true> =>
      eventually(`${name} to have ${has}`, CONVERGENCE_TIMEOUT_MS, async () => {
        const { groups, nodes } = await cluster.status();
        const sound = groups.every(
          ({ leader, slots, replicas }) =>
            leader !== undefined &&
            (slots.length === 0 || replicas.length === REPLICAS) &&
            replicas.every(({ lag, stopped }) => lag !== undefined && !stopped),
        );
        const replicas = nodes.find((node) => node.name === name)?.replicas ?? 0;
        return sound && replicas > 0 === (has === "some") ? true : undefined;
      });
    await runClusterCommand(cluster, "drain", "node-2");
    await waitForReplicas("node-2", "none");
    await load.acknowledge(200);
    await runClusterCommand(cluster, "drain", "node-2", "--undo");
    await waitForReplicas("node-2", "some");
    expect([...load.errors.keys()]).toEqual([]);
    await runClusterCommand(cluster, "heal", "--replace-after", "10s");
    await cluster.kill("node-1");
    await waitForReplicas("node-1", "none");
    await load.acknowledge(200);
    await cluster.start("node-1");
    await waitForReplicas("node-1", "some");
    await load.stop();
    await load.verify(cluster.connect());
    expect(load.violations).toEqual([]);
  },
  TEST_MS_MAX,
);

test(
  "three nodes grow to five and shrink to three while the meta group's leader is killed every few seconds",
  async () => {
    const cluster = await TestCluster.start({ shards: 2 });
    const { nodes } = await TestCluster.plan({ nodes: 2 });
    const later = nodes.map((node, at) => ({ ...node, name: `new-${at + 1}`, joined: true }));
    cluster.writeFile({ ...cluster.file, nodes: [...cluster.file.nodes, ...later] });
    const load = new Load(cluster, 1, PAUSE_MS);
    load.start();
    await load.acknowledge(100);
    const kills = new MetaLeaderKiller(cluster);
    await Promise.all(later.map(({ name }) => cluster.start(name)));
    await waitUntilHealthy(cluster);
    const leaving = ["node-1", "node-3"];
    for (const name of leaving) await runClusterCommand(cluster, "remove", name);
    const names = cluster.names.filter((name) => !leaving.includes(name));
    await waitUntilHealthy(cluster, names);
    await kills.stop();
    await waitUntilHealthy(cluster, names);
    for (const name of leaving) {
      if (!cluster.isRunning(name)) cluster.spawn(name);
      expect((await cluster.process(name).exited).code).toBe(3);
    }
    await load.acknowledge(100);
    await load.stop();
    await load.verify(cluster.connect());
    console.log(`killed: ${kills.killed.join(" ")}; errors told: ${JSON.stringify([...load.errors])}`);
    expect(load.violations).toEqual([]);
    expect(kills.killed.length).toBeGreaterThan(1);
  },
  TEST_MS_MAX,
);

test(
  "under load, all original nodes are replaced by new ones without data loss",
  async () => {
    const cluster = await TestCluster.start({ shards: 3 });
    const first = cluster.names;
    const { nodes } = await TestCluster.plan({ nodes: 3 });
    const later = nodes.map((node, at) => ({ ...node, name: `new-${at + 1}`, joined: true }));
    cluster.writeFile({ ...cluster.file, nodes: [...cluster.file.nodes, ...later] });
    const load = new Load(cluster, 1, PAUSE_MS);
    load.start();
    await load.acknowledge(200);
    await Promise.all(later.map(({ name }) => cluster.start(name)));
    await waitUntilHealthy(cluster);
    for (const name of first) await runClusterCommand(cluster, "remove", name);
    await Promise.all(first.map((name) => cluster.process(name).exited));
    const names = later.map(({ name }) => name);
    await waitUntilHealthy(cluster, names);
    await load.acknowledge(200);
    await load.stop();
    await load.verify(cluster.connect());
    expect(load.violations).toEqual([]);
    expect([...load.errors.keys()]).toEqual([]);
    for (const name of first) rmSync(cluster.dataOf(name), { recursive: true });
    // The old hosts start with empty disks and a file that names the other nodes. They neither bootstrap nor are
    // admitted automatically.
    const end = async (processes: readonly SherdProcess[], exitCode: number): Promise<void> => {
      const codes = (await Promise.all(processes.map(({ exited: ended }) => ended))).map(({ code }) => code);
      expect(codes).toEqual(processes.map(() => exitCode));
    };
    await end(
      first.map((name) => cluster.spawn(name)),
      3,
    );
    expect(cluster.output(first[0] as string)).toMatch(/SHERD_DATA_EMPTIED: .*was removed/);
    // With the original cluster file they reach only each other. The markers next to their directories prevent a second
    // bootstrap.
    const old = join(cluster.directory, "old.json");
    writeFileSync(old, JSON.stringify({ ...cluster.file, nodes: cluster.file.nodes.slice(0, first.length) }));
    const startAgain = (): SherdProcess[] => {
      for (const name of first) rmSync(cluster.dataOf(name), { recursive: true });
      return first.map((name) => cluster.spawn(name, "--cluster", old));
    };
    startAgain();
    for (const name of first) {
      await expect
        .poll(() => cluster.log(name), { timeout: 60_000 })
        .toMatch(/cannot bootstrap a cluster: .*membership has changed/);
    }
    await Promise.all(first.map((name) => cluster.kill(name)));
    // On new disks, without the markers, they bootstrap a second cluster.
    const marks = readdirSync(cluster.data).filter((name) => name.startsWith("changed-"));
    expect(marks).toHaveLength(1);
    for (const mark of marks) rmSync(join(cluster.data, mark));
    const restarted = startAgain();
    await Promise.all(restarted.map(({ ready }) => ready));
    // No member of the real cluster joins the second one, which exits as soon as a member contacts its addresses.
    await cluster.kill("new-1");
    await cluster.start("new-1");
    await end(restarted, 3);
    expect(cluster.output(first[0] as string)).toMatch(/SHERD_(DATA_EMPTIED|NODE_REMOVED): /);
    await waitUntilHealthy(cluster, names);
    await load.verify(cluster.connect());
    expect(load.violations).toEqual([]);
  },
  TEST_MS_MAX,
);
