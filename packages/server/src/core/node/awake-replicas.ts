import type { Env } from "../env/index.ts";
import type { Replica } from "../replica/index.ts";

/** So long at most followers leave the engine to new leaders. */
export const LEADERS_FIRST_MS_MAX = 5_000;

/** What it does with a replica. */
type Awake = Pick<Replica, "feed" | "work" | "wantsFeed" | "isAwaited" | "mayWait">;

/** The replicas that have something to do in a pass. */
export class AwakeReplicas {
  readonly #env: Pick<Env, "requestPass" | "monotonicMs">;
  #awake: Set<Awake> = new Set();
  /** The pass has not come to what replicas do: who is woken now has its turn in it. */
  #collecting = false;
  /** New leaders that have the engine to themselves, because a shard serves as soon as its leader has caught up, ... */
  readonly #awaited: Set<Awake> = new Set();
  /** ... and until when at most: what followers have not applied stays in memory, and a leader may wait for rows that they keep. */
  #awaitedUntilMs = 0;

  constructor(env: Pick<Env, "requestPass" | "monotonicMs">) {
    this.#env = env;
  }

  wake(replica: Awake): void {
    this.#awake.add(replica);
    if (!this.#collecting) this.#env.requestPass();
  }

  /** As the pass begins: what waits goes to the core. */
  feed(): void {
    this.#collecting = true;
    for (const replica of this.#awake) replica.feed();
  }

  /**
   * What the core has told is applied and answered. When one has used the time that applying has in a pass, those behind it begin
   * the next.
   */
  work(): void {
    const awake = this.#awake;
    this.#awake = new Set();
    this.#collecting = false;
    const later: Awake[] = [];
    const leadersFirst = this.#leadersFirst();
    let usedUp = false;
    for (const replica of awake) {
      if (usedUp || (leadersFirst && replica.mayWait)) later.push(replica);
      else {
        usedUp = replica.work();
        if (replica.isAwaited) this.#await(replica);
        if (replica.wantsFeed) this.wake(replica);
      }
    }
    if (later.length > 0) this.#awake = new Set([...later, ...this.#awake]);
  }

  #await(leader: Awake): void {
    if (this.#awaited.size === 0) this.#awaitedUntilMs = this.#env.monotonicMs() + LEADERS_FIRST_MS_MAX;
    this.#awaited.add(leader);
  }

  #leadersFirst(): boolean {
    if (this.#awaited.size === 0) return false;
    for (const leader of this.#awaited) if (!leader.isAwaited) this.#awaited.delete(leader);
    return this.#awaited.size > 0 && this.#env.monotonicMs() < this.#awaitedUntilMs;
  }
}
