import type { Env } from "../env/index.ts";
import type { Replica } from "../replica/index.ts";

/** So long at most followers leave the engine to new leaders. */
export const LEADERS_FIRST_MS_MAX = 5_000;

/** What it does with a replica. */
type Schedulable = Pick<Replica, "feed" | "work" | "wantsFeed" | "isAwaited" | "mayWait">;

/** The replicas that have something to do in a pass. */
export class ReplicaScheduler {
  readonly #env: Pick<Env, "requestPass" | "monotonicMs">;
  #runnable: Set<Schedulable> = new Set();
  /** The pass has not come to what replicas do: who is woken now has its turn in it. */
  #collecting = false;
  /** New leaders that have the engine to themselves, because a shard serves as soon as its leader has caught up, ... */
  readonly #awaited: Set<Schedulable> = new Set();
  /** ... and until when at most: what followers have not applied stays in memory, and a leader may wait for rows that they keep. */
  #awaitedUntilMs = 0;

  constructor(env: Pick<Env, "requestPass" | "monotonicMs">) {
    this.#env = env;
  }

  wake(replica: Schedulable): void {
    this.#runnable.add(replica);
    if (!this.#collecting) this.#env.requestPass();
  }

  /** As the pass begins: what waits goes to the core. */
  feed(): void {
    this.#collecting = true;
    for (const replica of this.#runnable) replica.feed();
  }

  /**
   * What the core has told is applied and answered. When one has used the time that applying has in a pass, those behind it begin
   * the next.
   */
  work(): void {
    const runnable = this.#runnable;
    this.#runnable = new Set();
    this.#collecting = false;
    const later: Schedulable[] = [];
    const leadersFirst = this.#leadersFirst();
    let isOutOfTime = false;
    for (const replica of runnable) {
      if (isOutOfTime || (leadersFirst && replica.mayWait)) later.push(replica);
      else {
        isOutOfTime = replica.work();
        if (replica.isAwaited) this.#await(replica);
        if (replica.wantsFeed) this.wake(replica);
      }
    }
    if (later.length > 0) this.#runnable = new Set([...later, ...this.#runnable]);
  }

  #await(leader: Schedulable): void {
    if (this.#awaited.size === 0) this.#awaitedUntilMs = this.#env.monotonicMs() + LEADERS_FIRST_MS_MAX;
    this.#awaited.add(leader);
  }

  #leadersFirst(): boolean {
    if (this.#awaited.size === 0) return false;
    for (const leader of this.#awaited) if (!leader.isAwaited) this.#awaited.delete(leader);
    return this.#awaited.size > 0 && this.#env.monotonicMs() < this.#awaitedUntilMs;
  }
}
