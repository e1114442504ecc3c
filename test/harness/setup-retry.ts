import { existsSync, rmSync } from "node:fs";
import type { ProcessCluster } from "@sherd/testkit";
import { SETUP_RETRIED } from "../../scripts/closing-line-reporter.ts";

export interface SetupLimits {
  readonly attemptsMax: number;
  /** The time that each attempt gets. The last one is limited only by the test's timeout. */
  readonly attemptMs: number;
}

/** A shared CI machine may stall. Three attempts fit into the timeout of a hook. */
const LIMITS: SetupLimits = { attemptsMax: process.env["CI"] === "true" ? 3 : 1, attemptMs: 50_000 };
const PORT_TAKEN = "SHERD_ADDRESS_IN_USE";

/**
 * Starts a cluster that no test has used yet. If a port is taken or the start stalls, this reports it and begins again
 * with new ports and empty directories. A node that exits for any other reason fails the test.
 */
export async function startNewCluster(cluster: ProcessCluster, limits: SetupLimits = LIMITS): Promise<void> {
  const directories = cluster.names.map((name) => cluster.dataOf(name));
  // A directory that the test has prepared could not be restored for another attempt.
  const attemptsMax = directories.some((path) => existsSync(path)) ? 1 : limits.attemptsMax;
  for (let attempt = 1; attempt < attemptsMax; attempt += 1) {
    const problem = await tryStart(cluster, limits.attemptMs);
    if (problem === undefined) return;
    await endAttempt(cluster);
    const logs = cluster.names.map((name) => `--- ${name}\n${cluster.output(name)}${cluster.log(name)}`);
    console.warn([`${SETUP_RETRIED} ${problem}`, ...logs].join("\n"));
    for (const path of directories) rmSync(path, { recursive: true, force: true });
    await cluster.moveAll();
  }
  await cluster.startAll();
}

/** Kills the nodes. Rejects if one of them has failed meanwhile, because the next attempt would erase the evidence. */
async function endAttempt(cluster: ProcessCluster): Promise<void> {
  const running = cluster.names.filter((name) => cluster.isRunning(name));
  await cluster.killRunning();
  for (const name of cluster.names) {
    const { code, signal } = await cluster.process(name).exited;
    const wasKilled = signal === "SIGKILL" && running.includes(name);
    if (!wasKilled && !cluster.output(name).includes(PORT_TAKEN))
      throw new Error(`${name} ended (${signal ?? code}) during the setup:\n${cluster.output(name)}`);
  }
  const exception = cluster.loggedException();
  if (exception !== undefined) throw new Error(`a node logged an exception during the setup: ${exception}`);
}

/** Returns the reason for another attempt, or undefined when all nodes are ready. */
async function tryStart(cluster: ProcessCluster, timeoutMs: number): Promise<string | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const stalled = new Promise<string>((resolve) => {
    timer = setTimeout(resolve, timeoutMs, `the nodes were not ready after ${timeoutMs} ms`);
  });
  try {
    return await Promise.race([cluster.startAll().then(() => undefined), stalled]);
  } catch (error) {
    if (String(error).includes(PORT_TAKEN)) return "a port was in use";
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
