/** Starts a cluster of one size with its proxies, and measures the rows on it. */
import { type ProcessCluster, ProxyProcess } from "@sherd/testkit";
import { metricsAt } from "../metrics.ts";
import { untilLevel } from "../published/level.ts";
import { withCluster } from "../with-cluster.ts";
import { MainThreadLimits } from "./cgroups.ts";
import { COMMAND_LOADS, fillSessions } from "./loads.ts";
import { openQueues } from "./queues.ts";
import { type Measurement, NODES_PER_SHARD } from "./results.ts";
import type { Route, Row } from "./rows.ts";
import { steadyRate, takeSample, underLoad } from "./sampling.ts";

export interface Plan {
  readonly rows: readonly Row[];
  readonly share: number;
  readonly seconds: number;
  /** The limit on a row's warm-up, per node. */
  readonly warmUpSecondsMax: number;
  readonly signal: AbortSignal;
}

interface Target {
  readonly cluster: ProcessCluster;
  readonly limits: MainThreadLimits;
  readonly proxies: readonly ProxyProcess[];
  /** Set for a cluster's first row, which warms up twice as long, because V8 has compiled nothing yet. */
  readonly isCold: boolean;
}

const APPLICATIONS_PER_SHARD = 2;
const WARM_UP_WINDOW = 4;
const WARM_UP_SAMPLES_MAX = 36;
/** Queues and batches adapt to the limit for this share of the measured time, before that begins. */
const SETTLING_SHARE = 1 / 3;
/** A short sample can overlap one more period of the limit. Beyond this share of it, the limit is not in force. */
const NODE_BUSY_MAX = 1.2;

/** The routes of a stage share their proxies, which then warm up only once. */
const STAGES: readonly { readonly routes: readonly Route[]; readonly proxyArgs?: readonly string[] }[] = [
  { routes: ["cluster"] },
  { routes: ["unordered"], proxyArgs: ["--ordered-pipelines", "no"] },
  { routes: ["slot"], proxyArgs: ["--ordered-pipelines", "slot"] },
  { routes: ["pool", "proxy"], proxyArgs: [] },
];

const applicationsOf = ({ file }: ProcessCluster): number => file.shards * APPLICATIONS_PER_SHARD;

async function requestsOf({ file }: ProcessCluster): Promise<{ coordinated: number; all: number }> {
  const sumOf = await metricsAt(file.nodes.map(({ httpPort }) => httpPort));
  return { coordinated: sumOf("sherd_coordinator_requests_total"), all: sumOf("sherd_commands_total") };
}

async function measureRow(row: Row, { cluster, limits, proxies, isCold }: Target, plan: Plan): Promise<Measurement> {
  const { nodes, shards } = cluster.file;
  const seeds = nodes.slice(0, applicationsOf(cluster)).map(({ clusterPort }) => clusterPort);
  const ports = row.route === "cluster" ? seeds : proxies.map(({ port }) => port);
  const proxyIds = proxies.map(({ pid }) => pid);
  const open = row.load === "bullmq" ? openQueues : COMMAND_LOADS[row.load];
  const atStart = await requestsOf(cluster);
  const workload = await open(row, nodes.length, ports);
  return underLoad(workload, plan.signal, async (rateOver) => {
    const stepSeconds = ((isCold ? 2 : 1) * plan.warmUpSecondsMax * nodes.length) / WARM_UP_SAMPLES_MAX;
    const { isLevel } = await untilLevel(() => rateOver(stepSeconds), WARM_UP_WINDOW, WARM_UP_SAMPLES_MAX);
    // The nodes are scraped outside the limit, because a scrape would use a noticeable part of it.
    const before = await requestsOf(cluster);
    limits.impose(cluster.pids, plan.share);
    const sample = await rateOver(plan.seconds * SETTLING_SHARE)
      .then(() =>
        takeSample(() => steadyRate(rateOver, plan.seconds, workload.callers), cluster.pids, proxyIds, plan.share),
      )
      .finally(() => limits.lift());
    const after = await requestsOf(cluster);
    if (sample.perSecond === 0) throw new Error("no operation has completed under the limit");
    if (Math.max(...sample.nodesBusy) > NODE_BUSY_MAX) throw new Error("the kernel has not enforced the CPU limit");
    if (shards === 1 && after.coordinated > atStart.coordinated)
      throw new Error(`the coordinator has run ${after.coordinated - atStart.coordinated} requests for a single shard`);
    const coordinatorShare = (after.coordinated - before.coordinated) / (after.all - before.all);
    return { ...sample, coordinatorShare: Number(coordinatorShare.toPrecision(3)), isLevel };
  });
}

/** Without `args`, it starts no proxy. */
async function withProxies(
  cluster: ProcessCluster,
  args: readonly string[] | undefined,
  use: (proxies: readonly ProxyProcess[]) => Promise<void>,
): Promise<void> {
  if (args === undefined) return use([]);
  const proxies: ProxyProcess[] = [];
  try {
    while (proxies.length < applicationsOf(cluster)) proxies.push(await ProxyProcess.spawn(cluster, { args }));
    await Promise.all(proxies.map(({ ready }) => ready));
    await use(proxies);
  } finally {
    await Promise.all(proxies.map((proxy) => proxy.signal("SIGTERM")));
  }
}

/** Passes each row's running measurement to `record`, which decides whether a failure ends the run. */
export async function measureCluster(
  nodes: number,
  plan: Plan,
  record: (row: Row, measuring: Promise<Measurement>) => Promise<void>,
): Promise<void> {
  const limits = new MainThreadLimits();
  await withCluster({ nodes, shards: nodes / NODES_PER_SHARD, preset: "redis" }, async (cluster) => {
    await fillSessions(cluster.firstNode.clusterPort);
    let measured = 0;
    for (const { routes, proxyArgs } of STAGES) {
      const rows = plan.rows.filter(({ route }) => routes.includes(route));
      if (rows.length === 0) continue;
      await withProxies(cluster, proxyArgs, async (proxies) => {
        for (const row of rows)
          await record(row, measureRow(row, { cluster, limits, proxies, isCold: measured++ === 0 }, plan));
      });
    }
  }).finally(() => limits.remove());
}
