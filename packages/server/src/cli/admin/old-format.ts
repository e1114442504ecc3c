import type { NodeSummary } from "../../status/status-summary.ts";

/** Returns what a node with data of an old format level waits for. Advice on quorums and upgrades would then mislead. */
export const oldFormatProblem = (nodes: readonly NodeSummary[]): string | undefined =>
  nodes.flatMap(({ problems }) => problems).find(({ kind }) => kind === "old-format")?.text;
