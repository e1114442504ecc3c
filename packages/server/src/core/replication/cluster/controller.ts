import { type GroupId, META_GROUP, type NodeId, type ReplicaId } from "../../base/index.ts";
import { reinstateReturnedNode, replaceDeadNode } from "./auto-replace.ts";
import {
  ClusterView,
  type ConfigurationVersion,
  type GroupReport,
  isCurrent,
  type Observations,
} from "./cluster-view.ts";
import { comparisonOf } from "./comparison.ts";
import { plannedNodesOf, sortedByRank } from "./loads.ts";
import { type MembersChange, membershipOf } from "./membership.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { Surplus } from "./surplus.ts";
import type { ClusterMap, ReplicaInfo } from "./types.ts";

/** A change to a group's Raft configuration. It adds, promotes and removes at most one replica each. */
interface Reconfiguration {
  readonly addLearner?: ReplicaId;
  readonly promote?: ReplicaId;
  readonly remove?: ReplicaId;
}

/**
 * An instruction for a group's leader. The leader rejects a step that was planned for another configuration than its
 * own.
 */
export type GroupStep = { readonly group: GroupId; readonly mark: ConfigurationVersion } & (
  | { readonly kind: "configure"; readonly change: Reconfiguration }
  | { readonly kind: "transfer"; readonly to: ReplicaId }
);

export interface Steps {
  readonly map: MembersChange | undefined;
  readonly groups: readonly GroupStep[];
}

/**
 * Plans the next steps towards giving every group the number of replicas that the membership asks for, on nodes that
 * are not leaving. The function keeps no state, so a new leader of the meta group continues where the previous one
 * stopped.
 *
 * A replica moves in these steps: the map assigns a new replica id to a node; the replica is added as a learner; it
 * receives a snapshot; and it is promoted in the same configuration change that removes the old voter. The map drops a
 * replica only when no Raft configuration includes it.
 *
 * A corrupt replica keeps voting until a replica on another node has replaced it. If no other node is available, the
 * corrupt replica is removed first, because a node can host only one replica of each group.
 */
export function nextSteps(map: ClusterMap, observed: Observations): Steps {
  const draft = new MembershipDraft(map);
  const view = new ClusterView(draft, observed);
  if (map.membership === undefined) {
    // Leaders send reports only once the map has a membership, so create one.
    if (observed.corrupt.size > 0 || needsRepair(view)) draft.set({});
    return { map: draft.change, groups: [] };
  }
  const liveness = {
    active: new Set([...observed.reports.values()].flatMap(({ active }) => active)),
    isUp: (node: NodeId) => observed.isUp(node),
    unreachableMs: (node: NodeId) => observed.unreachableMs(node),
  };
  if (reinstateReturnedNode(draft, liveness)) return { map: draft.change, groups: [] };
  const groups: GroupStep[] = [];
  const unconverged = new Set<GroupId>();
  /** No replica is moving or about to. A group may still grow, or lack a replica that no node can host. */
  let isAtRest = true;
  for (const { group } of draft.placements) {
    const report = observed.reports.get(group);
    if (report === undefined || report.joint) {
      unconverged.add(group);
      isAtRest = false;
      continue;
    }
    const step = stepOf(view, group, withCurrentLearnersFirst(report));
    if (step === "converged") continue;
    unconverged.add(group);
    if (step === "lacksNode") continue;
    if (!onlyGrows(view, group)) isAtRest = false;
    if (step !== "wait") groups.push({ group, mark: { term: report.term, changes: report.changes }, ...step });
  }
  if (draft.change === undefined) removeDepartedNodes(view);
  if (draft.change === undefined) replaceCorrupt(view);
  if (isAtRest && draft.change === undefined) replaceDeadNode(draft, liveness);
  if (mayBalance(view, unconverged)) view.balancer(unconverged).plan();
  return { map: draft.change, groups };
}

function withCurrentLearnersFirst(report: GroupReport): GroupReport {
  if (report.learners.length < 2) return report;
  return { ...report, learners: sortedByRank(report.learners, (one) => [Number(!isCurrent(report, one))]) };
}

/** True if the group's new replicas replace none. Reaching a higher number can take hours, so repairs do not wait. */
function onlyGrows(view: ClusterView, group: GroupId): boolean {
  const { draft } = view;
  return draft.membership.areCopiesChosen === true && draft.replicasOf(group).every((one) => view.stays(one));
}

