import type { GroupId } from "../../base/index.ts";
import type { Replica } from "../../replication/replica/index.ts";

/** Measures for how long each replica has held the locks of one cross-shard batch, to the precision of a tick. */
export class LockTimer {
  readonly #replicas: ReadonlyMap<GroupId, Replica>;
  /** The state machine keeps one object for a batch from its first lock until it finishes. */
  readonly #sinceMs: WeakMap<object, number> = new WeakMap();
  #nowMs = 0;

  constructor(replicas: ReadonlyMap<GroupId, Replica>) {
    this.#replicas = replicas;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const { stateMachine } of this.#replicas.values()) {
      const batch = stateMachine.lockingBatch;
      if (batch !== undefined && !this.#sinceMs.has(batch)) this.#sinceMs.set(batch, nowMs);
    }
  }

  /** Returns 0 if the replica holds no locks. */
  heldMs({ stateMachine: { lockingBatch } }: Replica): number {
    return this.#nowMs - ((lockingBatch && this.#sinceMs.get(lockingBatch)) ?? this.#nowMs);
  }
}
