import { type GroupId, LEVEL_FIRST, META_GROUP, type NodeId } from "../base/index.ts";
import { membersOf, placementsOf } from "../cluster/index.ts";
import type { CatchUp, ClockWatch } from "../leadership/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Node } from "./node.ts";
import type { Problem } from "./types.ts";

const MIB = 1024 * 1024;

/** A disk with fewer free bytes gets a warning: the log of a node that keeps entries for an absent one may grow by so much. */
const DISK_LOW_BYTES = 1_024 * MIB;

/** What the node's parts know that the node itself does not show. */
export interface Watches {
  readonly catchUp: CatchUp;
  readonly clock: ClockWatch;
}

/** Of shards and nodes that one sentence names: the rest is counted. */
const NAMED_MAX = 8;

/** Everything that is not as it should be, what keeps the node from being ready first. */
export function problemsOf(node: Node, { catchUp, clock }: Watches): Problem[] {
  const problems: Problem[] = [];
  const add = (kind: Problem["kind"], unready: boolean, text: string): void => {
    problems.push({ kind, unready, text });
  };
  const nameOf = (id: NodeId): string => node.map.nodes.get(id)?.name ?? id;

  if (node.shuttingDown) add("stopping", true, "it stops, and other nodes take over from it");
  const { missingNodes } = node.bootstrapBarrier;
  if (missingNodes.length > 0) {
    add("not-met", true, `new replicas begin when these nodes have been met: ${listed(missingNodes.map(nameOf))}`);
  }
  if (!node.mapIsCurrent) {
    add(
      "map-unknown",
      true,
      "the cluster map has not been heard of since the start: a majority of its nodes is needed",
    );
  }
  const leaderless = leaderlessGroups(node);
  if (leaderless.size > 0) add("no-leader", true, `no leader can be reached for ${shards([...leaderless])}`);
  const behind: GroupId[] = [];
  const catchingUp: GroupId[] = missingNodes.length > 0 ? [] : notMade(node);
  let entries = 0;
  for (const replica of node.replicas()) {
    const { group, stopped, damage } = replica;
    if (stopped !== undefined) {
      add("replica-stopped", true, `the replica of ${shards([group])} has stopped: ${stopped.message}`);
      continue;
    }
    if (damage !== undefined) {
      const what = `the replica of ${shards([group])} votes and does not serve`;
      add("replica-damaged", false, `${what}; it ${madeAnew(node, replica, nameOf)}: ${damage.message}`);
    }
    if (leaderless.has(group)) continue;
    const missing = catchUp.entriesBehind(replica);
    entries += missing;
    const isLearner = replica.machine.applied.confState.learners.includes(replica.id);
    if (isLearner || !catchUp.isCaughtUp(replica)) catchingUp.push(group);
    else if (missing > 0) behind.push(group);
  }
  if (catchingUp.length > 0) add("catching-up", true, `catching up in ${shards(catchingUp)}${entriesText(entries)}`);
  else if (behind.length > 0) add("behind", false, `behind in ${shards(behind)}${entriesText(entries)}`);
  const away = [...node.map.nodes.keys()].filter((id) => !node.isUp(id));
  if (away.length > 0) add("node-unreachable", false, `not connected with ${listed(away.map(nameOf))}`);
  if (clock.astray) {
    const seconds = Math.abs(clock.offsetMs / 1_000).toFixed(1);
    const way = clock.offsetMs > 0 ? "ahead of" : "behind";
    add("clock-off", false, `the clock is ${seconds} s ${way} the other nodes' clocks: others lead until it is right`);
  }
  const disk = diskProblem(node);
  if (disk !== undefined) problems.push(disk);
  return problems;
}

/** Replicas that the map has given this node and that are not there yet. Until they vote, their groups may bear no failure. */
function notMade(node: Node): GroupId[] {
  const planned = placementsOf(node.map).filter(({ replicas }) =>
    replicas.some((member) => member.node === node.id && member.leaves === undefined),
  );
  return planned.map(({ group }) => group).filter((group) => node.replicaOf(group) === undefined);
}

/** When a damaged replica is, and what that waits for. */
function madeAnew(node: Node, { group, id }: Replica, nameOf: (id: NodeId) => string): string {
  if (node.levels.least === LEVEL_FIRST) {
    return "will be made anew when the upgrade is finished (`sherd cluster upgrade --finish`)";
  }
  const away = membersOf(node.map, group).filter((member) => member.replica !== id && !node.isUp(member.node));
  if (away.length > 0)
    return `will be made anew when ${listed(away.map((member) => nameOf(member.node)))} can be reached`;
  return "is being made anew from the others, or will be after other damaged ones";
}

/** Of which this node knows no leader, or none that it is connected with. */
function leaderlessGroups(node: Node): Set<GroupId> {
  const groups = node.map.shards.map(({ group }) => group);
  if (node.replicaOf(META_GROUP) !== undefined) groups.push(META_GROUP);
  return new Set(
    groups.filter((group) => {
      const leader = node.leaderOf(group);
      return leader === undefined || !node.isUp(leader.node);
    }),
  );
}

function diskProblem({ diskFull, diskFreeBytes }: Node): Problem | undefined {
  const free = diskFreeBytes === undefined ? "" : ` (${Math.floor(diskFreeBytes / MIB)} MiB are free)`;
  if (diskFull) {
    const text = `the disk is full${free}: writes that add data are refused, and other nodes lead where they can`;
    return { kind: "disk-full", unready: false, text };
  }
  if (diskFreeBytes === undefined || diskFreeBytes >= DISK_LOW_BYTES) return undefined;
  return { kind: "disk-low", unready: false, text: `the disk is nearly full${free}` };
}

const listed = (names: readonly string[]): string => {
  const more = names.length - NAMED_MAX;
  return more > 0 ? `${names.slice(0, NAMED_MAX).join(", ")} and ${more} more` : names.join(", ");
};

/** `shards 1, 2`; the group of the cluster map is no shard to anybody outside. */
function shards(groups: readonly GroupId[]): string {
  const numbers = groups.filter((group) => group !== META_GROUP).map(String);
  const parts = numbers.length === 0 ? [] : [`${numbers.length === 1 ? "shard" : "shards"} ${listed(numbers)}`];
  return (numbers.length < groups.length ? [...parts, "the cluster map"] : parts).join(" and ");
}

const entriesText = (entries: number): string =>
  entries === 0 ? "" : `: ${entries} ${entries === 1 ? "entry" : "entries"} behind`;
