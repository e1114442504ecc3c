import { type GroupId, type Index, META_GROUP, NO_REPLICA, type NodeId, type ReplicaId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { encodeConfChange, type MemberChange, type RaftCore } from "../../raft/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  type GroupReport,
  type GroupStep,
  type MembersChange,
  nextSteps,
  nodeOf,
} from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import {
  type DiskReport,
  encodeMembers,
  type IndexState,
  isDiskStall,
  type MembersMessage,
} from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import { MachineStability } from "./machine-stability.ts";

/** Reports older than this are ignored. Leaders report at least twice in this time. */
const REPORT_MS_MAX = 2_000;

interface ControllerDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "log" | "requestIteration">;
  readonly raft: RaftCore;
  readonly log: Pick<Log, "last">;
  readonly links: Pick<PeerLinks, "send">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "reachableLeader" | "isUp" | "isVoteOnly" | "applyLagMsOf" | "indexStateOf">;
  readonly diskReports: ReadonlyMap<NodeId | undefined, DiskReport>;
  /** Proposes a change to the meta group, which this node leads. `complete` is always called. */
  propose(change: MembersChange, complete: (reply: Reply) => void): void;
}

/**
 * The control loop that adds, moves and removes replicas until every Raft group has the members that it should have. It
 * runs on every node, in two roles:
 *
 * - The leader of each group reports the group's Raft configuration to the leader of the meta group, and executes the
 *   steps that it gets back.
 * - The leader of the meta group computes the next steps from those reports (`nextSteps`). A step is either a change of
 *   the cluster map or an instruction to a group's leader.
 *
 * Messages can be lost, delayed or duplicated. An instruction therefore names the Raft configuration that it was
 * computed for, and a change of the map names the version of the membership. Either is ignored if that state has
 * changed.
 */
export class MembershipController {
  readonly #deps: ControllerDependencies;
  readonly #reports: Map<GroupId, { readonly report: GroupReport; readonly atMs: number }> = new Map();
  /** The corrupt replicas of all nodes, with the time at which each was last reported. */
  readonly #corruptReportedAtMs: Map<ReplicaId, number> = new Map();
  /**
   * For each group that this node leads, the last log index at the previous report. A follower that has reached it
   * counts as caught up.
   */
  readonly #lastIndexAtReport: Map<GroupId, Index> = new Map();
  /**
   * When each unreachable node was first seen to be down. Every node tracks this, so that it survives a change of the
   * meta group's leader.
   */
  readonly #unreachableSinceMs: Map<NodeId, number> = new Map();
  /** When this node became the meta group's leader. */
  #leadsSinceMs: number | undefined;
  #proposing = false;
  readonly #machines: MachineStability;

  constructor(deps: ControllerDependencies) {
    this.#deps = deps;
    this.#machines = new MachineStability(deps.map.current);
  }

