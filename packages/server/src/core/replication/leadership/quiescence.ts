import { type NodeId, TICK_MS } from "../../base/index.ts";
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
export type QuiescenceState = Pick<Replica, "leads" | "leaderHeardMs" | "minMatchIndex" | "applied"> & {
  readonly transfers: Pick<Replica["transfers"], "running">;
};

/**
 * Decides which idle groups may become quiescent, which means that they stop heartbeats and election timers. Twice a
 * second, nodes tell each other which groups they lead. That one message replaces the heartbeats of all groups, so
 * hundreds of idle groups cost almost nothing.
 *
 * A leader is quiescent only while its followers are fully caught up, and all nodes that host replicas have been
 * sending hints for longer than followers need to become quiescent. A follower is quiescent while the hints from its
 * leader's node list the group. If the two disagree, a follower that misses its leader asks for votes without success,
 * which wakes the leader.
 */
export class Quiescence {
  /** When the last hint from each node arrived, on this process's monotonic clock. */
  readonly #heardMs: Map<NodeId, number> = new Map();
  /** The time since which all nodes that host replicas have been sending hints. */
  #sinceMs = NEVER;

  heard(node: NodeId, nowMs: number): void {
    this.#heardMs.set(node, nowMs);
  }

  forget(node: NodeId): void {
    this.#heardMs.delete(node);
    this.#sinceMs = NEVER;
  }

  /** Call every tick. `isSupported` is true if all nodes run a version that supports quiescence. */
  tick(nodes: Iterable<NodeId>, self: NodeId, isSupported: boolean, nowMs: number): void {
    let all = isSupported;
    for (const node of nodes) all &&= node === self || nowMs - (this.#heardMs.get(node) ?? -NEVER) <= HINT_TIMEOUT_MS;
    if (!all) this.#sinceMs = NEVER;
    else if (this.#sinceMs === NEVER) this.#sinceMs = nowMs;
  }

  /** Returns the number of idle ticks after which the replica becomes quiescent, for `RaftCore.tick`. */
  quiesceAfterTicks(replica: QuiescenceState, nowMs: number): number {
    if (replica.transfers.running) return NEVER;
    if (!replica.leads) return nowMs - replica.leaderHeardMs <= HINT_TIMEOUT_MS ? FOLLOWER_IDLE_TICKS : NEVER;
    // The Raft core needs heartbeats to detect followers that lack entries, and to send them entries or a snapshot.
    const isQuiescent = nowMs - this.#sinceMs > LEADER_IDLE_TICKS * TICK_MS && replica.minMatchIndex >= replica.applied;
    return isQuiescent ? LEADER_IDLE_TICKS : NEVER;
  }
}
