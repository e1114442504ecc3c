import type { GroupId, NodeId } from "../../base/index.ts";

export interface TrafficLimits {
  /** Requests are counted in windows of this length. */
  readonly windowMs: number;
  /**
   * The leadership moves to a node that receives at least this many of a group's requests per window, and this share of
   * them.
   */
  readonly attractingRequests: number;
  readonly attractingShare: number;
  /** The node must reach both thresholds in this many windows in a row. */
  readonly attractingWindows: number;
  /**
   * A leader stays while its node reaches these lower thresholds. The hysteresis keeps leaders from moving back and
   * forth.
   */
  readonly keepingRequests: number;
  readonly keepingShare: number;
  /** A leader also stays for this many windows after its node has fallen below those thresholds. */
  readonly keepingWindows: number;
  /** This replaces `attractingRequests` for cross-shard requests, each of which waits for a remote leader several times. */
  readonly attractingCrossShardRequests: number;
}

const TRAFFIC_LIMITS: TrafficLimits = {
  windowMs: 1_000,
  attractingRequests: 50,
  attractingShare: 0.8,
  attractingWindows: 3,
  keepingRequests: 10,
  keepingShare: 0.5,
  keepingWindows: 10,
  attractingCrossShardRequests: 20,
};

/** A shard's leader moves to the coordinator at the first share of cross-shard requests, and stays at the second. */
const ATTRACTING_CROSS_SHARD_SHARE = 0.02;
const KEEPING_CROSS_SHARD_SHARE = 0.005;

/** A request for one group, a part of a client's read of several shards, or a part of a cross-shard batch. */
export type TrafficKind = "single" | "splitRead" | "batch";

/**
 * Replaces `keepingWindows` on a follower, which sees only its own clients' requests. If the follower becomes the
 * leader, its counts only keep it from giving the leadership back before it has counted a whole window.
 */
const FOLLOWER_KEEPING_WINDOWS = 2;

const windowsLeft = (isRenewed: boolean, left: number, windowsMax: number): number =>
  isRenewed ? windowsMax : Math.min(windowsMax, Math.max(0, left - 1));

/** Where a group's requests draw its leader, as one node sees them. */
export interface Demand {
  /** This node's own clients are reason enough for it to go on leading. */
  readonly keepsLeader: boolean;
  /** They send so many of the requests that they might attract the leader back. */
  readonly hasClearMajority: boolean;
  /** The other node through which most of the requests have been coming for a while. */
  readonly source: NodeId | undefined;
  readonly attractsToCoordinator: boolean;
  readonly keepsAtCoordinator: boolean;
}

class GroupTraffic {
  /** The requests of the current window. */
  total = 0;
  local = 0;
  localBatches = 0;
  redirected = 0;
  crossShard = 0;
  readonly forwarded: Map<NodeId, number> = new Map();
  /** The other node that has reached the thresholds for a transfer in the last `sourceWindows` windows. */
  source: NodeId | undefined = undefined;
  sourceWindows = 0;
  keepingWindowsLeft = 0;
  majorityWindowsLeft = 0;
  /** The number of windows in a row with enough cross-shard requests for a transfer to the coordinator. */
  crossShardWindows = 0;
  crossShardWindowsLeft = 0;

  get isIdle(): boolean {
    return this.total === 0 && this.keepingWindowsLeft === 0 && this.crossShardWindowsLeft === 0;
  }
}

/**
 * Counts each group's client requests by the node at which they arrived, so that the leader can move to its clients.
 * Clients that follow redirections always reach the leader directly. Their requests count toward the total, but for no
 * node. It also counts the cross-shard requests, for whose sake leaders gather on the coordinator's node.
 */
export class Traffic {
  readonly #limits: TrafficLimits;
  /** Only groups with recent requests have an entry. */
  readonly #groups: Map<GroupId, GroupTraffic> = new Map();
  #windowStartMs: number | undefined;

  constructor(limits: TrafficLimits = TRAFFIC_LIMITS) {
    this.#limits = limits;
  }

  countLocal(group: GroupId, followsRedirections: boolean, kind: TrafficKind): void {
    const traffic = this.#of(group);
    traffic.total += 1;
    if (followsRedirections) traffic.redirected += 1;
    else traffic.local += 1;
    if (kind !== "single") traffic.crossShard += 1;
    if (kind === "batch") traffic.localBatches += 1;
  }

  countForwarded(group: GroupId, from: NodeId, kind: TrafficKind): void {
    const traffic = this.#of(group);
    traffic.total += 1;
    if (kind !== "single") traffic.crossShard += 1;
    traffic.forwarded.set(from, (traffic.forwarded.get(from) ?? 0) + 1);
  }

