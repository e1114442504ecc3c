import type { GroupId } from "../core/base/index.ts";
import type { GroupStatus, IndexReport } from "../core/node/index.ts";

/** Sums the nodes' reports by name. Returns undefined if no node has an index. */
export function summarizeIndexes(
  replies: Iterable<{ readonly indexes?: readonly IndexReport[] | undefined }>,
): IndexReport[] | undefined {
  const byName = new Map<string, IndexReport[]>();
  for (const { indexes = [] } of replies)
    for (const report of indexes) byName.set(report.name, [...(byName.get(report.name) ?? []), report]);
  if (byName.size === 0) return undefined;
  return Array.from(byName, ([name, reports]) => {
    const sum = (valueOf: (report: IndexReport) => number): number =>
      reports.reduce((total, report) => total + valueOf(report), 0);
    const replicas = sum((one) => one.replicas);
    return {
      name,
      replicas,
      building: sum((one) => one.building),
      failed: sum((one) => one.failed),
      indexedShare: sum((one) => one.indexedShare * one.replicas) / replicas,
      scanSteps: sum((one) => one.scanSteps),
      documents: sum((one) => one.documents),
      failures: sum((one) => one.failures),
      bytes: sum((one) => one.bytes),
      segments: sum((one) => one.segments),
    };
  });
}

interface IndexedGroup<Name> {
  readonly group: GroupId;
  readonly replicas: readonly { readonly node: Name; readonly indexes?: GroupStatus["indexes"] }[];
}

/** Only `node` can answer the group's searches. The replicas on `lacking` are running, but their indexes are not ready. */
export interface SoleSearcher<Name> {
  readonly group: GroupId;
  readonly node: Name;
  readonly lacking: readonly Name[];
}

/** Returns the groups in which the restart of one node would stop only the searches, because of the others' indexes. */
export function soleSearchersOf<Name>(groups: readonly IndexedGroup<Name>[]): SoleSearcher<Name>[] {
  return groups.flatMap(({ group, replicas }) => {
    const [ready, ...more] = replicas.filter(({ indexes }) => indexes === "ready");
    const lacking = replicas.filter(({ indexes = "ready" }) => indexes !== "ready").map(({ node }) => node);
    return ready === undefined || more.length > 0 || lacking.length === 0 ? [] : { group, node: ready.node, lacking };
  });
}
