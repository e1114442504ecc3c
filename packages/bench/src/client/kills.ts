import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { connect } from "@sherd/client";
import { type ProcessCluster } from "@sherd/testkit";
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
const KILL_INTERVAL_MS = 2_000;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs increments through one library while each node is killed and restarted once. */
export async function countUnderKills(cluster: ProcessCluster, library: LibraryName): Promise<KillsResult> {
  const prefix = `count:${library}:`;
  const args = [COUNTS, library, String(cluster.firstNode.clusterPort), String(CALLS), prefix];
  const counting = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: counting.stdout })[Symbol.asyncIterator]();
  await lines.next();
  for (const name of cluster.names) {
    await pause(KILL_INTERVAL_MS);
    await (await cluster.restart(name)).ready;
  }
  await pause(KILL_INTERVAL_MS);
  counting.stdin.end();
  const { acknowledged, errors } = JSON.parse(String((await lines.next()).value)) as Counts;
  const keys = Object.keys(acknowledged);
  await using reader = await connect({ addresses: [`127.0.0.1:${cluster.firstNode.clusterPort}`] });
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