  /**
   * Sends this node's reports and, on the meta group's leader, runs the control loop. Until the membership changes for
   * the first time, only corrupt replicas are reported.
   */
  tick(): void {
    const { self, env, hints, links, map } = this.#deps;
    this.#trackUnreachable(map.current);
    this.#machines.update(map.current, env.monotonicMs());
    const metaLeader = hints.reachableLeader(META_GROUP);
    const reports = map.current.membership === undefined ? [] : this.#ownReports();
    const corrupt = this.#corruptReplicas();
    if (metaLeader !== undefined && metaLeader !== self && reports.length + corrupt.length > 0) {
      links.send(metaLeader, encodeMembers({ reports, damaged: corrupt }));
    }
    const meta = this.#deps.replicas.get(META_GROUP);
    if (meta === undefined || !isEstablishedLeader(meta)) {
      this.#leadsSinceMs = undefined;
      this.#corruptReportedAtMs.clear();
      return this.#reports.clear();
    }
    this.receive({ reports, damaged: corrupt });
    this.#leadsSinceMs ??= env.monotonicMs();
    // A new leader waits, because the first reports that it receives may be delayed ones. It also waits while a change
    // of the map is in flight, because an instruction could promote a replica that the change removes.
    if (this.#proposing || env.monotonicMs() - this.#leadsSinceMs < REPORT_MS_MAX) return;
    this.#takeNextSteps(map.current);
  }

  #trackUnreachable({ nodes }: ClusterMap): void {
    const { env, hints } = this.#deps;
    for (const node of this.#unreachableSinceMs.keys())
      if (!nodes.has(node) || hints.isUp(node)) this.#unreachableSinceMs.delete(node);
    for (const node of nodes.keys()) {
      if (!hints.isUp(node) && !this.#unreachableSinceMs.has(node))
        this.#unreachableSinceMs.set(node, env.monotonicMs());
    }
  }

  receive({ reports, step, damaged }: MembersMessage): void {
    for (const report of reports ?? []) this.#onReport(report);
    for (const replica of damaged ?? []) this.#corruptReportedAtMs.set(replica, this.#deps.env.monotonicMs());
    if (step !== undefined) this.#execute(step);
  }

  /**
   * Ignores a report that arrives out of order. Otherwise the map could drop a replica that has become a voter since.
   */
  #onReport(report: GroupReport): void {
    const known = this.#reports.get(report.group)?.report;
    if (known !== undefined && isLater(known, report)) return;
    this.#reports.set(report.group, { report, atMs: this.#deps.env.monotonicMs() });
  }

  #takeNextSteps(map: ClusterMap): void {
    const { self, env, hints, links } = this.#deps;
    const since = env.monotonicMs() - REPORT_MS_MAX;
    // Stale reports stay in `#reports`, because `#onReport` compares new ones with them.
    const fresh = [...this.#reports.values()].filter(({ atMs }) => atMs >= since);
    const reports = new Map(fresh.map(({ report }) => [report.group, report]));
    for (const [replica, atMs] of this.#corruptReportedAtMs)
      if (atMs < since) this.#corruptReportedAtMs.delete(replica);
    const corrupt = new Set(this.#corruptReportedAtMs.keys());
    const unreachableMs = (node: NodeId): number =>
      env.monotonicMs() - (this.#unreachableSinceMs.get(node) ?? env.monotonicMs());
    const { isStable: areMachinesStable, newNodes } = this.#machines;
    const steps = nextSteps(map, {
      reports,
      corrupt,
      areMachinesStable,
      newNodes,
      isUp: (node) => hints.isUp(node),
      unreachableMs,
    });
    for (const step of steps.groups) {
      const node = nodeOf(map, step.group, reports.get(step.group)?.leader ?? NO_REPLICA);
      if (node === self) this.#execute(step);
      else if (node !== undefined) links.send(node, encodeMembers({ step }));
    }
    if (steps.map === undefined) return;
    this.#proposing = true;
    // A proposal that loses a conflict changes nothing, and the next tick computes new steps.
    this.#deps.propose(steps.map, () => {
      this.#proposing = false;
    });
  }

  #corruptReplicas(): ReplicaId[] {
    return [...this.#deps.replicas.values()].filter(({ corruption }) => corruption !== undefined).map(({ id }) => id);
  }

  #ownReports(): GroupReport[] {
    const reports: GroupReport[] = [];
    for (const replica of this.#deps.replicas.values()) {
      if (isEstablishedLeader(replica)) reports.push(this.#reportOf(replica));
      else this.#lastIndexAtReport.delete(replica.group);
    }
    return reports;
  }

  #reportOf(replica: Replica): GroupReport {
    const { group, id, term, configurations } = replica;
    const { voters, learners, votersOutgoing } = replica.stateMachine.applied.confState;
    const previousLast = this.#lastIndexAtReport.get(group);
    this.#lastIndexAtReport.set(group, this.#deps.log.last(group));
    const progress = this.#deps.raft.progress(group);
    // Followers in a quiescent group do not count as recently active. Wake the group, so that heartbeats show which are
    // up.
    if (progress.some(({ peer, recentActive }) => !recentActive && peer !== id)) this.#deps.raft.wake(group);
    const { hints, map, diskReports } = this.#deps;
    const keepsUp = (peer: ReplicaId): boolean => {
      const node = nodeOf(map.current, group, peer);
      return node !== undefined && hints.isUp(node) && hints.applyLagMsOf(node, group) === 0;
    };
    // A stalled node answers heartbeats, but it refuses to lead, and a quorum must not depend on it.
    const isStalled = (peer: ReplicaId): boolean =>
      isDiskStall(diskReports.get(nodeOf(map.current, group, peer))?.state);
    const active = progress
      .filter(({ peer, recentActive }) => (recentActive && !isStalled(peer)) || peer === id)
      .map(({ peer }) => peer);
    // A follower is caught up if its match index is recent, whatever its progress state in raft-rs. One that was
    // briefly down stays in the state Probe until the next entry, which may never come.
    const caughtUp = progress
      .filter(
        ({ peer, matched }) =>
          previousLast !== undefined && matched >= previousLast && active.includes(peer) && keepsUp(peer),
      )
      .map(({ peer }) => peer);
    const joint = votersOutgoing.length > 0 || replica.removals.isPending;
    const report = { group, leader: id, term, changes: configurations, voters, learners, joint, active, caughtUp };
    return replica.indexes?.state === undefined ? report : { ...report, ...this.#indexesOf(group, active) };
  }

  #indexesOf(group: GroupId, active: readonly ReplicaId[]): Pick<GroupReport, "searchable" | "indexing"> {
    const { hints, map } = this.#deps;
    const inState = (wanted: IndexState): ReplicaId[] =>
      active.filter((peer) => {
        const node = nodeOf(map.current, group, peer);
        if (node === undefined || !hints.isUp(node) || hints.isVoteOnly(node, group)) return false;
        // A new replica reports no indexes until it has its rows.
        return (hints.indexStateOf(node, group) ?? "building") === wanted;
      });
    return { searchable: inState("ready"), indexing: inState("building") };
  }

  /** Executes a step if this node leads the group, and the term and the configuration are still as reported. */
  #execute(step: GroupStep): void {
    const { env, map, raft, replicas } = this.#deps;
    const replica = replicas.get(step.group);
    if (replica?.leads !== true || replica.term !== step.mark.term) return;
    if (replica.configurations !== step.mark.changes) return;
    if (step.kind === "transfer") {
      // The controller repeats the step, so the leader leaves after its copy.
      if (replica.transfers.outgoing.isCostlyToRepeat) return;
      raft.transferLeader(step.group, step.to);
      return env.requestIteration();
    }
    const { addLearner, promote, remove } = step.change;
    const knows = (id: typeof addLearner): boolean =>
      id === undefined || nodeOf(map.current, step.group, id) !== undefined;
    // Wait until the local map has the replica's node, because no message could be sent to the replica before then.
    if (!knows(addLearner) || !knows(promote)) return;
    const changes: MemberChange[] = [];
    if (addLearner !== undefined) changes.push({ kind: "addLearner", replica: addLearner });
    if (promote !== undefined) changes.push({ kind: "addVoter", replica: promote });
    if (remove !== undefined) changes.push({ kind: "remove", replica: remove });
    env.log("info", "changing the members of a Raft group", { group: step.group, ...step.change });
    replica.reconfigure(encodeConfChange(changes));
  }
}

/** Until a leader has applied an entry of its own term, its map or its group's configuration may be out of date. */
const isEstablishedLeader = ({ leads, stateMachine, term }: Replica): boolean =>
  leads && stateMachine.applied.term === term;

/** A term has one leader, so the counts of configuration changes in reports of the same term are comparable. */
const isLater = (one: GroupReport, other: GroupReport): boolean =>
  one.term > other.term || (one.term === other.term && one.changes > other.changes);
