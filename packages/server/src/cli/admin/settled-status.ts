import { setTimeout as sleep } from "node:timers/promises";
import { allGroupsOf, type ClusterStatus } from "../../status/status-summary.ts";

/** A leadership transfer ends within an election timeout, and the new leader's next hints tell the other nodes. */
const TRANSFER_MS_MAX = 2_000;
const POLL_MS = 100;

function mayShowTransfer(status: ClusterStatus): boolean {
  const silent = new Set(status.nodes.filter(({ state }) => state === "unreachable").map(({ name }) => name));
  const leaderless = allGroupsOf(status).filter(({ leader }) => leader === undefined);
  // A group without a quorum gets no leader, however long the wait.
  if (leaderless.length > 0)
    return leaderless.every(
      ({ replicas }) => 2 * replicas.filter(({ node }) => silent.has(node)).length < replicas.length,
    );
  return status.nodes.some(({ problems }) =>
    problems.some(({ kind }) => kind === "no-leader" || kind === "catching-up"),
  );
}

/** Fetches the status, and repeats that for up to `msMax` while a leadership transfer could explain its problems. */
export async function settledStatus(
  fetchStatus: () => Promise<ClusterStatus>,
  msMax: number = TRANSFER_MS_MAX,
): Promise<ClusterStatus> {
  let status = await fetchStatus();
  const untilMs = performance.now() + msMax;
  while (mayShowTransfer(status) && performance.now() < untilMs) {
    await sleep(POLL_MS);
    status = await fetchStatus();
  }
  return status;
}
