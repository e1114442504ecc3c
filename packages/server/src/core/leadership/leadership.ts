import { type GroupId, mark, type NodeId, type ReplicaId, TICK_MS } from "../base/index.ts";
import { type CurrentMap, membersOf, preferredLeader, type ReplicaInfo } from "../cluster/index.ts";
import { type PeerProgress, type RaftCore, Role } from "../raft/index.ts";
import type { Replica } from "../replica/index.ts";
import type { LeaderHints } from "./hints.ts";

/** When a leader's process has exited, each follower waits for its rank times this delay before it campaigns. */
const FAILOVER_RANK_DELAY_MS = 50;
/** Interval at which a leader checks whether the preferred replica should lead instead. */
const LEADER_BALANCE_TICKS = 40;

/** The parts of the node that `Leadership` depends on. */
export interface LeadershipSite {
  readonly self: NodeId;
  readonly raft: RaftCore;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** What other nodes report about their eligibility to lead. */
  readonly hints: Pick<LeaderHints, "isUp" | "isSteady" | "isYielding" | "abstains" | "fitness">;
}

/** Ticks between two campaigns to replace a leader whose process has exited. */
const RETRY_TICKS = 3;
const ATTEMPTS_MAX = 5;

interface Takeover {
  readonly rank: number;
  ticksLeft: number;
  attemptsLeft: number;
}

/**
 * Leader placement on top of Raft: fails over immediately when a leader's process has certainly exited, moves
 * leadership to the replicas that the map prefers, and transfers leadership before a shutdown or when the disk is slow.
 *
 * Campaigning against a live leader only disrupts it. So fast failover is used only if the leader's address refuses
 * connections. All other failures are left to Raft's election timeout.
 */
export class Leadership {
  readonly #site: LeadershipSite;
  readonly #takeovers: Map<GroupId, Takeover> = new Map();

  constructor(site: LeadershipSite) {
    this.#site = site;
  }

