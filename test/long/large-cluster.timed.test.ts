/**
 * 24 real nodes bootstrap, grow, lose a zone and restart without losing a write. It prints what each phase costs (needs
 * `chromium`). `SHERD_TEST_NODES` sets the size, to a multiple of 6 from 12 on.
 *
 * Loopback addresses stand in for six hosts.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { cpuSecondsOf, memoryMib, printedPlan, sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { PORT_NAMES } from "../../packages/server/src/planning/cluster-file.ts";
import { type ClusterFile, parseClusterFile } from "../../packages/server/src/planning/index.ts";
import { allGroupsOf, type ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { card, go, openUrl, useBrowser } from "../harness/console.ts";
import { UniqueWrites } from "../harness/unique-writes.ts";

const HOSTS = ["a", "b", "c", "d", "e", "f"].map((name, at) => `${name}=127.0.0.${at + 2}`);
const NODES = Number(process.env["SHERD_TEST_NODES"] ?? 24);
const PER_HOST = NODES / HOSTS.length;
const SHARDS = 3 * NODES;
/** The shards, the meta group and the coordinator's group. */
const GROUPS = SHARDS + 2;
const QUIESCE_MS = 10_000;
const SAMPLE_MS = 10_000;
const POLLING = { timeout: 60_000, interval: 500 };

useBrowser();

async function phase(name: string, run: () => Promise<object | void>): Promise<void> {
  const startMs = performance.now();
  const details = await run();
  console.log(
    JSON.stringify({ phase: name, seconds: Math.round((performance.now() - startMs) / 100) / 10, ...details }),
  );
}

async function succeed(...args: string[]): Promise<string> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
  return output;
}

const ask = ({ firstNode }: TestCluster, ...args: string[]): Promise<string> =>
  succeed(...args, "--host", firstNode.host, "--http-port", `${firstNode.httpPort}`);

const settle = (cluster: TestCluster): Promise<string> => ask(cluster, "wait", "--ready", "--timeout", "400");

/** Returns a function that installs the result of `sherd plan`, on the cluster's free ports, and starts the new nodes. */
function plannerOf(cluster: TestCluster): (...flags: string[]) => Promise<void> {
  const free = [...cluster.file.nodes];
  return async (...flags) => {
    const file: ClusterFile = parseClusterFile(await printedPlan(...flags), "sherd plan");
    const nodes = file.nodes.map((node) => {
      const ports = cluster.isRunning(node.name) ? node : free.pop();
      return { ...node, ...Object.fromEntries(PORT_NAMES.map((which) => [which, ports?.[which]])) };
    });
    cluster.writeFile({ ...file, nodes });
    if (!flags.includes("--extend")) await cluster.permit();
    await startStopped(cluster);
  };
}

async function startStopped(cluster: TestCluster): Promise<void> {
  await Promise.all(cluster.names.filter((name) => !cluster.isRunning(name)).map((name) => cluster.start(name)));
  await settle(cluster);
}

async function idleCostOf({ pids }: TestCluster): Promise<object> {
  await sleep(QUIESCE_MS);
  const before = cpuSecondsOf(pids);
  await sleep(SAMPLE_MS);
  const mean = (sum: number): number => Number((sum / pids.length).toFixed(1));
  return {
    cpuPercentPerNode: mean((100 * (cpuSecondsOf(pids) - before)) / (SAMPLE_MS / 1_000)),
    residentMibPerNode: mean(pids.reduce((sum, pid) => sum + memoryMib(pid, "VmRSS"), 0)),
  };
}

async function showConsole({ firstNode }: TestCluster, unreachable: number): Promise<void> {
  const page = await openUrl(`http://${firstNode.host}:${firstNode.httpPort}/#/cluster`);
  await expect.poll(() => page.locator(".grid i.leader").count(), POLLING).toBe(GROUPS);
  await expect
    .poll(async () => (await card(page, "Nodes").innerText()).split("unreachable").length - 1, POLLING)
    .toBe(unreachable);
  await checkLayout(page, `large-${unreachable}-down`);
  await go(page, "Overview");
  await expectText(page.locator(".tiles"), `${SHARDS} of ${SHARDS}`);
  await checkLayout(page, `large-${unreachable}-down-overview`);
  await page.goto("about:blank");
}

function checkPlacement({ nodes, groups }: ClusterStatus): void {
  const zones = new Map(nodes.map(({ name, zone }) => [name, `${zone}`]));
  for (const { replicas } of groups.filter(({ slots }) => slots.length > 0))
    expect(replicas.map(({ node }) => `${zones.get(node)}`).sort()).toEqual(["x", "y", "z"]);
  expect(nodes.filter(({ state, replicas }) => state === "ready" && replicas >= (3 * SHARDS) / NODES)).toHaveLength(
    NODES,
  );
}

test(`a cluster grows to ${NODES} nodes, loses a zone and is restarted, and no acknowledged write is lost`, async () => {
  const cluster = await TestCluster.create({ nodes: NODES });
  const plan = plannerOf(cluster);
  await phase("bootstrap", async () => {
    const layout = ["--nodes", HOSTS.join(), "--zones", "x,y,z,x,y,z", "--shards", `${SHARDS}`];
    await plan(...layout, "--nodes-per-host", `${PER_HOST - 1}`);
    return { nodes: cluster.names.length, shards: SHARDS };
  });
  const founders = cluster.names;
  const writes = new UniqueWrites(cluster.connect(), 200);
  await phase("growth", async () => {
    await plan("--extend", cluster.clusterFile, "--nodes-per-host", `${PER_HOST}`);
    const status = JSON.parse(await ask(cluster, "status", "--json")) as ClusterStatus;
    checkPlacement(status);
    const added = status.nodes.filter(({ name }) => !founders.includes(name));
    return { nodes: NODES, moved: added.reduce((sum, { replicas }) => sum + replicas, 0) };
  });
  await phase("status", async () => ({ lines: (await ask(cluster, "status")).split("\n").length }));
  await phase("console", () => showConsole(cluster, 0));
  const zone = (await cluster.status()).nodes.filter((node) => node.zone === "z");
  await phase("loss of a zone", async () => {
    await Promise.all(zone.map(({ name }) => cluster.kill(name)));
    const ledGroups = async () =>
      allGroupsOf(await cluster.status()).filter(({ leader }) => leader !== undefined).length;
    await expect.poll(ledGroups, POLLING).toBe(GROUPS);
    return { lost: zone.length };
  });
  await phase("console without the zone", () => showConsole(cluster, zone.length));
  await phase("verification without the zone", async () => ({ verified: await writes.stopAndVerify() }));
  const laterWrites = new UniqueWrites(cluster.connect(), 200, "later");
  await phase("return of the zone", () => startStopped(cluster));
  await phase("rolling restart", async () => {
    for (const name of cluster.names) {
      expect(await cluster.terminate(name)).toMatchObject({ code: 0 });
      await cluster.start(name);
    }
    await settle(cluster);
  });
  await phase("verification", async () => ({
    verified: (await laterWrites.stopAndVerify()) + (await writes.stopAndVerify()),
  }));
  checkPlacement(JSON.parse(await ask(cluster, "status", "--json")) as ClusterStatus);
  await phase("idle", () => idleCostOf(cluster));
}, 1_200_000);
