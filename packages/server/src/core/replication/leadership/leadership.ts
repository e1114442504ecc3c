import { coverageProbe, type GroupId, META_GROUP, type NodeId, TICK_MS } from "../../base/index.ts";
import { type PeerProgress, type RaftCore, Role } from "../../raft/index.ts";
import {
  type CurrentMap,
  clusterSettingsOf,
  coordinatorOf,
  membersOf,
  preferredLeader,
  type ReplicaInfo,
  stayingMembersOf,
} from "../cluster/index.ts";
import type { DiskReport, ReturnNotice } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import { FullDiskHandover } from "./full-disk-handover.ts";
import type { LeaderHints } from "./hints.ts";
import { type Candidate, chooseSuccessor, type LeaderView } from "./leader-choice.ts";
import type { LeaderEligibility } from "./leader-eligibility.ts";
import type { LeaderReturn } from "./leader-return.ts";
import type { Traffic } from "./traffic.ts";

/** When a leader's process has exited, each follower waits for its rank times this delay before it campaigns. */
const FAILOVER_RANK_DELAY_MS = 50;
/** Interval at which a leader checks whether another member should lead instead. */
const LEADER_BALANCE_TICKS = 40;
/** A restarted node's last notice may be lost, so the earlier ones expire. */
const NOTICE_MS = 5_000;
/** A leader gives way for its indexes after this many windows. By then the hints show whether its followers build too. */
const UNINDEXED_WINDOWS = 2;

/** The parts of the node that `Leadership` depends on. */
export interface LeadershipDependencies {
  readonly self: NodeId;
  readonly raft: RaftCore;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** What other nodes report about their eligibility to lead. */
  readonly hints: Pick<
    LeaderHints,
    "isUp" | "isSteady" | "isIneligible" | "isOverloaded" | "isVoteOnly" | "indexStateOf" | "applyLagMsOf"
  >;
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
 * Leader placement on top of Raft. It has two jobs:
 * - It fails over at once when a leader's process has certainly exited, which is when its address refuses connections.
 *   All other failures are left to the timeout in `Elections`, because campaigning against a live leader only disrupts it.
 * - It transfers each leadership to the member that `chooseSuccessor` names. A restarted node gets only the one that it
 *   invites (see `LeaderReturn`). A replica that lags in applying campaigns last. It still wins if it has the longest log,
 *   and then hands the leadership over as soon as another voter has its entries.
 */
export class Leadership {
  readonly fullDiskHandover: FullDiskHandover;
  readonly #deps: LeadershipDependencies;
  readonly #failovers: Map<GroupId, Failover> = new Map();
  readonly #returning: Map<NodeId, ReturningNode> = new Map();
  /** For each group that this node leads, the number of `Traffic`'s windows that have ended since it began to. */
  readonly #windowsLed: Map<GroupId, number> = new Map();
  /** For each of those whose indexes are not ready, the number of windows that have ended since they were. */
  readonly #windowsUnindexed: Map<GroupId, number> = new Map();

