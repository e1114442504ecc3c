import { existsSync, readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { type ClusterSpec, ProcessCluster, printedPlan } from "@sherd/testkit";
import { MEMORY_BUDGET_BYTES_MIN } from "sherd/core/base";
import { needlessCoordination } from "./coordinator-use.ts";

interface ClusterOptions {
  readonly nodes?: number;
  readonly shards?: number;
  readonly replicas?: number;
  readonly preset?: "redis";
  /** A directory that is kept. If it holds the cluster of an earlier run, that cluster is started again. */
  readonly directory?: string | undefined;
  /** The path of another build's `bin/sherd.cjs`. */
  readonly cli?: string;
  /** The run adds a shard to its only one. Any other run with one shard fails if its load uses the coordinator. */
  readonly reshards?: boolean;
  /** Additional arguments for each node. */
  readonly args?: readonly string[];
}

/** Starts a cluster, of three nodes and five shards by default, runs `use` with it, and shuts it down. */
export async function withCluster<Result>(
  options: ClusterOptions,
  use: (cluster: ProcessCluster) => Promise<Result>,
): Promise<Result> {
  const { nodes = 3, shards = 5, replicas = Math.min(3, nodes), directory, cli, args = [] } = options;
  const planned = await ProcessCluster.plan({ nodes, shards, replicas, preset: options.preset });
  const file = {
    ...planned,
    assignment: await assignmentOf(planned),
    cluster: clusterIdIn(directory) ?? planned.cluster,
  };
  // The nodes share half of the host's memory, as under `sherd start`. A variable sets the budget, because an argument
  // can override it and older builds ignore it. With a given cache size, each node chooses a budget that fits it.
  const budgetMib = Math.floor(Math.max(totalmem() / 2 / nodes, MEMORY_BUDGET_BYTES_MIN) / 2 ** 20);
  const runner = args.includes("--cache-mib") ? [] : ["env", `SHERD_MEMORY_MIB=${budgetMib}`];
  const cluster = new ProcessCluster(file, { directory, args: () => args, cli: () => cli, runner: () => runner });
  try {
    await cluster.startAll();
    const result = await use(cluster);
    const isChecked = shards === 1 && cli === undefined && options.reshards !== true;
    const faults = isChecked ? await needlessCoordination(cluster) : [];
    if (faults.length > 0) throw new Error(faults.join("\n"));
    await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
    return result;
  } catch (error) {
    for (const name of cluster.names) process.stderr.write(cluster.output(name));
    throw error;
  } finally {
    await cluster.dispose();
  }
}

/** Returns the nodes on which `sherd plan` starts each group, if there is a choice. */
async function assignmentOf({ nodes, shards, replicas }: ClusterSpec): Promise<unknown> {
  if (nodes.length === replicas) return undefined;
  const hosts = nodes.map(({ name }, at) => `${name}=127.0.0.${at + 1}`).join(",");
  const output = await printedPlan("--nodes", hosts, "--shards", `${shards}`, "--replicas", `${replicas}`);
  return (JSON.parse(output) as { assignment?: unknown }).assignment;
}

/** Returns the id of the cluster that an earlier run has left in the directory. */
function clusterIdIn(directory: string | undefined): string | undefined {
  if (directory === undefined) return undefined;
  const path = join(directory, "cluster.json");
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as ClusterSpec).cluster : undefined;
}
