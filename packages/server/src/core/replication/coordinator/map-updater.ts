import { layoutOf } from "../cluster/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import { ChangeDetector } from "./change-detector.ts";

/**
 * Keeps the cluster map in step with the shards, which are the authority on who owns a slot. It tells the meta group
 * which slots have moved, and removes the target layout from the map when the resharding is complete.
 */
export class MapUpdater {
  readonly #services: BatchLoopServices;
  readonly #changes: ChangeDetector;
  #isEditInFlight = false;

  constructor(services: BatchLoopServices) {
    this.#services = services;
    this.#changes = new ChangeDetector(services);
  }

  /** Proposes an edit if the map is out of date. Call this on every tick, so that a failed edit is repeated. */
  update(): void {
    const { deps, shards } = this.#services;
    if (this.#isEditInFlight || !this.#changes.hasChanged) return;
    const map = deps.map.current;
    const layout = layoutOf(map);
    const moved = shards.table.claims
      .filter(({ from, to, epoch }) =>
        layout.some((known) => known.epoch < epoch && known.from <= to && known.to >= from),
      )
      .map(({ from, to, group, epoch }) => ({ from, to, group, epoch }));
    const isCleanedUp = [...shards.reports.values()].every(({ foreign }) => foreign.length === 0);
    const isTargetReached = map.reshard?.target.every((wanted) => shards.table.movesTo(wanted).length === 0);
    const isComplete = isTargetReached === true && isCleanedUp && shards.isEveryShardUp && moved.length === 0;
    if (moved.length === 0 && !isComplete) return this.#changes.markSeen();
    this.#isEditInFlight = true;
    deps.proposeEdit(isComplete ? { expected: map.version, reshard: null } : { moved }, () => {
      this.#isEditInFlight = false;
    });
  }
}
