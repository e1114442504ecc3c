import {
  type GroupId,
  type Index,
  LEVEL_FIRST,
  META_GROUP,
  NO_REPLICA,
  type NodeId,
  type ReplicaId,
} from "../base/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  type GroupReport,
  type GroupStep,
  type MembersChange,
  nextSteps,
  nodeOf,
} from "../cluster/index.ts";
import type { Reply } from "../command/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { LeaderHints } from "../leadership/index.ts";
import type { Log } from "../log/index.ts";
import { encodeMembers, type MembersMessage } from "../messages/index.ts";
import { encodeConfChange, type MemberChange, type RaftCore } from "../raft/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Upgrade } from "../upgrade/index.ts";

/** A leader says how its group is at least twice as often. */
const REPORT_MS_MAX = 2_000;

interface ControllerDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "log" | "requestPass">;
  readonly raft: RaftCore;
  readonly log: Pick<Log, "last">;
  readonly links: PeerLinks;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "reachableLeader" | "isUp">;
  readonly upgrade: Pick<Upgrade, "levels">;
  /** To the meta group, which is led here. `complete` is always called. */
  propose(change: MembersChange, complete: (reply: Reply) => void): void;
}

/**
 * Brings the groups to where the membership wants them. Leaders report to the node that leads the map; there `nextSteps` says what is to
 * be done, which is an entry of the map or an order to a leader. Every message may be lost, late or twice: an order names the
 * configuration that it was made for, and a change of the map the membership, and nobody takes one that was made for another.
 */
export class MembershipController {
  readonly #deps: ControllerDependencies;
  readonly #reports: Map<GroupId, { readonly report: GroupReport; readonly atMs: number }> = new Map();
  /** Damaged replicas of all nodes, and when their nodes last said so. */
  readonly #damaged: Map<ReplicaId, number> = new Map();
  /** Where the logs that are led here ended when they were last reported of. */
  readonly #lastIndexAtReport: Map<GroupId, Index> = new Map();
  /** Since when nodes cannot be reached. Every node counts: whoever leads the map next has seen it, too. */
  readonly #unreachableSinceMs: Map<NodeId, number> = new Map();
  /** Since when the map is led here. */
  #leadsSinceMs: number | undefined;
  #proposing = false;

  constructor(deps: ControllerDependencies) {
    this.#deps = deps;
  }

  /** Nothing moves in a cluster whose members were never changed, and nothing is said but that a replica is damaged. */
  tick(): void {
    const { self, env, hints, links, map } = this.#deps;
    this.#trackUnreachable(map.current);
    const to = hints.reachableLeader(META_GROUP);
    const reports = map.current.membership === undefined ? [] : this.#ownReports();
    const damaged = this.#corruptReplicas();
    if (to !== undefined && to !== self && reports.length + damaged.length > 0) {
      links.send(to, encodeMembers({ reports, damaged }));
    }
    const meta = this.#deps.replicas.get(META_GROUP);
    if (meta === undefined || !isEstablishedLeader(meta)) {
      this.#leadsSinceMs = undefined;
      this.#damaged.clear();
      return this.#reports.clear();
    }
    this.receive({ reports, damaged });
    this.#leadsSinceMs ??= env.monotonicMs();
    // The first reports may be late ones; newer ones follow them. And while a change of the map is undecided, an order could give
    // a vote to a replica that the change drops.
    if (this.#proposing || env.monotonicMs() - this.#leadsSinceMs < REPORT_MS_MAX) return;
    this.#control(map.current);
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
    for (const replica of damaged ?? []) this.#damaged.set(replica, this.#deps.env.monotonicMs());
    if (step !== undefined) this.#execute(step);
  }

  /** One that comes late must not count as the newest: the map would drop a replica that votes by now. */
  #onReport(report: GroupReport): void {
    const known = this.#reports.get(report.group)?.report;
    if (known !== undefined && isLater(known, report)) return;
    this.#reports.set(report.group, { report, atMs: this.#deps.env.monotonicMs() });
  }

