import type { Env } from "../env/index.ts";
import type { Replica } from "../replication/replica/index.ts";

/** The maximum time for which this node's followers postpone applying, so that its new leaders catch up sooner. */
export const LEADERS_FIRST_MS_MAX = 5_000;

type Schedulable = Pick<
  Replica,
  "submitToRaft" | "applyAndServe" | "wantsToSubmit" | "isLeaderCatchingUp" | "mayDeferApplying"
>;

/**
 * Tracks which replicas have work to do, so that an iteration visits only those. A replica calls `wake` when it gets
 * work. The event loop then calls `submitToRaft` before it runs the Raft core, and `applyAndServe` afterwards.
 */
export class ReplicaScheduler {
  readonly #env: Pick<Env, "requestIteration" | "monotonicMs">;
  #runnable: Set<Schedulable> = new Set();
  /**
   * The replica that was last added to `#runnable`. Every request wakes its replica, so comparing with this field
   * avoids most lookups in the set.
   */
  #lastWoken: Schedulable | undefined = undefined;
  /** True between `submitToRaft` and `applyAndServe`. A replica that is woken then needs no further iteration. */
  #willApplyInThisIteration = false;
  /**
   * Newly elected leaders that are still applying the entries of earlier terms. Their shards serve no requests until
   * then, so followers that would compete with them for disk reads must wait.
   */
  readonly #newLeaders: Set<Schedulable> = new Set();
  /**
   * When the priority of new leaders ends. Without this limit there could be a deadlock, because a leader may be
   * waiting for memory that the followers release only by applying their entries. Those entries would also accumulate.
   */
  #priorityUntilMs = 0;

  constructor(env: Pick<Env, "requestIteration" | "monotonicMs">) {
    this.#env = env;
  }

  wake(replica: Schedulable): void {
    if (replica !== this.#lastWoken) this.#runnable.add(replica);
    this.#lastWoken = replica;
    if (!this.#willApplyInThisIteration) this.#env.requestIteration();
  }

  /** Passes the replicas' queued proposals and reads to the Raft core. Called at the start of an iteration. */
  submitToRaft(): void {
    this.#willApplyInThisIteration = true;
    for (const replica of this.#runnable) replica.submitToRaft();
  }

  /**
   * Lets the replicas apply committed entries, serve reads and reply. If a replica runs out of time, the remaining
   * replicas are skipped, and run first in the next iteration.
   */
  applyAndServe(): void {
    const runnable = this.#runnable;
    this.#willApplyInThisIteration = false;
    if (runnable.size === 0) return;
    this.#runnable = new Set();
    this.#lastWoken = undefined;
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
