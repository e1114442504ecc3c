import { ELECTION_TICKS } from "../../base/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Candidate } from "./leader-choice.ts";
import type { LeaderEligibility } from "./leader-eligibility.ts";

/** The Raft core gives up a transfer after an election timeout. The writes that it has blocked get one tick. */
const ATTEMPT_TICKS = ELECTION_TICKS + 1;
/**
 * Writes wait for at most this long, which is less than LEADER_WAIT_MS, so that they fail with the real cause. The time
 * is counted in ticks, because a stalled process makes no attempts.
 */
const HOLD_TICKS_MAX = 5 * ELECTION_TICKS;

interface Dependencies {
  readonly eligibility: Pick<LeaderEligibility, "diskFull">;
  candidatesOf(leader: Replica): readonly Pick<Candidate, "health">[];
  /** Returns true if a transfer has started. */
  transfer(leader: Replica): boolean;
}

interface Handover {
  ticks: number;
  nextAttemptTick: number;
}

/**
 * Moves the leaderships away from a nearly full disk, and tells the router to hold the writes that need space meanwhile.
 * A leader rejects such writes only if no other voter is eligible, or if none has taken over in time.
 */
export class FullDiskHandover {
  readonly #deps: Dependencies;
  readonly #handovers: WeakMap<Replica, Handover> = new WeakMap();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Whether a write that may add data must wait for the next leader, which has space for it. */
  holdsWrites(leader: Replica): boolean {
    return this.#isDue(leader) && (this.#handovers.get(leader)?.ticks ?? 0) < HOLD_TICKS_MAX;
  }

  tick(replica: Replica): void {
    if (!this.#isDue(replica)) {
      this.#handovers.delete(replica);
      return;
    }
    const handover = this.#handovers.get(replica) ?? { ticks: 0, nextAttemptTick: 0 };
    this.#handovers.set(replica, handover);
    handover.ticks += 1;
    if (handover.ticks >= handover.nextAttemptTick && this.#deps.transfer(replica))
      handover.nextAttemptTick = handover.ticks + ATTEMPT_TICKS;
  }

  /** A voter counts even if it cannot take over in this tick, because a new leader has not heard from anyone yet. */
  #isDue(replica: Replica): boolean {
    if (!this.#deps.eligibility.diskFull || !replica.leads) return false;
    return this.#deps.candidatesOf(replica).some(({ health }) => health !== "ineligible");
  }
}
