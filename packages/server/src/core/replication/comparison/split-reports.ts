import { addMismatch, type Mismatch } from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";
import type { ComparisonDependencies } from "./types.ts";

const RETRY_MS = 5_000;

/** Lists this node's diverged replicas in the cluster map, so that a split stays known while the node is down. */
export class SplitReports {
  readonly #deps: ComparisonDependencies;
  /** The time of each replica's next attempt. It is infinite during an attempt, and after one has succeeded. */
  readonly #dueMs: WeakMap<Replica, number> = new WeakMap();

  constructor(deps: ComparisonDependencies) {
    this.#deps = deps;
  }

  tick(): void {
    const { history } = this.#deps;
    for (const replica of history.diverged) this.#report(replica);
  }

  #report(replica: Replica): void {
    const { self, env, clock, map, mapChanges } = this.#deps;
    const atMs = clock.timeMs();
    if (atMs === 0 || env.monotonicMs() < (this.#dueMs.get(replica) ?? 0)) return;
    this.#dueMs.set(replica, Number.POSITIVE_INFINITY);
    const nodes = [map.current.nodes.get(self)?.name ?? self];
    const split: Omit<Mismatch, "id"> = {
      group: replica.group,
      outcome: "split",
      atMs,
      nodes,
      isCorruption: false,
      rows: [],
    };
    mapChanges.changeComparison(addMismatch(split), (reply) => {
      if (reply.type === "error") this.#dueMs.set(replica, env.monotonicMs() + RETRY_MS);
    });
  }
}
