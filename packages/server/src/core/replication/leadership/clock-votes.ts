import type { NodeId } from "../../base/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  countFailureDomains,
  countsMachines,
  failureDomainOf,
  MAJORITY_MACHINES_MIN,
  stayingNodesOf,
} from "../cluster/index.ts";

/** Says which nodes share one vote on the time, because they read the same clock. */
export class ClockVotes {
  readonly #map: CurrentMap;
  #countedMap: ClusterMap | undefined;
  #areByMachine = false;
  #stayingMachines = 0;

  constructor(map: CurrentMap) {
    this.#map = map;
  }

  areByMachine(): boolean {
    const { current } = this.#map;
    if (current !== this.#countedMap) {
      this.#areByMachine = countsMachines(current);
      this.#stayingMachines = countFailureDomains(current, stayingNodesOf(current));
      this.#countedMap = current;
    }
    return this.#areByMachine;
  }

  /**
   * The fewest votes among which a majority is counted, so that a machine with all voters of the meta group is none.
   * Lost machines do not count, because the only survivor of a recovery could otherwise never learn the time.
   */
  countMin(): number {
    return this.areByMachine() ? Math.min(MAJORITY_MACHINES_MIN, this.#stayingMachines) : 0;
  }

  /** Nodes with the same result have one vote together. */
  voteOf(node: NodeId): string {
    return this.areByMachine() ? failureDomainOf(this.#map.current, node) : node;
  }
}
