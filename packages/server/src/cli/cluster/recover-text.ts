import { type GroupId, META_GROUP, type NodeId } from "../../core/base/index.ts";
import { type ClusterMap, shardInfoOf, slotCountOf } from "../../core/replication/cluster/index.ts";
import type { GroupPlan, RecoveryOutcome, RecoveryPlan } from "../../core/replication/recovery/index.ts";
import { describeRange } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";

/** This does not depend on the archives in the map, because a survivor that has lagged may not know of them. */
const ARCHIVE_NOTE =
  "If a continuous backup was running, its older timeline may have the lost writes until --keep-days has passed. `sherd restore DESTINATION --list` shows where it ends (docs/run/recovery.md).";

function nameOf(map: ClusterMap, group: GroupId): string {
  if (group === META_GROUP) return "meta";
  return group === map.coordinator ? "coordinator" : `${group}`;
}

function whatMayBeLost(map: ClusterMap, { group, kind, survivor }: GroupPlan): string {
  if (kind === "intact") return "nothing";
  if (group === META_GROUP) return "the latest changes of users, settings and members";
  if (group === map.coordinator) return "the latest writes over several shards, each as a whole";
  if (survivor === undefined) return "ALL KEYS";
  const { logTimeMs } = survivor;
  return logTimeMs === 0 ? "all writes" : `writes after ${new Date(logTimeMs).toISOString()}`;
}

function rowOf(map: ClusterMap, groupPlan: GroupPlan): string[] {
  const { group, kind, survivor } = groupPlan;
  const slots = slotCountOf(shardInfoOf(map, group)?.slots ?? []);
  return [
    nameOf(map, group),
    slots === 0 ? "-" : `${slots}`,
    kind === "intact" ? "kept" : "LOST",
    survivor === undefined ? "NONE" : (map.nodes.get(survivor.node)?.name ?? survivor.node),
    slots === 0 ? "-" : `${survivor?.keys ?? 0}`,
    whatMayBeLost(map, groupPlan),
  ];
}

export function describePlan({ before, lost, groups, diverged }: RecoveryPlan): string {
  const names = lost.map(({ name }) => name).join(", ");
  const mayLoseKeys = ({ group, kind }: GroupPlan): boolean =>
    kind !== "intact" && group !== META_GROUP && group !== before.coordinator;
  const headings = ["SHARD", "SLOTS", "QUORUM", "BEST SURVIVOR", "KEYS", "WHAT MAY BE LOST"];
  return [
    `Lost nodes: ${names}`,
    "",
    ...table([headings, ...groups.map((groupPlan) => rowOf(before, groupPlan))]),
    "",
    "Each shard that has lost its quorum continues from its best survivor, or empty if it has none.",
    "Acknowledged writes that the survivor lacks are lost.",
    ARCHIVE_NOTE,
    ...(groups.some(mayLoseKeys)
      ? ["A write over several shards may survive in part if one of them has lost its quorum."]
      : []),
    "All surviving nodes reopen their data, and refuse clients until the recovery is complete.",
    `The data directories of ${names} can never be used in this cluster again.`,
    ...diverged.map(
      ({ group, node }) =>
        `WARNING: ${before.nodes.get(node)?.name ?? node} has a diverged replica of shard ${nameOf(before, group)}. Only one of the two histories is kept, so more may be lost than the table shows. First stop the survivors, and export each one separately with \`sherd export FILE --data DIRECTORY\`.`,
    ),
    "",
  ].join("\n");
}

/** The plan as `--json` reports it. */
export function planFields({ before, lost, groups, diverged }: RecoveryPlan): object {
  const nodeName = (node: NodeId): string => before.nodes.get(node)?.name ?? node;
  return {
    lost: lost.map(({ name }) => name),
    groups: groups.map(({ group, kind, survivor }) => ({
      group,
      slots: shardInfoOf(before, group)?.slots ?? [],
      hasQuorum: kind === "intact",
      survivor: survivor && { node: nodeName(survivor.node), keys: survivor.keys, logTimeMs: survivor.logTimeMs },
    })),
    diverged: diverged.map(({ group, node }) => ({ group, node: nodeName(node) })),
  };
}

function describeRecovered({ recovery, nodes }: ClusterMap): string {
  const emptied = recovery?.emptied ?? [];
  const lost = (recovery?.lost ?? []).flatMap((node) => nodes.get(node)?.name ?? []);
  const ranges = emptied.map(describeRange).join(",");
  return [
    "The cluster is recovered, and serves clients again.",
    ...(emptied.length === 0 ? [] : [`No complete copy of the slots ${ranges} has survived, so they are empty.`]),
    `Some shards have a single replica until they are copied. Start ${lost.join(", ")} with empty directories, or add other nodes; \`sherd status\` shows the progress.`,
    ARCHIVE_NOTE,
  ].join("\n");
}

export function describeOutcome(outcome: RecoveryOutcome): string {
  switch (outcome.kind) {
    case "recovered":
      return describeRecovered(outcome.map);
    case "unneeded":
      return "Every shard has a quorum among the surviving nodes, so there is nothing to recover. `sherd cluster replace NAME` replaces a lost node without losing data.";
    case "cancelled":
      return "No node is halted any more, and no data was changed.";
    case "declined":
      return "Nothing was changed.";
    case "refused":
      return `Nothing was changed: ${outcome.reason}.`;
    default:
      return `The recovery is not complete: ${outcome.reason}. Run the command again to continue it.`;
  }
}
