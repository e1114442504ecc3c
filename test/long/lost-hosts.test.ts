/**
 * Nine nodes on three hosts lose each host in turn with its disks, and no acknowledged write.
 *
 * Loopback addresses stand in for the hosts.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterConnections } from "@sherd/client";
import { freePortRange, permit, printedPlan, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { PORT_NAMES } from "../../packages/server/src/planning/cluster-file.ts";
import {
  type ClusterFile,
  type ClusterFileNode,
  DEFAULT_PORTS,
  parseClusterFile,
} from "../../packages/server/src/planning/index.ts";
import { Forwarders } from "../harness/forwarders.ts";
import { replaceMachine, waitUntilSpread } from "../harness/hosts.ts";
import { Load } from "../harness/load.ts";
import { UniqueWrites } from "../harness/unique-writes.ts";

const HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
const PER_HOST = 3;
const SHARDS = [1, 2, 3, 4, 5, 6];

const plan = async (...flags: string[]): Promise<ClusterFile> =>
  parseClusterFile(await printedPlan(...flags), "sherd plan");

/** Plans a new cluster, and moves its ports to free ones, with room for further nodes. */
async function planOnFreePorts(...flags: string[]): Promise<ClusterFile> {
  const file = await plan(
    "--nodes",
    HOSTS.map((host, at) => `${"abc"[at]}=${host}`).join(","),
    "--shards",
    `${SHARDS.length}`,
    ...flags,
  );
  const first = await freePortRange(PORT_NAMES.length * PER_HOST);
  const nodes = file.nodes.map((node) => ({
    ...node,
    ...Object.fromEntries(
      PORT_NAMES.map((which, at) => [which, first + at * PER_HOST + node[which] - DEFAULT_PORTS[which]]),
    ),
  }));
  return { ...file, nodes };
}

/** Runs nodes as the systemd template does: those of a host share the cluster file and the parent of their directories. */
class Hosts {
  readonly #directory = mkdtempSync(join(tmpdir(), "sherd-hosts-"));
  readonly #processes = new Map<string, SherdProcess>();
  readonly path = join(this.#directory, "cluster.json");
  nodes: readonly ClusterFileNode[] = [];

  constructor() {
    onTestFinished(async ({ task }) => {
      for (const [name, node] of this.#processes) {
        if (task.result?.state === "fail") console.error(`--- ${name}\n${node.output}`);
        await node.signal("SIGKILL");
      }
      rmSync(this.#directory, { recursive: true });
    });
  }

  async create(file: ClusterFile): Promise<void> {
    writeFileSync(this.path, JSON.stringify(file));
    for (const host of HOSTS) await permit(this.path, join(this.#directory, host));
    await this.start(file);
  }

  /** Installs the file, and starts those of the wanted nodes that are not running. */
  async start(file: ClusterFile, wanted = file.nodes): Promise<void> {
    writeFileSync(this.path, JSON.stringify(file));
    this.nodes = file.nodes;
    for (const { name, host } of wanted.filter((node) => !this.#processes.has(node.name))) {
      const flags = ["--cluster", this.path, "--name", name, "--data", join(this.#directory, host), "--supervised"];
      this.#processes.set(name, new SherdProcess(["node", ...flags]));
    }
    await Promise.all([...this.#processes.values()].map(({ ready }) => ready));
  }

  async stop(name: string, signal: NodeJS.Signals): Promise<void> {
    await this.#processes.get(name)?.signal(signal);
    this.#processes.delete(name);
  }

  async lose(host: string): Promise<void> {
    await Promise.all(this.nodes.filter((node) => node.host === host).map(({ name }) => this.stop(name, "SIGKILL")));
    rmSync(join(this.#directory, host), { recursive: true });
  }
}

/** Starts the cluster under load. `prepare` returns its final file, and then the `lost` hosts are replaced in turn. */
async function loseHosts(
  initial: ClusterFile,
  lost: readonly string[],
  prepare: (hosts: Hosts) => Promise<ClusterFile>,
): Promise<void> {
  const hosts = new Hosts();
  await hosts.create(initial);
  const connections = new ClusterConnections({
    seeds: initial.nodes.map(({ host, clusterPort: port }) => ({ host, port })),
  });
  const load = new Load(
    { file: initial, connect: () => connections, forwarders: () => new Forwarders(() => hosts.nodes) },
    2,
    20,
  );
  onTestFinished(() => load.abandon());
  load.start();
  const writes = new UniqueWrites(connections);
  const file = await prepare(hosts);
  expect(file.nodes).toHaveLength(HOSTS.length * PER_HOST);
  for (const host of lost) {
    const survivor = file.nodes.find((node) => node.host !== host) as ClusterFileNode;
    await load.acknowledge(300);
    await hosts.lose(host);
    await load.everyShardWrites(SHARDS);
    await replaceMachine(host, survivor);
    await hosts.start(file);
    await waitUntilSpread(survivor, file.nodes.length);
  }
  await load.stop();
  await writes.stopAndVerify();
  await load.verify(connections);
  expect(load.violations).toEqual([]);
}

test("nine planned nodes lose each host in turn with its disks, and nothing acknowledged is lost", async () => {
  const file = await planOnFreePorts("--nodes-per-host", `${PER_HOST}`);
  await loseHosts(file, HOSTS, async () => file);
}, 900_000);

test("three nodes without declared machines are extended to nine, which survive the loss of a host", async () => {
  const planned = await planOnFreePorts();
  const old = { ...planned, nodes: planned.nodes.map((node) => ({ ...node, machine: undefined })) };
  await loseHosts(old, HOSTS.slice(0, 1), async (hosts) => {
    const file = await plan("--extend", hosts.path, "--nodes-per-host", `${PER_HOST}`);
    for (const node of old.nodes) {
      await hosts.stop(node.name, "SIGTERM");
      await hosts.start(file, [node]);
    }
    await hosts.start(file);
    await waitUntilSpread(file.nodes[0] as ClusterFileNode, file.nodes.length);
    return file;
  });
}, 900_000);
