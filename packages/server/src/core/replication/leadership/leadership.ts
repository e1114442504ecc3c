import { coverageProbe, type GroupId, META_GROUP, type NodeId, type ReplicaId, TICK_MS } from "../../base/index.ts";
import { type PeerProgress, type RaftCore, Role } from "../../raft/index.ts";
import {
  type CurrentMap,
  clusterSettingsOf,
  coordinatorOf,
  membersOf,
  preferredLeader,
  type ReplicaInfo,
} from "../cluster/index.ts";
import type { DiskReport, ReturnNotice } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import type { LeaderHints } from "./hints.ts";
import type { LeaderEligibility } from "./leader-eligibility.ts";
import type { LeaderReturn } from "./leader-return.ts";
import type { Traffic } from "./traffic.ts";

/** When a leader's process has exited, each follower waits for its rank times this delay before it campaigns. */
const FAILOVER_RANK_DELAY_MS = 50;
/** Interval at which a leader checks whether the preferred replica should lead instead. */
const LEADER_BALANCE_TICKS = 40;
/** A restarted node's last notice may be lost, so the earlier ones expire. */
const NOTICE_MS = 5_000;

/** The parts of the node that `Leadership` depends on. */
export interface LeadershipDependencies {
  readonly self: NodeId;
  readonly raft: RaftCore;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** What other nodes report about their eligibility to lead. */
  readonly hints: Pick<LeaderHints, "isUp" | "isSteady" | "isIneligible" | "isOverloaded" | "isVoteOnly">;
  readonly diskReports: ReadonlyMap<NodeId, DiskReport>;
  /** Whether this node itself may lead. */
  readonly eligibility: LeaderEligibility;
  readonly traffic: Traffic;
  /** Set if this node has been restarted. */
  readonly leaderReturn?: LeaderReturn | undefined;
}

/** Ticks between two campaigns to replace a leader whose process has exited. */
const RETRY_TICKS = 3;
const ATTEMPTS_MAX = 5;

interface ReturningNode {
  invited: GroupId | undefined;
  readonly expiresMs: number;
}

interface Failover {
  readonly rank: number;
  ticksLeft: number;
  attemptsLeft: number;
}

/**
 * Leader placement on top of Raft. It has three jobs:
 * - It fails over at once when a leader's process has certainly exited, which is when its address refuses connections.
 *   All other failures are left to Raft's election timeout, because campaigning against a live leader only disrupts it.
 * - It moves a leadership to the node that receives most of the shard's requests (see `Traffic`), or else to the
 *   coordinator's node if the shard has cross-shard requests, or else to the replica that the cluster map prefers.
 *   A restarted node gets only the one that it invites (see `LeaderReturn`).
 *   None of this moves a healthy leader of the meta group.
 * - It transfers leaderships away before a shutdown, or when the disk or the links are unhealthy.
 */
export class Leadership {
  readonly #deps: LeadershipDependencies;
  readonly #failovers: Map<GroupId, Failover> = new Map();
  readonly #returning: Map<NodeId, ReturningNode> = new Map();
  /** For each group that this node leads, the number of `Traffic`'s windows that have ended since it began to. */
  readonly #windowsLed: Map<GroupId, number> = new Map();

  constructor(deps: LeadershipDependencies) {
    this.#deps = deps;
  }

  /**
   * Call when the node's process has exited. The groups that it led forget their leader and campaign in order of rank.
   */
  nodeGone(node: NodeId): void {
    for (const replica of this.#deps.replicas.values()) {
      if (replica.stopped !== undefined || replica.leads) continue;
      const members = membersOf(this.#deps.map.current, replica.group);
      const leader = members.find((member) => member.replica === replica.leader);
      if (leader === undefined || leader.node !== node) continue;
      this.#deps.raft.forgetLeader(replica.group);
      const rank = this.#rank(members, replica, node);
      const ticksLeft = Math.ceil((rank * FAILOVER_RANK_DELAY_MS) / TICK_MS);
      this.#failovers.set(replica.group, { rank, ticksLeft, attemptsLeft: ATTEMPTS_MAX });
      if (rank > 0) continue;
      coverageProbe("failover: campaigns at once");
      this.#deps.raft.campaign(replica.group);
    }
  }

  /** Call when the link to a node has broken, so that messages in flight to it are lost. */
  unreachable(node: NodeId): void {
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.leads) continue;
      const peer = membersOf(this.#deps.map.current, replica.group).find((member) => member.node === node);
      if (peer === undefined) continue;
      replica.transfers.unreachable(peer.replica);
      this.#deps.raft.reportUnreachable(replica.group, peer.replica);
    }
  }

