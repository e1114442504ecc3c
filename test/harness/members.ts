import { SHERD_CLI } from "@sherd/testkit";
import { allGroupsOf, type ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import type { TestCluster } from "./cluster.ts";
import { run } from "./external-programs.ts";
import { eventually } from "./wait.ts";

/** The replication factor in the membership tests. */
export const REPLICAS = 3;
/**
 * The timeout for a cluster to accept a membership change or to move replicas. Either can take minutes on a busy host.
 */
export const CONVERGENCE_TIMEOUT_MS = 300_000;
/** A `sherd cluster` command that takes longer than this is stopped and retried. */
const ATTEMPT_MS_MAX = 60_000;

/**
 * Returns whether exactly the named nodes are members and ready, every group has a leader, and every shard has three
 * healthy replicas. The meta group may have more replicas in a larger cluster.
 */
function isHealthy(status: ClusterStatus, names: readonly string[]): boolean {
  const { nodes } = status;
  const groups = allGroupsOf(status);
  const members = nodes.filter(({ state }) => state === "ready").map(({ name }) => name);
  return (
    String(members.sort()) === String([...names].sort()) &&
    nodes.length === names.length &&
    groups.every(
      ({ group, leader, replicas }) =>
        leader !== undefined &&
        (replicas.length === REPLICAS || group === 0) &&
        replicas.every(({ lag, stopped, damaged }) => lag !== undefined && !stopped && !damaged),
    )
  );
}

/** Waits until the cluster is healthy and consists of exactly the named nodes. */
export async function waitUntilHealthy(cluster: TestCluster, names: readonly string[] = cluster.names): Promise<void> {
  await eventually(`${names.join(", ")} to be a whole cluster`, CONVERGENCE_TIMEOUT_MS, async () =>
    isHealthy(await cluster.status(), names) ? true : undefined,
  );
}

/** Runs `sherd cluster` with the given arguments, and retries until the command succeeds. Resolves with its output. */
export async function runClusterCommand(cluster: TestCluster, ...argv: readonly string[]): Promise<string> {
  let before = "";
  return await eventually(`"${argv.join(" ")}" to be taken`, CONVERGENCE_TIMEOUT_MS, async () => {
    // The command goes to the last running node, because the tests remove nodes from the start of the list.
    const name = cluster.names.findLast((candidate) => cluster.isRunning(candidate)) as string;
    const args = [SHERD_CLI, "cluster", ...argv, "--http-port", `${cluster.node(name).httpPort}`];
    const { code, output } = await run(process.execPath, args, { timeoutMs: ATTEMPT_MS_MAX });
    // An earlier attempt took effect although its reply was late, and the node has left since then.
    const isGone = argv[0] === "remove" && before !== "" && output.includes("no node of the cluster is called");
    if (code !== 0 && !isGone) {
      before = output;
      throw new Error(output);
    }
    return output.trim();
  });
}
