import { ELECTION_TICKS, type GroupId, NO_REPLICA, type NodeId, type Term, TICK_MS } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { isFromLeader, isPreVoteRequest, isVoteRequest, type RaftCore, Role } from "../../raft/index.ts";
import { type CurrentMap, nodeOf } from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";
import type { BusyNodes } from "./busy-nodes.ts";
import type { Leadership } from "./leadership.ts";

/**
 * A follower gives up its leader after this many ticks of silence. With Raft's random timeouts, the first of two
 * followers would do so after as many on average, so a leader's stalls cause no more elections.
 */
const SILENCE_TICKS = 13;
const SILENCE_MS = SILENCE_TICKS * TICK_MS;
/** The delay between two ranks. The ticks of two nodes are up to one apart, and an election gets the other one. */
const RANK_TICKS = 2;
/** After this many ticks without a new leader, only Raft's random timeouts begin campaigns. */
const CAMPAIGN_TICKS_MAX = ELECTION_TICKS;

interface Dependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly links: Pick<PeerLinks, "queuedBytes">;
  readonly raft: Pick<RaftCore, "tick" | "forgetLeader" | "campaign">;
  readonly map: CurrentMap;
  readonly busyNodes: Pick<BusyNodes, "isBusy">;
  readonly leadership: Pick<Leadership, "rankOf">;
}

interface Campaign {
  readonly rank: number;
  /** The replica asks for pre-votes only in this term. In a later one, an election is already running. */
  term: Term;
  waitTicks: number;
  ticksLeft: number;
  /** The term in which another candidate has last asked for this replica's vote. */
  rivalTerm: number;
  /** A message has arrived since the last tick, and the replica's role and term may not show its effect yet. */
  hasNewMessage: boolean;
}

interface Peer {
  /** When its last message arrived. If this is undefined, the next tick sets it, which saves reading the clock. */
  heardMs: number | undefined;
  /** The tick after which the first request since that message was forwarded to it. */
  askedTick: number | undefined;
}

/**
 * Replaces a leader that has fallen silent. Raft's random timeouts have a long tail: a split vote, or a pre-vote that
 * comes while the voter still trusts the leader, costs another whole timeout. Here all followers give up the leader
 * after the same time, campaign in order of rank, and repeat their pre-vote on every tick.
 *
 * A quiescent follower expects no heartbeats. It gives up a leader whose node sends nothing at all, once a forwarded
 * write has waited for an election timeout, or another follower asks for a pre-vote.
 *
 * This only decides when Raft's ordinary campaigns begin, so it cannot affect safety.
 */
export class Elections {
  readonly #deps: Dependencies;
  readonly #campaigns: WeakMap<Replica, Campaign> = new WeakMap();
  readonly #peers: Map<NodeId, Peer> = new Map();
  /** The tick after which each group's last request was forwarded. */
  readonly #forwardedTicks: Map<GroupId, number> = new Map();
  #ticks = 0;
  /** The number of peers that have left a request unanswered for an election timeout. */
  #overduePeers = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Call for every message. After a periodic one, an idle node may sleep through the next ticks. */
  onPeerMessage(from: NodeId, isPeriodic: boolean): void {
    const heardMs = isPeriodic ? this.#deps.env.monotonicMs() : undefined;
    const peer = this.#peers.get(from);
    if (peer === undefined) this.#peers.set(from, { heardMs, askedTick: undefined });
    else {
      peer.heardMs = heardMs;
      peer.askedTick = undefined;
    }
  }

  /** Call for a request that is part of a write. A healthy leader answers or replicates it at once. */
  onForward(to: NodeId, group: GroupId): void {
    const peer = this.#peers.get(to);
    if (peer !== undefined) peer.askedTick ??= this.#ticks;
    this.#forwardedTicks.set(group, this.#ticks);
  }

  linkDown(node: NodeId): void {
    this.#peers.delete(node);
  }

  /** Call before the Raft core gets the message. Returns false if the message must be dropped. */
  onRaftMessage(replica: Replica, message: Uint8Array, term: number): boolean {
    if (isPreVoteRequest(message)) return !replica.isQuiescent || term <= replica.term || this.#wakesToVote(replica);
    if (isFromLeader(message) && term >= replica.term) replica.leaderSilentTicks = 0;
    const campaign = replica.leader === NO_REPLICA ? this.#campaigns.get(replica) : undefined;
    if (campaign === undefined) return true;
    campaign.hasNewMessage = true;
    if (isVoteRequest(message)) campaign.rivalTerm = term;
    return true;
  }