  /**
   * Call when the node's process has exited. The groups that it led forget their leader and campaign in order of rank.
   */
  nodeGone(node: NodeId): void {
    for (const replica of this.#site.replicas.values()) {
      if (replica.stopped !== undefined || replica.leads) continue;
      const members = membersOf(this.#site.map.current, replica.group);
      const leader = members.find((member) => member.replica === replica.leader);
      if (leader === undefined || leader.node !== node) continue;
      this.#site.raft.forgetLeader(replica.group);
      const rank = this.#rank(members, replica, node);
      const ticksLeft = Math.ceil((rank * FAILOVER_RANK_DELAY_MS) / TICK_MS);
      this.#takeovers.set(replica.group, { rank, ticksLeft, attemptsLeft: ATTEMPTS_MAX });
      if (rank > 0) continue;
      mark("failover: campaigns at once");
      this.#site.raft.campaign(replica.group);
    }
  }

  /** Call when the link to a node has broken, so that messages in flight to it are lost. */
  unreachable(node: NodeId): void {
    for (const replica of this.#site.replicas.values()) {
      if (!replica.leads) continue;
      const peer = membersOf(this.#site.map.current, replica.group).find((member) => member.node === node);
      if (peer === undefined) continue;
      replica.transfers.unreachable(peer.replica);
      this.#site.raft.reportUnreachable(replica.group, peer.replica);
    }
  }

  /**
   * Returns the replica's position in the campaign order. The order is rotated by group, so that one survivor does not
   * lead all groups.
   */
  #rank(members: readonly ReplicaInfo[], replica: Replica, gone: NodeId): number {
    const living = members.filter(
      ({ node }) => node !== gone && this.#site.hints.isUp(node) && !this.#site.hints.abstains(node, replica.group),
    );
    const own = living.findIndex((member) => member.replica === replica.id);
    const rank = (own - (replica.group % living.length) + living.length) % living.length;
    // An ineligible node campaigns last, but does campaign: an ineligible leader is better than none.
    return this.#site.hints.fitness.yields ? living.length + rank : rank;
  }

  /**
   * Call at startup and when another node connects. Each preferred replica campaigns as soon as a majority of its group
   * is reachable, which avoids waiting for an election timeout. If the group has a leader, the pre-vote fails
   * harmlessly. The replica does not campaign during an election, because it could defeat the target of a leadership
   * transfer.
   */
  claim(): void {
    if (this.#site.hints.fitness.yields) return;
    for (const replica of this.#site.replicas.values()) {
      if (!replica.serves || replica.leader !== 0 || replica.electing) continue;
      const members = membersOf(this.#site.map.current, replica.group);
      const here = members.filter((member) => this.#site.hints.isUp(member.node)).length;
      const preferred = preferredLeader(this.#site.map.current, replica.group);
      if (preferred?.replica === replica.id && here * 2 > members.length) this.#site.raft.campaign(replica.group);
    }
  }

  /** `count` is the running number of the tick. */
  tick(count: number): void {
    for (const replica of this.#site.replicas.values()) {
      this.#tickTakeover(replica);
      // The Raft core would step down after an election timeout. A transfer avoids that period without a leader.
      if (replica.role === Role.leader && !replica.serves) this.#handOver(replica);
    }
    if (count % LEADER_BALANCE_TICKS === 0) this.#balance();
  }

  #tickTakeover(replica: Replica): void {
    const takeover = this.#takeovers.get(replica.group);
    if (takeover === undefined) return;
    if (replica.leader !== 0 || replica.stopped !== undefined || takeover.attemptsLeft === 0) {
      this.#takeovers.delete(replica.group);
      return;
    }
    takeover.ticksLeft -= 1;
    if (takeover.ticksLeft > 0) return;
    takeover.attemptsLeft -= 1;
    mark("failover: campaigns again");
    takeover.ticksLeft = RETRY_TICKS + takeover.rank;
    this.#site.raft.campaign(replica.group);
  }

  /** Transfers each local leadership to the group's preferred replica, if that replica is up and caught up. */
  #balance(): void {
    for (const replica of this.#site.replicas.values()) {
      if (!replica.leads) continue;
      const preferred = preferredLeader(this.#site.map.current, replica.group);
      if (preferred === undefined || preferred.node === this.#site.self || !this.#site.hints.isSteady(preferred.node))
        continue;
      if (this.#site.hints.abstains(preferred.node, replica.group)) continue;
      const progress = this.#site.raft.progress(replica.group).find((peer) => peer.peer === preferred.replica);
      if (progress?.recentActive !== true || progress.matched < replica.applied) continue;
      mark("leadership: given to the preferred replica");
      this.#site.raft.transferLeader(replica.group, preferred.replica);
    }
  }

  /**
   * Starts a leadership transfer to the most up-to-date eligible member of each group that this node leads. Returns the
   * number of transfers started, which excludes groups without an eligible member.
   */
  handOver(): number {
    let led = 0;
    for (const replica of this.#site.replicas.values()) {
      if (replica.leads && this.#handOver(replica)) led += 1;
    }
    return led;
  }

  /** Returns false if no member can take over. */
  #handOver(replica: Replica): boolean {
    const heir = this.#heir(replica);
    if (heir === undefined) return false;
    this.#site.raft.transferLeader(replica.group, heir);
    return true;
  }

  #heir(replica: Replica): ReplicaId | undefined {
    let best: PeerProgress | undefined;
    for (const peer of this.#site.raft.progress(replica.group)) {
      if (peer.peer === replica.id || !peer.recentActive) continue;
      const member = membersOf(this.#site.map.current, replica.group).find(
        (candidate) => candidate.replica === peer.peer,
      );
      if (member === undefined || !this.#site.hints.isUp(member.node) || this.#site.hints.isYielding(member.node))
        continue;
      if (this.#site.hints.abstains(member.node, replica.group)) continue;
      if (best === undefined || peer.matched > best.matched) best = peer;
    }
    return best?.peer;
  }
}
