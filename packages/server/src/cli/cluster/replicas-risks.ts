import type { NodeSummary } from "../../status/status-summary.ts";

type Host = Pick<NodeSummary, "name" | "machine" | "zone" | "leaving">;

const toleratedFailures = (replicas: number): number => Math.floor((replicas - 1) / 2);

/** True if some placement keeps a quorum whichever machine or zone is lost. `domains` has that of each node. */
function canSurviveLoss(domains: readonly string[], replicas: number): boolean {
  const roomIn = (domain: string): number =>
    Math.min(toleratedFailures(replicas), domains.filter((other) => other === domain).length);
  return [...new Set(domains)].reduce((sum, domain) => sum + roomIn(domain), 0) >= replicas;
}

/** Returns what an operator must confirm before the number of replicas changes. */
export function risksOfChange(nodes: readonly Host[], before: number, after: number): string[] {
  const hosts = nodes.filter(({ leaving }) => leaving === undefined);
  // The cluster refuses more replicas than it has nodes, so there is nothing to confirm.
  if (after === before || after > Math.max(before, hosts.length)) return [];
  const risks: string[] = [];
  if (after === 1) risks.push("With one replica, a shard stops when its node does, and a lost disk loses its data.");
  else if (after === 2) risks.push("With two replicas, a shard stops when either of its nodes does.");
  else if (toleratedFailures(after) < toleratedFailures(before))
    risks.push(
      `A shard will survive the loss of ${toleratedFailures(after)} of its nodes instead of ${toleratedFailures(before)}.`,
    );
  if (after <= 2) return risks;
  if (after % 2 === 0)
    risks.push(`${after} replicas tolerate no more failures than ${after - 1}, and need a larger quorum.`);
  for (const kind of ["machine", "zone"] as const) {
    const domains = hosts.map((host) => host[kind] ?? `the zone of ${host.name}`);
    if (canSurviveLoss(domains, before) && !canSurviveLoss(domains, after))
      risks.push(`One ${kind} will have so many of a shard's ${after} replicas that its loss stops the shard.`);
  }
  return risks;
}
