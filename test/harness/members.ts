import { SHERD_CLI } from "@sherd/testkit";
import type { ClusterStatus } from "../../packages/server/src/daemon/status-summary.ts";
import type { TestCluster } from "./cluster.ts";
import { run } from "./foreign.ts";
import { eventually } from "./wait.ts";

/** Replicas of a shard in these tests. */
export const COPIES = 3;
/** For replicas to move, and for a cluster to take a change: minutes on a busy machine. */
export const SETTLE_MS = 300_000;
/** A `sherd cluster` command that takes longer than this is stopped and retried. */
const ATTEMPT_MS_MAX = 60_000;

/** These nodes are the members, and every shard has three replicas that run. The map has more on more nodes. */
export function isWhole({ groups, nodes }: ClusterStatus, names: readonly string[]): boolean {
  const members = nodes.filter(({ state }) => state === "ready").map(({ name }) => name);
  return (
    String(members.sort()) === String([...names].sort()) &&
    nodes.length === names.length &&
    groups.every(
      ({ leader, replicas, slots }) =>
        leader !== undefined &&
        (replicas.length === COPIES || slots.length === 0) &&
        replicas.every(({ lag, stopped, damaged }) => lag !== undefined && !stopped && !damaged),
    )
  );
}

/** Waits until the cluster is these nodes, and whole. */
export async function becomesWhole(cluster: TestCluster, names: readonly string[] = cluster.names): Promise<void> {
  await eventually(`${names.join(", ")} to be a whole cluster`, SETTLE_MS, async () =>
    isWhole(await cluster.status(), names) ? true : undefined,
  );
}

/** `sherd cluster WORDS`, until it is taken. Resolves with what it printed. */
export async function say(cluster: TestCluster, ...words: readonly string[]): Promise<string> {
  let before = "";
  return await eventually(`"${words.join(" ")}" to be taken`, SETTLE_MS, async () => {
    // Not the one that leaves.
    const name = cluster.names.findLast((candidate) => cluster.isRunning(candidate)) as string;
    const args = [SHERD_CLI, "cluster", ...words, "--http-port", `${cluster.node(name).httpPort}`];
    const { code, output } = await run(process.execPath, args, { timeoutMs: ATTEMPT_MS_MAX });
    // It was taken the last time, though the answer was late, and the node has left meanwhile.
    const isGone = words[0] === "remove" && before !== "" && output.includes("no node of the cluster is called");
    if (code !== 0 && !isGone) {
      before = output;
      throw new Error(output);
    }
    return output.trim();
  });
}
