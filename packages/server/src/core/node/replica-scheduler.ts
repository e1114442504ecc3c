import type { Env } from "../env/index.ts";
import type { Replica } from "../replication/replica/index.ts";

/** The maximum time for which followers defer applying in favour of new leaders. */
export const LEADERS_FIRST_MS_MAX = 5_000;

type Schedulable = Pick<
  Replica,
  "submitToRaft" | "applyAndServe" | "wantsToSubmit" | "isLeaderCatchingUp" | "mayDeferApplying"
>;

/** Tracks the replicas that have work to do, and runs them in an event-loop iteration. */
export class ReplicaScheduler {
  readonly #env: Pick<Env, "requestIteration" | "monotonicMs">;
  #runnable: Set<Schedulable> = new Set();
  /**
   * True between `submitToRaft` and `applyAndServe`. A replica that is woken in this phase runs in the current
   * iteration.
   */
  #willApplyInThisIteration = false;
  /**
   * New leaders that are still applying their backlog. They have priority over followers for reads from the storage
   * engine, because a shard serves requests as soon as its leader has caught up.
   */
  readonly #newLeaders: Set<Schedulable> = new Set();
  /**
   * When the priority of new leaders ends. It must end, because the entries that followers have not applied stay in
   * memory, and a leader may be waiting for memory that followers have pinned.
   */
  #priorityUntilMs = 0;

  constructor(env: Pick<Env, "requestIteration" | "monotonicMs">) {
    this.#env = env;
  }

  wake(replica: Schedulable): void {
    this.#runnable.add(replica);
    if (!this.#willApplyInThisIteration) this.#env.requestIteration();
  }

  /** Passes the replicas' queued proposals and reads to the Raft core. Called at the start of an iteration. */
  submitToRaft(): void {
    this.#willApplyInThisIteration = true;
    for (const replica of this.#runnable) replica.submitToRaft();
  }

  /**
   * Lets the replicas apply committed entries and reply. Once a replica has used up the iteration's time slice, the
   * remaining replicas are deferred, and run first in the next iteration.
   */
  applyAndServe(): void {
    const runnable = this.#runnable;
    this.#runnable = new Set();
    this.#willApplyInThisIteration = false;
    const deferred: Schedulable[] = [];
    const leadersFirst = this.#doNewLeadersHavePriority();
    let isOutOfTime = false;
    for (const replica of runnable) {
      if (isOutOfTime || (leadersFirst && replica.mayDeferApplying)) deferred.push(replica);
      else {
        isOutOfTime = replica.applyAndServe();
        if (replica.isLeaderCatchingUp) this.#prioritize(replica);
        if (replica.wantsToSubmit) this.wake(replica);
      }
    }
    if (deferred.length > 0) this.#runnable = new Set([...deferred, ...this.#runnable]);
  }

  #prioritize(leader: Schedulable): void {
    if (this.#newLeaders.size === 0) this.#priorityUntilMs = this.#env.monotonicMs() + LEADERS_FIRST_MS_MAX;
    this.#newLeaders.add(leader);
  }

  #doNewLeadersHavePriority(): boolean {
    if (this.#newLeaders.size === 0) return false;
    for (const leader of this.#newLeaders) if (!leader.isLeaderCatchingUp) this.#newLeaders.delete(leader);
    return this.#newLeaders.size > 0 && this.#env.monotonicMs() < this.#priorityUntilMs;
  }
}