  /**
   * Returns the replica's position in the campaign order. The order is rotated by group, so that one survivor does not
   * lead all groups.
   */
  #rank(members: readonly ReplicaInfo[], replica: Replica, deadNode: NodeId): number {
    const living = members.filter(
      ({ node }) =>
        node !== deadNode && this.#deps.hints.isUp(node) && !this.#deps.hints.isVoteOnly(node, replica.group),
    );
    const own = living.findIndex((member) => member.replica === replica.id);
    const rank = (own - (replica.group % living.length) + living.length) % living.length;
    // An ineligible node campaigns last, but does campaign: an ineligible leader is better than none.
    return this.#deps.eligibility.isIneligible ? living.length + rank : rank;
  }

  /**
   * Call at startup and when another node connects. Each preferred replica campaigns as soon as a majority of its group
   * is reachable, which avoids waiting for an election timeout. If the group has a leader, the pre-vote fails
   * harmlessly. The replica does not campaign during an election, because it could defeat the target of a leadership
   * transfer.
   */
  campaignWherePreferred(): void {
    if (this.#deps.eligibility.isIneligible) return;
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.serves || replica.leader !== 0 || replica.electing) continue;
      const members = membersOf(this.#deps.map.current, replica.group);
      const reachable = members.filter((member) => this.#deps.hints.isUp(member.node)).length;
      const preferred = preferredLeader(this.#deps.map.current, replica.group);
      if (preferred?.replica === replica.id && reachable * 2 > members.length) this.#deps.raft.campaign(replica.group);
    }
  }

  /** `count` is the running number of the tick. */
  tick(count: number, nowMs: number): void {
    for (const replica of this.#deps.replicas.values()) {
      this.#tickFailover(replica);
      // The Raft core would step down after an election timeout. A transfer avoids that period without a leader.
      if (replica.role === Role.leader && !replica.serves) this.#transferToAnyMember(replica);
    }
    const hasWindowEnded = this.#deps.traffic.tick(nowMs, this.#leads, coordinatorOf(this.#deps.map.current));
    this.#countWindowsLed(hasWindowEnded);
    this.#deps.leaderReturn?.tick(nowMs);
    for (const [node, returning] of this.#returning) {
      if (nowMs >= returning.expiresMs) this.#returning.delete(node);
      else this.#answerInvitation(node, returning);
    }
    if (this.#deps.eligibility.electionsAreSlow) return;
    const { replicas } = this.#deps;
    if (hasWindowEnded) for (const replica of replicas.values()) this.#followTraffic(replica);
    if (count % LEADER_BALANCE_TICKS === 0) for (const replica of replicas.values()) this.#balance(replica);
  }

  #countWindowsLed(hasWindowEnded: boolean): void {
    for (const group of this.#windowsLed.keys()) if (!this.#leads(group)) this.#windowsLed.delete(group);
    if (!hasWindowEnded) return;
    for (const { group, leads } of this.#deps.replicas.values())
      if (leads) this.#windowsLed.set(group, (this.#windowsLed.get(group) ?? 0) + 1);
  }

  onReturnNotice(from: NodeId, notice: ReturnNotice, nowMs: number): void {
    if (notice === "all") {
      this.#returning.delete(from);
      return;
    }
    const returning = { invited: notice === "none" ? undefined : notice, expiresMs: nowMs + NOTICE_MS };
    this.#returning.set(from, returning);
    this.#answerInvitation(from, returning);
  }

  /** Under load a follower has all entries only at times, so this is tried again on every tick. */
  #answerInvitation(from: NodeId, { invited }: ReturningNode): void {
    const { replicas, eligibility, map } = this.#deps;
    const replica = invited === undefined ? undefined : replicas.get(invited);
    if (replica === undefined || eligibility.electionsAreSlow) return;
    if (this.#destinationOf(replica)?.node === from) this.#followTraffic(replica);
    else if (preferredLeader(map.current, replica.group)?.node === from) this.#balance(replica);
  }

  readonly #leads = (group: GroupId): boolean => this.#deps.replicas.get(group)?.leads === true;

  #tickFailover(replica: Replica): void {
    const failover = this.#failovers.get(replica.group);
    if (failover === undefined) return;
    if (replica.leader !== 0 || replica.stopped !== undefined || failover.attemptsLeft === 0) {
      this.#failovers.delete(replica.group);
      return;
    }
    failover.ticksLeft -= 1;
    if (failover.ticksLeft > 0) return;
    failover.attemptsLeft -= 1;
    coverageProbe("failover: campaigns again");
    failover.ticksLeft = RETRY_TICKS + failover.rank;
    this.#deps.raft.campaign(replica.group);
  }

  /** Returns the group's member on that node, unless the node's traffic must not decide where the leader runs. */
  #eligibleMemberOn(node: NodeId, group: GroupId): ReplicaInfo | undefined {
    const { map, hints } = this.#deps;
    if (!clusterSettingsOf(map.current).leadersFollowTraffic || hints.isOverloaded(node)) return undefined;
    return this.#stayingMemberOn(node, group);
  }

  #stayingMemberOn(node: NodeId, group: GroupId): ReplicaInfo | undefined {
    const { map } = this.#deps;
    if (map.current.membership?.leaving.some((leaving) => leaving.node === node) === true) return undefined;
    return membersOf(map.current, group).find((member) => member.node === node && member.leaves === undefined);
  }

  /** Whether this node goes on leading the group for the sake of its own clients. */
  #keepsForOwnClients({ group }: Replica): boolean {
    const { self, traffic, eligibility } = this.#deps;
    return traffic.keepsLeader(group) && !eligibility.isIneligible && this.#eligibleMemberOn(self, group) !== undefined;
  }

  /** The member on the other node that has most of the group's traffic, if it may lead. */
  #memberWithTraffic({ group }: Replica): ReplicaInfo | undefined {
    const source = this.#deps.traffic.sourceOf(group);
    return source === undefined || !this.#deps.hints.isSteady(source)
      ? undefined
      : this.#eligibleMemberOn(source, group);
  }

  /** The shard's member on the coordinator's node, if it may lead and both groups are on the same nodes. */
  #memberAtCoordinator(group: GroupId): ReplicaInfo | undefined {
    const { self, map, replicas, hints, eligibility } = this.#deps;
    const coordinator = coordinatorOf(map.current);
    if (coordinator === undefined || group === coordinator || group === META_GROUP) return undefined;
    const [members, voters] = [membersOf(map.current, group), membersOf(map.current, coordinator)];
    const node = voters.find(({ replica }) => replica === replicas.get(coordinator)?.leader)?.node;
    if (node === undefined || (node === self ? eligibility.isIneligible : !hints.isSteady(node))) return undefined;
    const hasSameNodes = members.every((member) => voters.some((voter) => voter.node === member.node));
    return hasSameNodes ? this.#eligibleMemberOn(node, group) : undefined;
  }

  /** Whether this node goes on leading the shard because it is the coordinator. */
  #keepsForCoordinator({ group }: Replica): boolean {
    const { self, traffic } = this.#deps;
    // A new leader knows the other nodes' requests only after a whole window. A restarted node does not wait for that.
    const isUnknown = (this.#windowsLed.get(group) ?? 0) < 2 && this.#returning.size === 0;
    return (isUnknown || traffic.keepsAtCoordinator(group)) && this.#memberAtCoordinator(group)?.node === self;
  }

  /** The other member to which the traffic draws the leadership. A node with most of the clients comes first. */
  #destinationOf(replica: Replica): ReplicaInfo | undefined {
    const { self, traffic } = this.#deps;
    const { group } = replica;
    const keeps = this.#keepsForOwnClients(replica);
    const gathers = traffic.attractsToCoordinator(group) && !(keeps && traffic.hasClearMajority(group));
    const member = gathers ? this.#memberAtCoordinator(group) : undefined;
    if (member !== undefined && member.node !== self) return this.#memberWithTraffic(replica) ?? member;
    return keeps ? undefined : this.#memberWithTraffic(replica);
  }

  /** Whether a change of the group's leader could restart the copy of a replica, a large write or a move of slots. */
  #hasLongWork({ group, transfers, requests }: Replica): boolean {
    if (transfers.running || requests.isStaging) return true;
    const map = this.#deps.map.current;
    return map.reshard !== undefined && (group === coordinatorOf(map) || requests.isExportingSlots);
  }

  /** Whether a peer needs a snapshot or entries that only this leader may have. */
  #hasLaggingPeer({ transfers }: Replica): boolean {
    return transfers.outgoing.needsThisLeader || transfers.pins.following.length > 0;
  }

  #followTraffic(replica: Replica): void {
    if (!replica.leads || this.#hasLongWork(replica) || this.#hasLaggingPeer(replica)) return;
    const member = this.#destinationOf(replica);
    if (member === undefined || !this.#tryTransfer(replica, member)) return;
    coverageProbe("leadership: given to the node with the traffic");
    this.#deps.traffic.forget(replica.group);
  }

  /** Transfers the leadership to the group's preferred replica, unless the traffic decides its place. */
  #balance(replica: Replica): void {
    const { self, map } = this.#deps;
    if (!replica.leads || this.#hasLongWork(replica)) return;
    if (this.#deps.eligibility.linksUnhealthy) return this.#giveWay(replica);
    if (this.#hasLaggingPeer(replica)) return;
    if (this.#keepsForOwnClients(replica) || this.#keepsForCoordinator(replica)) return;
    if (this.#destinationOf(replica) !== undefined) return;
    const preferred = preferredLeader(map.current, replica.group);
    if (preferred === undefined || preferred.node === self || !this.#tryTransfer(replica, preferred)) return;
    coverageProbe("leadership: given to the preferred replica");
  }

  /** A fallback must have more links than this node, or two nodes with unhealthy links would take turns. */
  #giveWay(leader: Replica): void {
    const { self, map, raft, eligibility, diskReports } = this.#deps;
    for (const { node } of membersOf(map.current, leader.group)) {
      const member = node === self ? undefined : this.#stayingMemberOn(node, leader.group);
      if (member !== undefined && this.#tryTransfer(leader, member)) return;
    }
    const fallback = this.#transferTarget(
      leader,
      (node) => eligibility.peersWithMoreLinks.includes(node) && diskReports.get(node)?.isFallback === true,
    );
    if (fallback !== undefined) raft.transferLeader(leader.group, fallback);
  }

  /** The meta group's leader is the Sentinel master, and clients close their connections whenever that changes. */
  staysWhileHealthy(group: GroupId): boolean {
    return group === META_GROUP;
  }

  /** Starts a transfer if the member is ready for it. A leader that must go does not wait for an invitation. */
  #tryTransfer(leader: Replica, member: ReplicaInfo): boolean {
    const { self, raft, eligibility } = this.#deps;
    if (!this.#canTakeOver(member, leader)) return false;
    const returning = this.#returning.get(member.node);
    const mayStay = !eligibility.isIneligible && this.#stayingMemberOn(self, leader.group) !== undefined;
    if (mayStay && this.staysWhileHealthy(leader.group)) return false;
    // A failed transfer blocks writes for a while, so an invitation is good for only one attempt.
    if (returning?.invited === leader.group) returning.invited = undefined;
    else if (returning !== undefined && mayStay) return false;
    raft.transferLeader(leader.group, member.replica);
    return true;
  }

  /** Whether the member has rows and a vote. The Raft core ignores a transfer to a learner. */
  #isElectable({ node, replica }: ReplicaInfo, { group, stateMachine }: Replica): boolean {
    return stateMachine.applied.confState.voters.includes(replica) && !this.#deps.hints.isVoteOnly(node, group);
  }

  /** Whether the member is up, eligible and caught up with the leader. */
  #canTakeOver(member: ReplicaInfo, leader: Replica): boolean {
    const { hints, raft } = this.#deps;
    if (!hints.isSteady(member.node) || !this.#isElectable(member, leader)) return false;
    const progress = raft.progress(leader.group).find((peer) => peer.peer === member.replica);
    return progress?.recentActive === true && progress.matched >= leader.applied;
  }

  /**
   * Starts a leadership transfer to the most up-to-date eligible member of each group that this node leads. Returns the
   * number of transfers started, which excludes groups without an eligible member.
   */
  transferAll(keeps?: (replica: Replica) => boolean): number {
    let started = 0;
    for (const replica of this.#deps.replicas.values()) {
      if (replica.leads && keeps?.(replica) !== true && this.#transferToAnyMember(replica)) started += 1;
    }
    return started;
  }

  /** Returns false if no member can take over. */
  #transferToAnyMember(replica: Replica): boolean {
    const { hints, diskReports } = this.#deps;
    const transferTarget =
      this.#transferTarget(replica, (node) => !hints.isIneligible(node)) ??
      this.#transferTarget(replica, (node) => diskReports.get(node)?.isFallback === true);
    if (transferTarget === undefined) return false;
    this.#deps.raft.transferLeader(replica.group, transferTarget);
    return true;
  }

  #transferTarget(replica: Replica, mayLead: (node: NodeId) => boolean): ReplicaId | undefined {
    let best: PeerProgress | undefined;
    for (const peer of this.#deps.raft.progress(replica.group)) {
      if (peer.peer === replica.id || !peer.recentActive) continue;
      const member = membersOf(this.#deps.map.current, replica.group).find(
        (candidate) => candidate.replica === peer.peer,
      );
      if (member === undefined || !this.#deps.hints.isUp(member.node) || !mayLead(member.node)) continue;
      if (!this.#isElectable(member, replica)) continue;
      if (best === undefined || peer.matched > best.matched) best = peer;
    }
    return best?.peer;
  }
}