  constructor(deps: LeadershipDependencies) {
    this.#deps = deps;
    this.fullDiskHandover = new FullDiskHandover({
      eligibility: deps.eligibility,
      candidatesOf: (leader) => this.candidatesOf(leader),
      transfer: (leader) => this.#transferUrgently(leader),
    });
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
      const rank = this.rankOf(replica, node);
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
  rankOf(replica: Replica, deadNode: NodeId): number {
    const living = membersOf(this.#deps.map.current, replica.group).filter(
      ({ node }) =>
        node !== deadNode && this.#deps.hints.isUp(node) && !this.#deps.hints.isVoteOnly(node, replica.group),
    );
    const own = living.findIndex((member) => member.replica === replica.id);
    const rank = (own - (replica.group % living.length) + living.length) % living.length;
    const { self, hints, eligibility } = this.#deps;
    const lagMsOf = ({ node }: ReplicaInfo): number => hints.applyLagMsOf(node, replica.group);
    // Any replica that can serve at once is better than a laggard.
    const faster = living.filter((member) => lagMsOf(member) < replica.applyLagMs);
    if (faster.length > 0) return living.length + faster.length;
    const isEligiblePeer = ({ node }: ReplicaInfo): boolean => node !== self && !hints.isIneligible(node);
    // An ineligible node campaigns last, but does campaign: an ineligible leader is better than none.
    if (eligibility.isIneligible) return living.some(isEligiblePeer) ? living.length + rank : rank;
    const isBetter = ({ node }: ReplicaInfo): boolean =>
      hints.indexStateOf(node, replica.group) === "ready" && !hints.isIneligible(node);
    return replica.indexes?.isReady === false && living.some(isBetter) ? living.length + rank : rank;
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
      if (!replica.serves || replica.leader !== 0 || replica.electing || replica.applyLagMs > 0) continue;
      const members = membersOf(this.#deps.map.current, replica.group);
      const reachable = members.filter((member) => this.#deps.hints.isUp(member.node)).length;
      const preferred = preferredLeader(this.#deps.map.current, replica.group);
      if (preferred?.replica === replica.id && reachable * 2 > members.length) this.#deps.raft.campaign(replica.group);
    }
  }

  /** `count` is the running number of the tick. */
  tick(count: number, nowMs: number): void {
    const { map, replicas, eligibility, traffic } = this.#deps;
    const isFailing = eligibility.takeUrgentTransfer(nowMs);
    for (const replica of replicas.values()) {
      this.#tickFailover(replica);
      this.fullDiskHandover.tick(replica);
      // A leader that does not serve would step down after an election timeout. A transfer avoids that wait.
      if (replica.role === Role.leader && (isFailing || !replica.serves)) this.#transferUrgently(replica);
      else if (replica.applyLagMs > 0 && replica.leadsWithOldEntries && this.#transfer(replica, "lagging"))
        coverageProbe("leadership: handed over by a laggard");
    }
    const hasWindowEnded = traffic.tick(nowMs, this.#leads, coordinatorOf(map.current));
    this.#countWindowsLed(hasWindowEnded);
    this.#deps.leaderReturn?.tick(nowMs);
    for (const [node, returning] of this.#returning) {
      if (nowMs >= returning.expiresMs) this.#returning.delete(node);
      else this.#answerInvitation(node, returning);
    }
    const checksAll = count % LEADER_BALANCE_TICKS === 0;
    if (isFailing || eligibility.diskFull || !(checksAll || hasWindowEnded)) return;
    for (const replica of replicas.values())
      if (checksAll || this.#isDrawn(replica.group) || this.#lacksIndexes(replica)) this.#balance(replica);
  }

  #countWindowsLed(hasWindowEnded: boolean): void {
    for (const counts of [this.#windowsLed, this.#windowsUnindexed])
      for (const group of counts.keys()) if (!this.#leads(group)) counts.delete(group);
    if (!hasWindowEnded) return;
    for (const { group, leads, indexes } of this.#deps.replicas.values()) {
      if (!leads) continue;
      this.#windowsLed.set(group, (this.#windowsLed.get(group) ?? 0) + 1);
      if (indexes?.isReady === false) this.#windowsUnindexed.set(group, (this.#windowsUnindexed.get(group) ?? 0) + 1);
      else this.#windowsUnindexed.delete(group);
    }
  }

  #lacksIndexes({ group, indexes }: Replica): boolean {
    return (this.#windowsUnindexed.get(group) ?? 0) >= UNINDEXED_WINDOWS && indexes?.isReady === false;
  }

  /** Gives the leadership to a member that can answer searches, which fail until then. Returns true if that has begun. */
  #giveWayForIndexes(leader: Replica): boolean {
    // A build may end sooner than a new leader could repeat the copy.
    if (leader.indexes?.state === "building" && leader.transfers.outgoing.isCostlyToRepeat) return false;
    const view = this.#viewOf(leader, this.#deps.eligibility.isIneligible ? "ineligible" : "eligible");
    const successor = chooseSuccessor(view);
    if (successor === undefined || successor.lacksIndexes) return false;
    this.#deps.raft.transferLeader(leader.group, successor.replica);
    // A failed transfer blocks writes for a while, so the next attempt waits.
    this.#windowsUnindexed.delete(leader.group);
    return true;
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
    const replica = invited === undefined ? undefined : this.#deps.replicas.get(invited);
    if (replica !== undefined) this.#balance(replica, from);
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

  /** Gives up the leaderships without waiting for a tick. Returns the number of groups that have a successor. */
  transferAll(keeps?: (replica: Replica) => boolean): number {
    const leaders = [...this.#deps.replicas.values()].filter((replica) => replica.leads && keeps?.(replica) !== true);
    return leaders.filter((leader) => this.#transferUrgently(leader)).length;
  }

  #transferUrgently(leader: Replica): boolean {
    return this.#transfer(leader, leader.serves && !this.#deps.eligibility.isDisabled ? "failing" : "disabled");
  }

  /** Starts a transfer that is not urgent. It waits for long work, unless poor links would prolong that work. */
  #balance(replica: Replica, onlyTo?: NodeId): void {
    const { eligibility, traffic } = this.#deps;
    if (!replica.leads || eligibility.electionsAreSlow) return;
    if (this.#lacksIndexes(replica) && this.#giveWayForIndexes(replica)) return;
    if (!eligibility.linksUnhealthy && this.#hasLongWork(replica)) return;
    // A copy can make the links of any sender look slow or unstable, and would then restart at one after the other.
    if (replica.transfers.outgoing.isAdvancing && eligibility.peersWithMoreLinks.length === 0) return;
    if (!this.#transfer(replica, eligibility.isIneligible ? "ineligible" : "eligible", onlyTo)) return;
    if (this.#isDrawn(replica.group)) coverageProbe("leadership: given to the node with the traffic");
    else coverageProbe("leadership: given to the preferred replica");
    traffic.forget(replica.group);
  }

  /** Returns true if a transfer has started. A leader that must go does not wait for an invitation. */
  #transfer(leader: Replica, health: LeaderView["health"], onlyTo?: NodeId): boolean {
    const view = this.#viewOf(leader, health);
    const successor = chooseSuccessor(view);
    if (successor === undefined || (onlyTo !== undefined && successor.node !== onlyTo)) return false;
    const mayStay = health === "eligible" && view.staying.includes(view.self);
    if (mayStay && this.staysWhileHealthy(leader.group)) return false;
    const returning = this.#returning.get(successor.node);
    // A failed transfer blocks writes for a while, so an invitation is good for only one attempt.
    if (returning?.invited === leader.group) returning.invited = undefined;
    else if (returning !== undefined && mayStay) return false;
    this.#deps.raft.transferLeader(leader.group, successor.replica);
    return true;
  }

  /** The meta group's leader is the Sentinel master, and clients close their connections whenever that changes. */
  staysWhileHealthy(group: GroupId): boolean {
    return group === META_GROUP;
  }

  #isDrawn(group: GroupId): boolean {
    const { source, attractsToCoordinator } = this.#deps.traffic.demandOf(group);
    return source !== undefined || attractsToCoordinator;
  }

  /** Whether a change of the group's leader could restart the copy of a replica, a large write or a move of slots. */
  #hasLongWork({ group, transfers, requests }: Replica): boolean {
    if (transfers.running || transfers.outgoing.needsThisLeader || transfers.pins.following.length > 0) return true;
    const map = this.#deps.map.current;
    const movesSlots = map.reshard !== undefined && (group === coordinatorOf(map) || requests.isExportingSlots);
    return movesSlots || requests.isStaging;
  }

  #viewOf(leader: Replica, health: LeaderView["health"]): LeaderView {
    const { self, raft, hints, traffic } = this.#deps;
    const { group } = leader;
    const applied = health === "lagging" ? leader.lastIndex : leader.applied;
    const map = this.#deps.map.current;
    const staying = stayingMembersOf(map, group).map(({ node }) => node);
    const attracting = staying.filter((one) => clusterSettingsOf(map).leadersFollowTraffic && !hints.isOverloaded(one));
    // A new leader knows the other nodes' requests only after a whole window. A restarted node does not wait for that.
    const demand = traffic.demandOf(group, (this.#windowsLed.get(group) ?? 0) < 2 && this.#returning.size === 0);
    const candidates = this.candidatesOf(leader, raft.progress(group));
    const [lacksIndexes, coordinator] = [this.#lacksIndexes(leader), this.#coordinatorFor(group)];
    return { self, health, lacksIndexes, applied, candidates, staying, attracting, demand, coordinator };
  }

  /** Returns the other members that could be elected. The Raft core ignores a transfer to a learner. */
  candidatesOf({ group, id, stateMachine, indexes }: Replica, progress: readonly PeerProgress[] = []): Candidate[] {
    const { map, hints, eligibility } = this.#deps;
    const { voters } = stateMachine.applied.confState;
    const hasIndexes = indexes?.state !== undefined;
    return membersOf(map.current, group).flatMap(({ node, replica }) => {
      if (replica === id || !voters.includes(replica) || !hints.isUp(node) || hints.isVoteOnly(node, group)) return [];
      const matched = progress.find(({ peer, recentActive }) => peer === replica && recentActive)?.matched;
      const hasMoreLinks = eligibility.peersWithMoreLinks.includes(node);
      const lacksIndexes = hasIndexes && hints.indexStateOf(node, group) !== "ready";
      const applyLagMs = hints.applyLagMsOf(node, group);
      return { node, replica, health: this.#healthOf(node), hasMoreLinks, lacksIndexes, matched, applyLagMs };
    });
  }

  #healthOf(node: NodeId): Candidate["health"] {
    if (this.#deps.hints.isSteady(node)) return "steady";
    if (!this.#deps.hints.isIneligible(node)) return "eligible";
    return this.#deps.diskReports.get(node)?.isFallback === true ? "fallback" : "ineligible";
  }

  /** The coordinator's node, if the group is a shard on the same nodes as the coordinator's group. */
  #coordinatorFor(group: GroupId): NodeId | undefined {
    const { map, replicas } = this.#deps;
    const coordinator = coordinatorOf(map.current);
    if (coordinator === undefined || group === coordinator || group === META_GROUP) return undefined;
    const voters = membersOf(map.current, coordinator);
    const hasSameNodes = membersOf(map.current, group).every(({ node }) => voters.some((voter) => voter.node === node));
    return hasSameNodes ? voters.find(({ replica }) => replica === replicas.get(coordinator)?.leader)?.node : undefined;
  }
}
