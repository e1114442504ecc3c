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
 * Replaces `keepingWindows` on a follower, which sees only its own clients' requests. If the follower becomes the
 * leader, its counts only keep it from giving the leadership back before it has counted a whole window.
 */
const FOLLOWER_KEEPING_WINDOWS = 2;

class GroupTraffic {
  /** The requests of the current window. */
  total = 0;
  local = 0;
  readonly forwarded: Map<NodeId, number> = new Map();
  /** The other node that has reached the thresholds for a transfer in the last `sourceWindows` windows. */
  source: NodeId | undefined = undefined;
  sourceWindows = 0;
  keepingWindowsLeft = 0;
}

/**
 * Counts each group's client requests by the node at which they arrived, so that the leader can move to its clients.
 * Clients that follow redirections always reach the leader directly. Their requests count toward the total, but for no
 * node.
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

  /**
   * Call this when a leadership transfer begins. A failed transfer blocks writes for a while, so the counts start
   * again, which delays the next attempt.
   */
  forget(group: GroupId): void {
    this.#groups.delete(group);
  }
}