  #control(map: ClusterMap): void {
    const { self, env, hints, links } = this.#deps;
    const since = env.monotonicMs() - REPORT_MS_MAX;
    // Older ones are kept all the same: `#onReport` goes by them.
    const fresh = [...this.#reports.values()].filter(({ atMs }) => atMs >= since);
    const reports = new Map(fresh.map(({ report }) => [report.group, report]));
    for (const [replica, atMs] of this.#damaged) if (atMs < since) this.#damaged.delete(replica);
    const damaged = new Set(this.#damaged.keys());
    const awayMs = (node: NodeId): number =>
      env.monotonicMs() - (this.#unreachableSinceMs.get(node) ?? env.monotonicMs());
    const steps = nextSteps(map, { reports, damaged, isUp: (node) => hints.isUp(node), awayMs });
    for (const step of steps.groups) {
      const node = nodeOf(map, step.group, reports.get(step.group)?.leader ?? NO_REPLICA);
      if (node === self) this.#execute(step);
      else if (node !== undefined) links.send(node, encodeMembers({ step }));
    }
    if (steps.map === undefined) return;
    this.#proposing = true;
    // One that came too late changes nothing, and the next look finds what is to be done then.
    this.#deps.propose(steps.map, () => {
      this.#proposing = false;
    });
  }

  /** An older version could neither read it nor do anything about it. */
  #corruptReplicas(): ReplicaId[] {
    if (this.#deps.upgrade.levels.least === LEVEL_FIRST) return [];
    return [...this.#deps.replicas.values()].filter(({ damage }) => damage !== undefined).map(({ id }) => id);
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
    const { voters, learners, votersOutgoing } = replica.machine.applied.confState;
    const previousLast = this.#lastIndexAtReport.get(group);
    this.#lastIndexAtReport.set(group, this.#deps.log.last(group));
    const progress = this.#deps.raft.progress(group);
    // In a group that rests nobody is heard of: heartbeats tell who is there.
    if (progress.some(({ peer, recentActive }) => !recentActive && peer !== id)) this.#deps.raft.wake(group);
    const { hints, map } = this.#deps;
    const isUp = (peer: ReplicaId): boolean => {
      const node = nodeOf(map.current, group, peer);
      return node !== undefined && hints.isUp(node);
    };
    const active = progress.filter(({ peer, recentActive }) => recentActive || peer === id).map(({ peer }) => peer);
    // One that was away for a moment is only probed until there is another entry, which may be never.
    const caughtUp = progress
      .filter(
        ({ peer, matched }) =>
          previousLast !== undefined && matched >= previousLast && active.includes(peer) && isUp(peer),
      )
      .map(({ peer }) => peer);
    const joint = votersOutgoing.length > 0;
    return { group, leader: id, term, changes: configurations, voters, learners, joint, active, caughtUp };
  }

  /** For a group that is led here, if it is still as it was reported. */
  #execute(step: GroupStep): void {
    const { env, map, raft, replicas } = this.#deps;
    const replica = replicas.get(step.group);
    if (replica?.leads !== true || replica.term !== step.mark.term) return;
    if (replica.configurations !== step.mark.changes) return;
    if (step.kind === "transfer") {
      raft.transferLeader(step.group, step.to);
      return env.requestPass();
    }
    const { addLearner, promote, remove } = step.change;
    const knows = (id: typeof addLearner): boolean =>
      id === undefined || nodeOf(map.current, step.group, id) !== undefined;
    // Nothing could be sent to a replica whose node is not known here yet.
    if (!knows(addLearner) || !knows(promote)) return;
    const changes: MemberChange[] = [];
    if (addLearner !== undefined) changes.push({ kind: "addLearner", replica: addLearner });
    if (promote !== undefined) changes.push({ kind: "addVoter", replica: promote });
    if (remove !== undefined) changes.push({ kind: "remove", replica: remove });
    env.log("info", "the group's members change", { group: step.group, ...step.change });
    replica.reconfigure(encodeConfChange(changes));
  }
}

/** Before a leader has applied an entry of its own term, its map, or the members that it knows, may be old ones. */
const isEstablishedLeader = ({ leads, machine, term }: Replica): boolean => leads && machine.applied.term === term;

/** Within a term one leader counts the changes that it sees. */
const isLater = (one: GroupReport, other: GroupReport): boolean =>
  one.term > other.term || (one.term === other.term && one.changes > other.changes);
