import { listed } from "../../core/node/index.ts";
import type { NodeSummary } from "../../status/status-summary.ts";

/** Returns advice if a node that gave no status is connected to others. The cluster may then be healthy, and need no recovery. */
export function connectedNodesAdvice(nodes: readonly NodeSummary[]): string | undefined {
  const names = nodes.filter(({ state, isRunning }) => state === "unreachable" && isRunning).map(({ name }) => name);
  if (names.length === 0) return undefined;
  return `The status lacks ${listed(names)}, to which other nodes are connected. Check that this host can reach every node's HTTP port`;
}
