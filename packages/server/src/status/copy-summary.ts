import type { GroupId, NodeId } from "../core/base/index.ts";
import { describeGroups, type GroupStatus } from "../core/node/index.ts";
import { type ClusterMap, clusterSettingsOf, nodeOf } from "../core/replication/cluster/index.ts";
import { COPY_FAILURES, type CopyStatus } from "../core/replication/replica/index.ts";

/** The copy of a group's data to one of its replicas. */
export interface CopySummary extends Omit<CopyStatus, "replica"> {
  readonly group: GroupId;
  /** The group for people, such as `shard 1`. */
  readonly name: string;
  /** The names of the nodes. */
  readonly from: string;
  readonly to: string;
  /** Why the copy waits or is interrupted, for people. */
  readonly reason?: string | undefined;
  /** The setting `replica-copy-rate`, if it is set. */
  readonly bytesPerSecondMax?: number | undefined;
}

interface Report {
  readonly name: string;
  readonly groups: readonly Pick<GroupStatus, "group" | "copies">[];
  readonly problems?: readonly { readonly kind: string }[] | undefined;
}

/** Returns the copies that the groups' leaders report. Those that wait come last. */
export function summarizeCopies(
  map: ClusterMap,
  groups: readonly { readonly group: GroupId; readonly leader: string | undefined }[],
  replies: ReadonlyMap<NodeId, Report>,
): CopySummary[] {
  const reports = new Map([...replies.values()].map((report) => [report.name, report]));
  const bytesPerSecondMax = clusterSettingsOf(map).replicaCopyRate || undefined;
  const all = groups.flatMap(({ group, leader: from }) => {
    if (from === undefined) return [];
    const copies = reports.get(from)?.groups.find((one) => one.group === group)?.copies ?? [];
    return copies.flatMap(({ replica, ...copy }): CopySummary[] => {
      const node = nodeOf(map, group, replica);
      const to = node && map.nodes.get(node)?.name;
      return to === undefined
        ? []
        : [{ group, name: describeGroups(map, [group]), from, to, ...copy, bytesPerSecondMax }];
    });
  });
  return all
    .map((copy) => ({ ...copy, reason: reasonOf(copy, all, reports.get(copy.to)) }))
    .sort((left, right) => Number(left.phase === "waiting") - Number(right.phase === "waiting"));
}

function reasonOf(
  { phase, cause, from, to }: CopySummary,
  all: readonly CopySummary[],
  receiver: Report | undefined,
): string | undefined {
  if (phase === "copying" || phase === "catching-up") return undefined;
  if (receiver?.problems?.some(({ kind }) => kind === "disk-full") === true) return `the disk of ${to} is full`;
  if (cause !== undefined) return COPY_FAILURES[cause];
  const ahead = all.find((other) => other.phase === "copying" && (other.to === to || other.from === from));
  if (ahead === undefined) return undefined;
  return ahead.to === to ? `${to} is receiving ${ahead.name}` : `${from} is sending ${ahead.name}`;
}
