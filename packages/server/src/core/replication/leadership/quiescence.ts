import { type GroupId, type NodeId, TICK_MS } from "../../base/index.ts";
import { type ClusterMap, placementsOf } from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";

/** Hints arrive every half second. A node that has sent none for this long may be hung. */
export const HINT_TIMEOUT_MS = 1_600;
/** A follower becomes quiescent after its group has been idle for this many ticks. */
const FOLLOWER_IDLE_TICKS: number = 2_000 / TICK_MS;
/**
 * A leader becomes quiescent later than its followers, or followers whose election timers still run would miss its
 * heartbeats.
 */
const LEADER_IDLE_TICKS: number = 2 * FOLLOWER_IDLE_TICKS;
const NEVER = Number.POSITIVE_INFINITY;

/** The state of a replica that decides whether it may become quiescent. */
export type QuiescenceState = Pick<Replica, "group" | "leads" | "leaderHeardMs" | "minMatchIndex" | "lastIndex"> & {
  readonly transfers: Pick<Replica["transfers"], "running">;
};

/**
 * Decides which idle groups may become quiescent, which means that they stop heartbeats and election timers. Twice a
 * second, nodes tell each other which groups they lead. That one message replaces the heartbeats of all groups, so
 * hundreds of idle groups cost almost nothing.
 *
 * A leader is quiescent only while its followers are fully caught up, and the nodes of all its members have been
 * sending hints for longer than followers need to become quiescent. A follower is quiescent while the hints from its
 * leader's node list the group. If the two disagree, a follower that misses its leader asks for votes without success,
 * which wakes the leader.
 */
export class Quiescence {
  /** When the last hint from each node arrived, on this process's monotonic clock. */
  readonly #heardMs: Map<NodeId, number> = new Map();
  /** The time since which each node has been sending hints. */
  readonly #sinceMs: Map<NodeId, number> = new Map();
  /** The nodes of each group that this node hosts in `#map`. */
  readonly #members: Map<GroupId, readonly NodeId[]> = new Map();
  #map: ClusterMap | undefined;

  heard(node: NodeId, nowMs: number): void {
    this.#heardMs.set(node, nowMs);
  }

  forget(node: NodeId): void {
    this.#heardMs.delete(node);
    this.#sinceMs.delete(node);
  }

  /** Call every tick. */
  tick(map: ClusterMap, self: NodeId, nowMs: number): void {
    if (map !== this.#map) this.#indexMembers(map, self);
    this.heard(self, nowMs);
    for (const [node, heardMs] of this.#heardMs) {
      if (nowMs - heardMs > HINT_TIMEOUT_MS) this.#sinceMs.delete(node);
      else if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, nowMs);
    }
  }

  #indexMembers(map: ClusterMap, self: NodeId): void {
    this.#map = map;
    this.#members.clear();
    for (const { group, replicas } of placementsOf(map)) {
      const nodes = replicas.map(({ node }) => node);
      if (nodes.includes(self)) this.#members.set(group, nodes);
    }
  }

  /** Returns the number of idle ticks after which the replica becomes quiescent, for `RaftCore.tick`. */
  quiesceAfterTicks(replica: QuiescenceState, nowMs: number): number {
    if (replica.transfers.running) return NEVER;
    if (!replica.leads) return nowMs - replica.leaderHeardMs > HINT_TIMEOUT_MS ? NEVER : FOLLOWER_IDLE_TICKS;
    // The Raft core needs heartbeats to detect followers that lack entries, and to send them entries or a snapshot.
    // That includes uncommitted entries, whose messages may all have been lost.
    if (replica.minMatchIndex < replica.lastIndex) return NEVER;
    const isSteady = (node: NodeId): boolean =>
      nowMs - (this.#sinceMs.get(node) ?? NEVER) > LEADER_IDLE_TICKS * TICK_MS;
    return this.#members.get(replica.group)?.every(isSteady) === true ? LEADER_IDLE_TICKS : NEVER;
  }
}
