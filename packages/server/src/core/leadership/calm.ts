import { type NodeId, TICK_MS } from "../base/index.ts";
import type { Replica } from "../replica/index.ts";

/** Hints arrive every half second. A node that has sent none for this long may be hung. */
export const CALM_HEARD_MS = 1_600;
/** A follower becomes quiescent after its group has been idle for this many ticks. */
const FOLLOWER_REST_TICKS: number = 2_000 / TICK_MS;
/**
 * A leader becomes quiescent later than its followers, or followers whose election timers still run would miss its
 * heartbeats.
 */
const LEADER_REST_TICKS: number = 2 * FOLLOWER_REST_TICKS;
const NEVER = Number.POSITIVE_INFINITY;

/** The state of a replica that decides whether it may become quiescent. */
export type RestingReplica = Pick<Replica, "leads" | "leaderHeardMs" | "heldByAll" | "applied"> & {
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
export class Calm {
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

  /** Call every tick. `mayRest` is true if all nodes run a version that supports quiescence. */
  tick(nodes: Iterable<NodeId>, self: NodeId, mayRest: boolean, nowMs: number): void {
    let all = mayRest;
    for (const node of nodes) all &&= node === self || nowMs - (this.#heardMs.get(node) ?? -NEVER) <= CALM_HEARD_MS;
    if (!all) this.#sinceMs = NEVER;
    else if (this.#sinceMs === NEVER) this.#sinceMs = nowMs;
  }

  /** Returns the number of idle ticks after which the replica becomes quiescent, for `RaftCore.tick`. */
  restAfterTicks(replica: RestingReplica, nowMs: number): number {
    if (replica.transfers.running) return NEVER;
    if (!replica.leads) return nowMs - replica.leaderHeardMs <= CALM_HEARD_MS ? FOLLOWER_REST_TICKS : NEVER;
    // The Raft core needs heartbeats to detect followers that lack entries, and to send them entries or a snapshot.
    const rests = nowMs - this.#sinceMs > LEADER_REST_TICKS * TICK_MS && replica.heldByAll >= replica.applied;
    return rests ? LEADER_REST_TICKS : NEVER;
  }
}
