import { META_GROUP } from "sherd/core/base";
import type { Node } from "sherd/core/node";
import { ApplyQueue, type Replica } from "sherd/core/replication/replica";
import type { World } from "../world/index.ts";
import type { SimProcess } from "./process.ts";

/**
 * Makes the shards of a host apply their entries slowly, as expensive commands or a cold cache do. Commands take no virtual
 * time otherwise. The node stays responsive, because a real one applies in time slices.
 */
export class SlowApplying {
  /** The time that each entry takes. With 0, applying is not slowed. */
  entryMs = 0;
  readonly #world: World;
  /** When each replica is done with the entry that it has applied last. */
  readonly #doneMs: WeakMap<Replica, number> = new WeakMap();

  constructor(world: World) {
    this.#world = world;
  }

  /** Call this for the node of every process. */
  attach({ components: { scheduler, replicas } }: Node, process: SimProcess): void {
    const applyAndServe = scheduler.applyAndServe.bind(scheduler);
    scheduler.applyAndServe = () => {
      if (this.entryMs > 0) for (const replica of replicas.values()) this.#slowDown(replica, process);
      applyAndServe();
    };
  }

  #slowDown(replica: Replica, process: SimProcess): void {
    if (replica.group === META_GROUP || this.#doneMs.has(replica)) return;
    this.#doneMs.set(replica, 0);
    const applyAndServe = replica.applyAndServe.bind(replica);
    replica.applyAndServe = () => (this.entryMs === 0 ? applyAndServe() : this.#paced(replica, process, applyAndServe));
  }

  /** During `run`, the replica's queue has no next entry until the last one has taken its time, as if it waited for rows. */
  #paced(replica: Replica, process: SimProcess, run: () => boolean): boolean {
    const { next, applied } = Object.getOwnPropertyDescriptors(ApplyQueue.prototype);
    const isBusy = (): boolean => this.#world.nowMs < (this.#doneMs.get(replica) ?? 0);
    const onApplied = (): void => {
      this.#doneMs.set(replica, this.#world.nowMs + this.entryMs);
      this.#world.after(this.entryMs, () => process.run(() => replica.wake()));
    };
    ApplyQueue.prototype.next = function () {
      return isBusy() ? undefined : next.value?.call(this);
    };
    ApplyQueue.prototype.applied = function (index) {
      applied.value?.call(this, index);
      onApplied();
    };
    try {
      return run();
    } finally {
      Object.defineProperties(ApplyQueue.prototype, { next, applied });
    }
  }
}
