import type { GroupId, NodeId } from "../../base/index.ts";

export interface TrafficLimits {
  /** Requests are counted in windows of this length. */
  readonly windowMs: number;
  /** A node attracts a leadership with at least this many requests per window, and this share of all. */
  readonly attractingRequests: number;
  readonly attractingShare: number;
  /** It must do so in this many windows in a row. */
  readonly attractingWindows: number;
  /** A leader keeps the leadership with less. The gap keeps leaders from wandering. */
  readonly keepingRequests: number;
  readonly keepingShare: number;
  /** It also keeps the leadership for this many windows after its traffic has ended. */
  readonly keepingWindows: number;
}

const TRAFFIC_LIMITS: TrafficLimits = {
  windowMs: 1_000,
  attractingRequests: 50,
  attractingShare: 0.8,
  attractingWindows: 3,
  keepingRequests: 10,
  keepingShare: 0.5,
  keepingWindows: 10,
};

/**
 * A follower sees only its own clients, so its counts say little. They only keep it from returning a leadership that it
 * has just attracted, until it has counted a whole window as the leader.
 */
const FOLLOWER_KEEPING_WINDOWS = 2;

class GroupTraffic {
  /** The requests of the current window. */
  total = 0;
  local = 0;
  readonly forwarded: Map<NodeId, number> = new Map();
  /** The other node that has attracted the leadership in the last `sourceWindows` windows. */
  source: NodeId | undefined = undefined;
  sourceWindows = 0;
  keepingWindowsLeft = 0;
}

/**
 * Counts through which nodes the clients' requests for each group arrive, and tells from that where its leader should
 * be. Clients that follow redirections attract no leader, but they count against the share of those that do.
 */
export class Traffic {
  readonly #limits: TrafficLimits;
  /** Only groups with recent requests have an entry. */
  readonly #groups: Map<GroupId, GroupTraffic> = new Map();
  #windowStartMs: number | undefined;

  constructor(limits: TrafficLimits = TRAFFIC_LIMITS) {
    this.#limits = limits;
  }

  countLocal(group: GroupId, followsRedirections: boolean): void {
    const traffic = this.#of(group);
    traffic.total += 1;
    if (!followsRedirections) traffic.local += 1;
  }

  countForwarded(group: GroupId, from: NodeId): void {
    const traffic = this.#of(group);
    traffic.total += 1;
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
  tick(nowMs: number, leads: (group: GroupId) => boolean): boolean {
    this.#windowStartMs ??= nowMs;
    if (nowMs - this.#windowStartMs < this.#limits.windowMs) return false;
    this.#windowStartMs = nowMs;
    for (const [group, traffic] of this.#groups) {
      if (traffic.total === 0 && traffic.keepingWindowsLeft === 0) this.#groups.delete(group);
      else this.#endWindow(traffic, leads(group));
    }
    return true;
  }

  #endWindow(traffic: GroupTraffic, leads: boolean): void {
    const limits = this.#limits;
    const { total, local, forwarded } = traffic;
    const windowsMax = leads ? limits.keepingWindows : FOLLOWER_KEEPING_WINDOWS;
    const keeps = local >= Math.max(limits.keepingRequests, limits.keepingShare * total);
    traffic.keepingWindowsLeft = Math.min(windowsMax, keeps ? windowsMax : Math.max(0, traffic.keepingWindowsLeft - 1));
    const needed = Math.max(limits.attractingRequests, limits.attractingShare * total);
    const source = [...forwarded].find(([, requests]) => requests >= needed)?.[0];
    traffic.sourceWindows = source === traffic.source ? traffic.sourceWindows + 1 : 1;
    traffic.source = source;
    traffic.total = 0;
    traffic.local = 0;
    forwarded.clear();
  }

  /** Whether this node's own clients are reason enough for it to go on leading the group. */
  keepsLeader(group: GroupId): boolean {
    return (this.#groups.get(group)?.keepingWindowsLeft ?? 0) > 0;
  }

  /** The other node through which most of the group's requests have been coming for a while. */
  sourceOf(group: GroupId): NodeId | undefined {
    const traffic = this.#groups.get(group);
    return traffic !== undefined && traffic.sourceWindows >= this.#limits.attractingWindows
      ? traffic.source
      : undefined;
  }

  /** Call this when a transfer begins. One that fails blocks writes for a while, so it is not repeated at once. */
  forget(group: GroupId): void {
    this.#groups.delete(group);
  }
}
