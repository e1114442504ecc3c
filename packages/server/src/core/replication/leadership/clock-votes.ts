import type { NodeId } from "../../base/index.ts";
import { type ClusterMap, type CurrentMap, countsMachines, failureDomainOf } from "../cluster/index.ts";

/** Says which nodes share one vote on the time, because they read the same clock. */
export class ClockVotes {
  readonly #map: CurrentMap;
  #countedMap: ClusterMap | undefined;
  #areByMachine = false;

  constructor(map: CurrentMap) {
    this.#map = map;
  }

  areByMachine(): boolean {
    const { current } = this.#map;
    if (current !== this.#countedMap) this.#areByMachine = countsMachines(current);
    this.#countedMap = current;
    return this.#areByMachine;
  }

  /** Nodes with the same result have one vote together. */
  voteOf(node: NodeId): string {
    return this.areByMachine() ? failureDomainOf(this.#map.current, node) : node;
  }
}