  #of(group: GroupId): GroupTraffic {
    let traffic = this.#groups.get(group);
    if (traffic === undefined) {
      traffic = new GroupTraffic();
      this.#groups.set(group, traffic);
    }
    return traffic;
  }

  /** Ends the current window if its time is up, and then returns true. `leads` tells which groups this node leads. */
  tick(nowMs: number, leads: (group: GroupId) => boolean, coordinator: GroupId | undefined): boolean {
    this.#windowStartMs ??= nowMs;
    if (nowMs - this.#windowStartMs < this.#limits.windowMs) return false;
    this.#windowStartMs = nowMs;
    for (const [group, traffic] of this.#groups) {
      if (traffic.isIdle) this.#groups.delete(group);
      else this.#endWindow(traffic, leads(group), group === coordinator);
    }
    return true;
  }

  #endWindow(traffic: GroupTraffic, leads: boolean, isCoordinator: boolean): void {
    const limits = this.#limits;
    const { total, local, forwarded } = traffic;
    const windowsMax = leads ? limits.keepingWindows : FOLLOWER_KEEPING_WINDOWS;
    const attractingRequests = isCoordinator ? limits.attractingCrossShardRequests : limits.attractingRequests;
    const keeps = local >= Math.max(limits.keepingRequests, limits.keepingShare * total);
    traffic.keepingWindowsLeft = windowsLeft(keeps, traffic.keepingWindowsLeft, windowsMax);
    this.#judgeCrossShardRequests(traffic, windowsMax);
    const needed = Math.max(attractingRequests, limits.attractingShare * total);
    const source = [...forwarded].find(([, requests]) => requests >= needed)?.[0];
    traffic.sourceWindows = source === traffic.source ? traffic.sourceWindows + 1 : 1;
    traffic.source = source;
    traffic.total = 0;
    traffic.local = 0;
    traffic.localBatches = 0;
    traffic.redirected = 0;
    traffic.crossShard = 0;
    forwarded.clear();
  }

  #judgeCrossShardRequests(traffic: GroupTraffic, windowsMax: number): void {
    const limits = this.#limits;
    const { total, local, localBatches, crossShard } = traffic;
    // Clients that follow redirections would all move to one node, and `ExecutionLoad` does not see their sockets' work.
    const plain = total - traffic.redirected;
    const attracts =
      plain >= limits.attractingShare * total &&
      crossShard >= Math.max(limits.attractingCrossShardRequests, ATTRACTING_CROSS_SHARD_SHARE * total);
    const keeps =
      plain >= limits.keepingShare * total &&
      crossShard >= Math.max(limits.keepingRequests, KEEPING_CROSS_SHARD_SHARE * total);
    traffic.crossShardWindows = attracts ? traffic.crossShardWindows + 1 : 0;
    traffic.crossShardWindowsLeft = windowsLeft(keeps, traffic.crossShardWindowsLeft, windowsMax);
    // With `keepingShare`, two nodes that share the clients evenly would both keep their leaders.
    const majorityShare = (limits.attractingShare + limits.keepingShare) / 2;
    const hasMajority = local - localBatches >= Math.max(limits.keepingRequests, majorityShare * total);
    traffic.majorityWindowsLeft = windowsLeft(hasMajority, traffic.majorityWindowsLeft, windowsMax);
  }

  /**
   * While a new leader's counts are incomplete, it stays on the coordinator's node, and no other node attracts it. Those
   * counts have the requests that were sent again because of the change, which would cause the next change.
   */
  demandOf(group: GroupId, isIncomplete = false): Demand {
    const traffic = this.#groups.get(group);
    const hasSource = !isIncomplete && (traffic?.sourceWindows ?? 0) >= this.#limits.attractingWindows;
    return {
      keepsLeader: (traffic?.keepingWindowsLeft ?? 0) > 0,
      hasClearMajority: (traffic?.majorityWindowsLeft ?? 0) > 0,
      source: hasSource ? traffic?.source : undefined,
      attractsToCoordinator: (traffic?.crossShardWindows ?? 0) >= this.#limits.attractingWindows,
      keepsAtCoordinator: isIncomplete || (traffic?.crossShardWindowsLeft ?? 0) > 0,
    };
  }

  /**
   * Call this when a leadership transfer begins. A failed transfer blocks writes for a while, so the counts start
   * again, which delays the next attempt.
   */
  forget(group: GroupId): void {
    this.#groups.delete(group);
  }
}
