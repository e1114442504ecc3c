/* Decides whether a base may have the values of a wrong replica, and whether a new base would be better. */

import type { GroupId, NodeId } from "../base/index.ts";
import { type ClusterMap, comparisonOf, type Mismatch, membersOf, shardInfoOf } from "../replication/cluster/index.ts";
import type { BaseGroup, BaseManifest, RowsOrigin } from "./segment.ts";

/** Why one group of a base may have wrong values. */
export interface Doubt {
  readonly group: GroupId;
  /** A clause that follows "because". */
  readonly reason: string;
}

type Base = Pick<BaseManifest, "groups">;

/** These clear the replicas that they do not name. After a split, the archive may have followed either history. */
const ROW_OUTCOMES: readonly Mismatch["outcome"][] = ["rebuilt", "undecided", "transient"];

const nameOf = (map: ClusterMap, node: NodeId): string => map.nodes.get(node)?.name ?? node;

const mismatchesOf = (map: ClusterMap, group: GroupId): Mismatch[] =>
  comparisonOf(map).mismatches.filter((one) => one.group === group);

/** Returns the group's latest mismatch if the replicas may still differ. */
function unresolvedIn(map: ClusterMap, group: GroupId): Mismatch | undefined {
  const latest = mismatchesOf(map, group).at(-1);
  return latest?.outcome === "undecided" ? latest : undefined;
}

/** Whether another node is a better source. A mismatch is listed before the wrong replica stops serving. */
export const isSuspect = (map: ClusterMap, group: GroupId, node: NodeId): boolean =>
  mismatchesOf(map, group).at(-1)?.nodes.includes(nameOf(map, node)) === true;

/** The map must be from before the snapshot was opened. If `node` is not a known member, any member may be the source. */
export function originOf(map: ClusterMap, group: GroupId, node: NodeId | undefined): RowsOrigin {
  const members = membersOf(map, group).filter(({ damaged }) => damaged !== true);
  const onNode = members.filter((member) => member.node === node);
  return {
    replicas: (onNode.length > 0 ? onNode : members).map((one) => ({
      replica: one.replica,
      node: one.node,
      name: nameOf(map, one.node),
    })),
    mismatches: mismatchesOf(map, group).map(({ id }) => id),
  };
}

function formerSourcesOf({ group, origin }: BaseGroup, map: ClusterMap): RowsOrigin["replicas"] {
  const members = membersOf(map, group).filter(({ damaged }) => damaged !== true);
  return origin?.replicas.filter(({ replica }) => !members.some((member) => member.replica === replica)) ?? [];
}

/** A source that has left was not compared, and may have passed its rows on to the replica that differs. */
function mismatchReason(rows: BaseGroup, map: ClusterMap): string | undefined {
  const { group, origin } = rows;
  const concernsSource = ({ outcome, nodes, mayBeSplit }: Mismatch): boolean =>
    !ROW_OUTCOMES.includes(outcome) ||
    mayBeSplit === true ||
    origin === undefined ||
    origin.replicas.some(({ name }) => nodes.includes(name)) ||
    formerSourcesOf(rows, map).length > 0;
  const found = mismatchesOf(map, group)
    .filter((one) => origin?.mismatches.includes(one.id) !== true || one === unresolvedIn(map, group))
    .findLast(concernsSource);
  return found && `shard ${group} differed on ${found.nodes.join(", ")} (mismatch ${found.id})`;
}

/**
 * This finds a repair whose mismatch was acknowledged while no archiver ran. A new replica on the source's node counts as
 * one, unless the map says that the source was intact when it left.
 */
function rebuildReason(rows: BaseGroup, map: ClusterMap): string | undefined {
  const members = membersOf(map, rows.group);
  const intact = map.membership?.removedIntact ?? [];
  const rebuilt = formerSourcesOf(rows, map).find(
    ({ replica, node }) => members.some((member) => member.node === node) && !intact.includes(replica),
  );
  return rebuilt && `shard ${rows.group} was rebuilt on ${rebuilt.name} after it was copied`;
}

/** `hasRecovered` says that a recovery from a lost quorum lies in between, which also replaces correct replicas. */
export function doubtsAbout({ groups }: Base, map: ClusterMap, hasRecovered = false): Doubt[] {
  return groups.flatMap((rows) => {
    const reason = mismatchReason(rows, map) ?? (hasRecovered ? undefined : rebuildReason(rows, map));
    return reason === undefined ? [] : [{ group: rows.group, reason }];
  });
}

/** Whether a new base would end the doubt. While the same replicas still differ, it would be just as doubtful. */
export function isCurable({ group }: Doubt, { groups }: Base, map: ClusterMap): boolean {
  if (unresolvedIn(map, group) === undefined) return true;
  return groups.some((rows) => rows.group === group && formerSourcesOf(rows, map).length > 0);
}

/** Whether a source has left its shard, so that no comparison covers the base any more. It waits until no replica moves. */
export function hasOutlivedSource({ groups }: Base, map: ClusterMap): boolean {
  if (groups.some(({ group }) => membersOf(map, group).some(({ leaves }) => leaves))) return false;
  return groups.some((rows) => shardInfoOf(map, rows.group) !== undefined && formerSourcesOf(rows, map).length > 0);
}