/** Returns true if a group could be spread better, or if the meta group's size does not fit the declared machines. */
function needsRepair(view: ClusterView): boolean {
  const { map } = view.draft;
  if (view.spreadOf(META_GROUP).isStrict && map.metaReplicas.length !== view.wantedReplicaCount(META_GROUP))
    return true;
  return view.balancer(new Set()).canSpreadBetter();
}

type Step =
  | Pick<GroupStep & { kind: "configure" }, "kind" | "change">
  | Pick<GroupStep & { kind: "transfer" }, "kind" | "to">;

/**
 * Plans the next step for one group. Returns an instruction for its leader, `converged` if the group has the replicas
 * that it should have, `lacksNode` if it needs a replica that no node can host, or `wait`. Changes of the map go into
 * the draft.
 */
function stepOf(view: ClusterView, group: GroupId, report: GroupReport): Step | "converged" | "lacksNode" | "wait" {
  const { draft } = view;
  const members = draft.replicasOf(group);
  const configured = new Set([...report.voters, ...report.learners]);
  const stays = new Set(members.filter((member) => view.stays(member)).map(({ replica }) => replica));

  // The map no longer wants this learner, or a delayed step added a learner that the map does not list.
  const stray = report.learners.find((learner) => !stays.has(learner));
  if (stray !== undefined) return { kind: "configure", change: { remove: stray } };
  // A learner on a dead node never catches up, and automatic replacement would wait for it for ever.
  const dead = members.find(
    ({ replica, node }) =>
      report.learners.includes(replica) && !report.active.includes(replica) && view.isOverdue(node),
  );
  if (dead !== undefined) return { kind: "configure", change: { remove: dead.replica } };

  const staying = report.voters.filter((voter) => stays.has(voter));
  const surplus = new Surplus(view, report, staying);
  if (surplus.dropNewReplica() || surplus.swapFailedVoter()) return "wait";

  // Add the replicas that the map lists but the Raft configuration lacks.
  const learnersMax = growsByTwo(view, report, staying) ? 2 : 1;
  const unconfigured = members.filter(({ replica }) => !configured.has(replica));
  for (const member of unconfigured) {
    const { replica, node } = member;
    // Also retire a replica whose node went down before it was added, so that another node can host the replica.
    if (!stays.has(replica) || !view.observed.isUp(node)) retire(view, group, member);
    else if (report.learners.length < learnersMax) return { kind: "configure", change: { addLearner: replica } };
  }

  const successors = staying.filter((voter) => !view.observed.corrupt.has(voter));
  const learner = report.learners[0];
  if (report.learners.slice(0, learnersMax).some((one) => !report.caughtUp.includes(one))) return "wait";
  if (learnersMax === 2 && report.learners.length === 1) {
    if (view.nodeFor(group) !== undefined) return addReplica(view, group, configured);
    if (view.expectsNodeFor(group)) return "wait";
  }
  const departing = departingVoters(view, report, staying);
  // Remove inactive voters first, so that working ones keep voting until the dead ones have been replaced.
  const leaving =
    departing.find((voter) => !report.active.includes(voter)) ??
    departing.find((voter) => !isCurrent(report, voter)) ??
    departing[0];
  if (leaving !== undefined && stays.has(leaving)) {
    draft.markLeaving(group, leaving);
    return "wait";
  }
  const corrupt = members.find((member) => member.damaged && report.voters.includes(member.replica))?.replica;
  if (corrupt !== undefined && learner === undefined && view.mayRemoveWithoutReplacement(report, corrupt)) {
    return remove(view, report, corrupt, successors, undefined);
  }
  // If the group is about to have too many replicas, choose one that leaves.
  const wanted = view.wantedReplicaCount(group);
  if (staying.length + report.learners.length > wanted) {
    surplus.dropVoter();
    return "wait";
  }
  // Remove a leaving voter once the group can do without it. A learner is promoted in the same change.
  if (leaving !== undefined && (learner !== undefined || staying.length >= wanted)) {
    return remove(view, report, leaving, successors, learner);
  }
  if (learner !== undefined) return { kind: "configure", change: { promote: learner } };
  if (unconfigured.length > 0) return "wait";
  // A leaving voter that `departingVoters` holds back needs a replacement, even if enough others stay.
  if (staying.length >= wanted && staying.length === report.voters.length) return "converged";
  return addReplica(view, group, configured);
}

