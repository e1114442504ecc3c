import { type GroupId, LEADER_CHANGE_MS, NO_REPLICA } from "../../base/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import type { Replica } from "../../replication/replica/index.ts";

/** The other members get this long to elect one of them. The local replica may then campaign for as long. */
const TURN_MS = 3 * LEADER_CHANGE_MS;

interface GuardState {
  isBarred: boolean;
  leaderSeenMs: number;
  exemptUntilMs: number;
}

/**
 * Keeps the replicas of a stalled node from leading, with the Raft core's vote-only mode. A leader whose transfer fails
 * then steps down, and a follower does not campaign. Neither needs the disk.
 *
 * If the group stays without a leader, the local replica may be the only live one with all committed entries. It must
 * then win an election to pass them on.
 */
export class ElectionGuard {
  readonly #raft: Pick<RaftCore, "setVoteOnly" | "wake">;
  readonly #replicas: ReadonlyMap<GroupId, Replica>;
  readonly #states: Map<Replica, GuardState> = new Map();

  constructor(raft: Pick<RaftCore, "setVoteOnly" | "wake">, replicas: ReadonlyMap<GroupId, Replica>) {
    this.#raft = raft;
    this.#replicas = replicas;
  }

  /** Call this in every tick of a stall. */
  bar(nowMs: number, hasSuccessor: (replica: Replica) => boolean): void {
    // A replica that does not serve controls the vote-only mode itself.
    for (const replica of this.#states.keys()) if (!replica.serves) this.#states.delete(replica);
    for (const replica of this.#replicas.values()) {
      if (!replica.serves) continue;
      const state = this.#states.get(replica) ?? { isBarred: false, leaderSeenMs: nowMs, exemptUntilMs: nowMs };
      this.#states.set(replica, state);
      if (replica.leader !== NO_REPLICA) state.leaderSeenMs = nowMs;
      else if (nowMs - state.leaderSeenMs >= TURN_MS) state.exemptUntilMs = nowMs + TURN_MS;
      const isBarred = nowMs >= state.exemptUntilMs && hasSuccessor(replica);
      if (isBarred === state.isBarred) continue;
      state.isBarred = isBarred;
      this.#raft.setVoteOnly(replica.group, isBarred);
      this.#raft.wake(replica.group);
    }
  }

  release(): void {
    if (this.#states.size === 0) return;
    for (const [{ group, serves }, { isBarred }] of this.#states)
      if (isBarred && serves) this.#raft.setVoteOnly(group, false);
    this.#states.clear();
  }
}
