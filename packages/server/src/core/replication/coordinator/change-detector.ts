import type { ClusterMap } from "../cluster/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";

/**
 * Tells cheaply whether the cluster map or the state of the shards has changed. Comparing the two slot by slot is too
 * slow to do in every iteration or tick.
 */
export class ChangeDetector {
  readonly #services: BatchLoopServices;
  #seenMap: ClusterMap | undefined;
  #seenChangeCount = 0;

  constructor(services: BatchLoopServices) {
    this.#services = services;
  }

  /** Whether anything has changed since `markSeen`. It is true at first. */
  get hasChanged(): boolean {
    const { deps, shards } = this.#services;
    return this.#seenMap !== deps.map.current || this.#seenChangeCount !== shards.changeCount;
  }

  markSeen(): void {
    const { deps, shards } = this.#services;
    this.#seenMap = deps.map.current;
    this.#seenChangeCount = shards.changeCount;
  }

  markChanged(): void {
    this.#seenMap = undefined;
  }
}