/**
 * True if two learners must catch up before either is promoted. Four voters in three zones do not survive the loss of a
 * zone, so a group should not have an even size for as long as a copy takes. A second voter is worth having at once,
 * and so is one that makes up for a corrupt or dead voter.
 */
function growsByTwo(view: ClusterView, { group, voters }: GroupReport, staying: readonly ReplicaId[]): boolean {
  const { length } = voters;
  if (view.draft.membership.areCopiesChosen === undefined || staying.length < length) return false;
  if (length === 1 || length % 2 === 0 || length + 2 > view.wantedReplicaCount(group)) return false;
  const members = view.draft.replicasOf(group).filter(({ replica }) => voters.includes(replica));
  return !members.some(({ replica, node }) => view.observed.corrupt.has(replica) || view.isOverdue(node));
}

/**
 * Returns the voters of which the next configuration change removes one. Every promotion passes through here, so this
 * is what keeps a second voter off a machine, whatever has happened since the learner's node was chosen: a learner can
 * only replace the voter on its own machine, even one that was meant to stay.
 */
function departingVoters(
  view: ClusterView,
  { group, voters, learners, active }: GroupReport,
  staying: readonly ReplicaId[],
): ReplicaId[] {
  const leaving = voters.filter((voter) => !staying.includes(voter));
  const learner = learners[0];
  if (learner !== undefined) {
    const choices = [view.conflictsOf(group, learner, leaving), view.conflictsOf(group, learner, staying)];
    return choices.find(({ length }) => length > 0) ?? leaving;
  }
  // A group that shrinks gives up no machine while another has two voters, which could then be a quorum.
  const sharesMachine = (voter: ReplicaId): boolean => view.conflictsOf(group, voter, voters).length > 0;
  if (leaving.length === 0 || !voters.some(sharesMachine)) return leaving;
  const sharing = leaving.filter(sharesMachine);
  // If the majority depends on each of these, only a failed voter can go first.
  const working = voters.filter((voter) => active.includes(voter));
  const isNeeded = (voter: ReplicaId): boolean =>
    working.includes(voter) && (working.length - 1) * 2 <= voters.length - 1;
  return sharing.length > 0 && sharing.every(isNeeded) ? leaving.filter((voter) => !working.includes(voter)) : sharing;
}

/** Plans another replica for a group that has too few. */
function addReplica(view: ClusterView, group: GroupId, configured: ReadonlySet<ReplicaId>): "lacksNode" | "wait" {
  const { draft } = view;
  const node = view.nodeFor(group);
  // If a replica was due to leave but its replacement is gone, keep the replica.
  const kept = draft
    .replicasOf(group)
    .find(
      (member) =>
        configured.has(member.replica) &&
        view.staying.includes(member.node) &&
        member.leaves &&
        !member.damaged &&
        view.mayHost(group, member.node),
    );
  if (kept !== undefined) draft.cancelLeaving(group, kept.replica);
  else if (node !== undefined) draft.assignReplica(group, node);
  else return "lacksNode";
  return "wait";
}

/** Removes a voter, provided that a majority of the remaining voters is active. A leader transfers leadership first. */
function remove(
  { observed }: ClusterView,
  report: GroupReport,
  removed: ReplicaId,
  successors: readonly ReplicaId[],
  promote: ReplicaId | undefined,
): Step | "wait" {
  const { leader, voters, active } = report;
  const after = [...voters.filter((voter) => voter !== removed), ...(promote === undefined ? [] : [promote])];
  // In a group that shrinks, writes would wait for a voter that is still catching up.
  const counts = (voter: ReplicaId): boolean =>
    promote === undefined ? isCurrent(report, voter) : active.includes(voter);
  if (after.filter(counts).length * 2 <= after.length) return "wait";
  // A corrupt voter logs writes, so it counts towards the majority, but it has no rows.
  if (after.filter(counts).every((voter) => observed.corrupt.has(voter))) return "wait";
  if (awaitsIndexes(report, removed, after)) return "wait";
  if (removed !== leader)
    return { kind: "configure", change: { remove: removed, ...(promote !== undefined && { promote }) } };
  const able = successors.filter((voter) => voter !== removed && counts(voter));
  const successor = able.find((voter) => report.searchable?.includes(voter)) ?? able[0];
  if (successor !== undefined) return { kind: "transfer", to: successor };
  // Only the incoming learner could take over leadership, so promote it first.
  return promote === undefined ? "wait" : { kind: "configure", change: { promote } };
}

