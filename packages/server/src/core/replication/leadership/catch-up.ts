import { type GroupId, type Index, NO_REPLICA } from "../../base/index.ts";
import type { Replica } from "../replica/index.ts";

/** A follower that needs more hints than this to reach its target, which is about 5 s, gets a new target. */
const ROUND_HINTS_MAX = 10;

/** The last log indexes that a group's leader has reported. */
interface ReportedIndexes {
  /**
   * The index that the local replica must apply to count as caught up. Undefined if the replica has lost its leader and
   * has had no hint since.
   */
  target: Index | undefined;
  /** The hints since the target was set. Undefined once the replica has reached it in time. */
  hints: number | undefined;
  latest: Index;
  previous: Index;
}

function startRound(known: ReportedIndexes): void {
  known.target = known.latest;
  known.hints = 0;
}

/**
 * Tracks the replication lag of this node's replicas. A follower cannot measure its own lag, because Raft never tells
 * it a commit index beyond its own log. So leaders include their last log index in their hints.
 *
 * Under load, every follower is always a few entries behind. A follower therefore counts as caught up from when it has
 * applied the index in its leader's first hint until it loses its leader. It counts as lagging while it has not applied
 * the index in the second-to-last hint.
 *
 * After a copy or a long catch-up, that first index is far in the past. The follower then catches up in rounds, until
 * one of them is short.
 */
export class CatchUp {
  readonly #reported: Map<GroupId, ReportedIndexes> = new Map();

  /** Records the last index in a leader's hint. */
  heard(group: GroupId, reported: Index): void {
    const known = this.#reported.get(group);
    if (known === undefined) {
      this.#reported.set(group, { target: reported, hints: 0, latest: reported, previous: reported });
      return;
    }
    known.previous = known.latest;
    known.latest = reported;
    if (known.target === undefined) startRound(known);
    else if (known.hints !== undefined) known.hints += 1;
  }

  /** Resets the target when the replica loses its leader, because the next leader may be far ahead. */
  roleChanged({ group, leader }: Pick<Replica, "group" | "leader">): void {
    const known = this.#reported.get(group);
    if (known !== undefined && leader === NO_REPLICA) known.target = undefined;
  }

  isCaughtUp(replica: Replica): boolean {
    // A leader has all committed entries, and has applied them once it has applied an entry of its own term.
    if (replica.leads) return replica.stateMachine.applied.term === replica.term;
    const known = this.#reported.get(replica.group);
    if (known?.target === undefined) return false;
    const isLate = replica.applied >= known.target && (known.hints ?? 0) > ROUND_HINTS_MAX;
    if (isLate || replica.transfers.isReceiving) startRound(known);
    if (replica.applied < known.target) return false;
    known.hints = undefined;
    return true;
  }

  /** Returns the index that a follower has by now, unless it lags. */
  #dueIndexOf(group: GroupId): number {
    const known = this.#reported.get(group);
    return Math.max(known?.target ?? 0, known?.previous ?? 0);
  }

  /** Returns the number of entries that the replica lacks, or 0 if its lag is normal for a follower. */
  entriesBehind(replica: Replica): number {
    const known = this.#reported.get(replica.group);
    if (replica.leads || known === undefined) return 0;
    return replica.applied < this.#dueIndexOf(replica.group) ? known.latest - replica.applied : 0;
  }
}