  /**
   * A follower stays quiescent unless the leader's node is silent, or no longer names the group in its hints. Awake, it
   * would miss the heartbeats of a healthy idle leader.
   */
  #wakesToVote(replica: Replica): boolean {
    const node = this.#followedNodeOf(replica);
    if (node === undefined) return true;
    const nowMs = this.#deps.env.monotonicMs();
    if (!this.#isSilent(node, nowMs))
      return (this.#peers.get(node)?.heardMs ?? nowMs) - replica.leaderHeardMs >= SILENCE_MS;
    this.#giveUp(replica, node, 2 * RANK_TICKS);
    return true;
  }

  /** Call before `tickReplica`. Returns true if a request's wait is being counted, so that no tick may be skipped. */
  tick(nowMs: number): boolean {
    this.#ticks += 1;
    this.#overduePeers = 0;
    let isCounting = false;
    for (const peer of this.#peers.values()) {
      peer.heardMs ??= nowMs;
      if (peer.askedTick === undefined) continue;
      isCounting = true;
      if (this.#ticks - peer.askedTick >= ELECTION_TICKS) this.#overduePeers += 1;
    }
    if (!isCounting && this.#forwardedTicks.size > 0) this.#forwardedTicks.clear();
    return isCounting;
  }

  /** Takes the place of `RaftCore.tick`, and likewise returns false if the group is quiescent. */
  tickReplica(replica: Replica, quiesceAfterTicks: number, nowMs: number): boolean {
    // Raft's own timer is held just before it could expire.
    const silentNode = replica.leaderSilentTicks + 1 >= ELECTION_TICKS ? this.#followedNodeOf(replica) : undefined;
    replica.isQuiescent = silentNode === undefined && !this.#deps.raft.tick(replica.group, quiesceAfterTicks);
    if (replica.leader === NO_REPLICA) this.#tickCampaign(replica);
    else if (replica.isQuiescent) this.#checkRequests(replica, nowMs);
    else if (replica.role === Role.follower) replica.leaderSilentTicks += 1;
    if (silentNode !== undefined && replica.leaderSilentTicks >= SILENCE_TICKS) this.#giveUp(replica, silentNode);
    return !replica.isQuiescent;
  }

  #checkRequests(replica: Replica, nowMs: number): void {
    const node = this.#overduePeers > 0 ? this.#followedNodeOf(replica) : undefined;
    const askedTick = node === undefined ? undefined : this.#peers.get(node)?.askedTick;
    if (node === undefined || askedTick === undefined || this.#ticks - askedTick < ELECTION_TICKS) return;
    if ((this.#forwardedTicks.get(replica.group) ?? -1) < askedTick) return;
    // The other followers may have no request, so this one cannot wait for its rank.
    if (this.#isSilent(node, nowMs) && this.#deps.links.queuedBytes(node) === 0) this.#giveUp(replica, node, 0);
  }

  #isSilent(node: NodeId, nowMs: number): boolean {
    return nowMs - (this.#peers.get(node)?.heardMs ?? nowMs) >= SILENCE_MS && !this.#deps.busyNodes.isBusy(node, nowMs);
  }

  /** Returns the leader's node, if the replica is a follower with a vote. */
  #followedNodeOf({ group, id, role, leader, stopped, stateMachine }: Replica): NodeId | undefined {
    if (role !== Role.follower || leader === NO_REPLICA || stopped !== undefined) return undefined;
    const { voters } = stateMachine.applied.confState;
    return voters.includes(id) ? nodeOf(this.#deps.map.current, group, leader) : undefined;
  }

  #giveUp(replica: Replica, leaderNode: NodeId, waitTicks?: number): void {
    const rank = this.#deps.leadership.rankOf(replica, leaderNode);
    this.#deps.raft.forgetLeader(replica.group);
    replica.isQuiescent = false;
    this.#campaigns.set(replica, {
      rank,
      term: replica.term,
      waitTicks: waitTicks ?? rank * RANK_TICKS,
      ticksLeft: CAMPAIGN_TICKS_MAX,
      rivalTerm: 0,
      hasNewMessage: false,
    });
    this.#tickCampaign(replica);
  }

  /** Call when a replica's role or leader has changed. */
  onRoleChange(replica: Replica): void {
    replica.leaderSilentTicks = 0;
    if (replica.leader !== NO_REPLICA) this.#campaigns.delete(replica);
  }

  #tickCampaign(replica: Replica): void {
    const campaign = this.#campaigns.get(replica);
    if (campaign === undefined) return;
    const isSplitVote = replica.role === Role.candidate && campaign.rivalTerm === replica.term;
    if (isSplitVote && campaign.term !== replica.term) {
      campaign.term = replica.term;
      campaign.waitTicks = 1 + campaign.rank * RANK_TICKS;
    }
    if (campaign.waitTicks > 0) campaign.waitTicks -= 1;
    else if (campaign.term === replica.term && !campaign.hasNewMessage) this.#deps.raft.campaign(replica.group);
    campaign.hasNewMessage = false;
    campaign.ticksLeft -= 1;
    if (campaign.ticksLeft === 0) this.#campaigns.delete(replica);
  }
}