/**
 * True if the searches need the voter until another has built its indexes. They should survive a failure, like the quorum,
 * but that must not delay the repair of a group that has had one. A build that has failed or is blocked is not awaited.
 */
function awaitsIndexes(report: GroupReport, removed: ReplicaId, after: readonly ReplicaId[]): boolean {
  const { voters, active, searchable = [], indexing = [] } = report;
  if (!searchable.includes(removed) || !after.some((voter) => indexing.includes(voter))) return false;
  const wanted = voters.every((voter) => active.includes(voter)) ? 2 : 1;
  return after.filter((voter) => searchable.includes(voter)).length < wanted;
}

/**
 * Marks at most one corrupt replica in the cluster for replacement at a time, because its group may tolerate no failure
 * until the replacement is ready.
 */
function replaceCorrupt(view: ClusterView): void {
  const { draft, observed } = view;
  let markFirstCandidate: (() => void) | undefined;
  for (const { group, replicas } of draft.placements) {
    const report = observed.reports.get(group);
    if (report === undefined) continue;
    const newlyCorrupt = replicas.filter(
      ({ replica, damaged }) => observed.corrupt.has(replica) && damaged === undefined,
    );
    // A corrupt learner has no vote, so it can be dropped at once.
    const learner = newlyCorrupt.find(({ replica }) => report.learners.includes(replica));
    if (learner !== undefined) return draft.markCorrupt(group, learner.replica);
    const isChanging = replicas.some(({ replica, damaged }) => damaged || !report.voters.includes(replica));
    // A rebuild in place also looks like growth by one, so a group that tolerates no failure meanwhile is waited for.
    const isFragile = report.voters.length < 3 && report.voters.length + 1 >= view.wantedReplicaCount(group);
    if (report.joint || (isChanging && (isFragile || !onlyGrows(view, group)))) return;
    const next = newlyCorrupt.find(
      ({ replica }) => view.nodeFor(group) !== undefined || view.mayRemoveWithoutReplacement(report, replica),
    );
    if (next !== undefined) markFirstCandidate ??= () => draft.markCorrupt(group, next.replica);
  }
  markFirstCandidate?.();
}

/** The record of an intact replica lets an archive tell a later return to its node from a rebuild there. */
function retire({ draft, observed }: ClusterView, group: GroupId, { replica, damaged }: ReplicaInfo): void {
  draft.retire(group, replica);
  if (damaged === true || observed.corrupt.has(replica)) return;
  if (!comparisonOf(draft.map).mismatches.some((one) => one.group === group)) draft.markRemovedIntact(replica);
}

/** Removes from the map the nodes that are leaving permanently and no longer host a replica. */
function removeDepartedNodes({ draft }: ClusterView): void {
  for (const { node, why, successor } of membershipOf(draft.map).leaving) {
    if (why === "drained" || (why === "replaced" && successor === undefined)) continue;
    if (draft.placements.every(({ replicas }) => replicas.every((replica) => replica.node !== node)))
      draft.removeNode(node);
  }
}

/** Balancing continues beside its own moves. It waits for all other work, and while a node is down. */
function mayBalance(view: ClusterView, unconverged: ReadonlySet<GroupId>): boolean {
  const { draft, staying, observed } = view;
  if (staying.length < 2 || !staying.every((node) => observed.isUp(node))) return false;
  if (unconverged.size === 0) return draft.change === undefined;
  // A corrupt replica is replaced only when no replica is moving.
  if (observed.corrupt.size > 0) return false;
  return [...unconverged].every((group) => {
    const replicas = draft.replicasOf(group);
    return (
      observed.reports.has(group) &&
      replicas.every(({ node }) => staying.includes(node)) &&
      plannedNodesOf({ replicas }).length === view.wantedReplicaCount(group)
    );
  });
}
