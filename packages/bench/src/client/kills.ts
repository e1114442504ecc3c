import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { connect } from "@sherd/client";
import type { LauncherCluster } from "@sherd/testkit";
import type { Counts } from "./counts.ts";
import type { LibraryName } from "./libraries.ts";

export interface KillsResult {
  readonly library: LibraryName;
  readonly acknowledged: number;
  readonly failed: number;
  readonly errors: Counts["errors"];
  /**
   * Increments that were applied but not acknowledged: duplicates from retries, or calls that were reported as failed.
   */
  readonly surplus: number;
  readonly lost: number;
}

const COUNTS = fileURLToPath(new URL("./counts.js", import.meta.url));
const CALLS = 64;
const NODES = 3;
const KILL_INTERVAL_MS = 2_000;
const RESTART_MS_MAX = 120_000;
const POLL_MS = 100;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs increments through one library while each node is killed once. The launcher restarts the nodes. */
export async function countUnderKills(cluster: LauncherCluster, library: LibraryName): Promise<KillsResult> {
  const prefix = `count:${library}:`;
  const args = [COUNTS, library, String(cluster.clusterPort), String(CALLS), prefix];
  const counting = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: counting.stdout })[Symbol.asyncIterator]();
  await lines.next();
  for (let node = 1; node <= NODES; node += 1) {
    await pause(KILL_INTERVAL_MS);
    const killed = cluster.processId(node);
    process.kill(killed, "SIGKILL");
    await waitForRestart(cluster, node, killed);
  }
  await pause(KILL_INTERVAL_MS);
  counting.stdin.end();
  const { acknowledged, errors } = JSON.parse(String((await lines.next()).value)) as Counts;
  const keys = Object.keys(acknowledged);
  await using reader = await connect({ addresses: [`127.0.0.1:${cluster.clusterPort}`] });
  const stored = await reader.getMany(keys);
  const differences = keys.map((key, at) => Number(stored[at]) - (acknowledged[key] as number));
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
  return {
    library,
    acknowledged: sum(Object.values(acknowledged)),
    failed: sum(Object.values(errors)),
    errors,
    surplus: sum(differences.filter((difference) => difference > 0)),
    lost: -sum(differences.filter((difference) => difference < 0)),
  };
}

/** Waits until the node has been restarted and is ready. */
async function waitForRestart(cluster: LauncherCluster, node: number, killed: number): Promise<void> {
  const untilMs = performance.now() + RESTART_MS_MAX;
  while (performance.now() < untilMs) {
    await pause(POLL_MS);
    if (cluster.processId(node) === killed) continue;
    const ready = await fetch(cluster.metricsUrl(node).replace("metrics", "readyz")).catch(() => undefined);
    if (ready?.ok) return;
  }
  throw new Error(`node ${node} was not ready ${RESTART_MS_MAX} ms after it was killed`);
}
