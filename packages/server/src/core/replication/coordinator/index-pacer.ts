import { coverageProbe, type GroupId, type Slot } from "../../base/index.ts";
import { INDEX_STATE, INDEX_STATES } from "../../execution/state-machine/index.ts";
import { MOVE_LIMITS } from "../replica/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import type { TransferJob } from "./chunk-copier.ts";
import type { Task } from "./tasks.ts";

const POLL_MS = 50;
/** The next range is larger after a build below the first time, and half as large after one above the second. */
const QUICK_BUILD_MS = 500;
const SLOW_BUILD_MS = 1_500;
/** After a very quick build, a range grows by at most this factor. */
const GROWTH_MAX = 8;
/** A longer build must not stop the move. */
const WAIT_MS_MAX = 10_000;

/**
 * Keeps searches working while slots move. A destination indexes some rows only after their handover: all of its first
 * range, and values with pages. Searches wait meanwhile, so each range must be indexed quickly, and before the next arrives.
 */
export class IndexPacer {
  readonly #services: Pick<BatchLoopServices, "deps" | "shards">;
  /** The keys of the next range for each destination. Sizes on disk would leave out the latest writes. */
  readonly #rangeKeys: Map<GroupId, number> = new Map();
  /** The destinations that were still building when the last wait ended. Their next wait says nothing about its range. */
  readonly #stillBuilding: Set<GroupId> = new Set();

  constructor(services: Pick<BatchLoopServices, "deps" | "shards">) {
    this.#services = services;
  }

  /** Returns the most keys for the job's range, or undefined if no index limits it. */
  keysMaxOf({ from, to }: TransferJob): number | undefined {
    const { hints, moveLimits = MOVE_LIMITS } = this.#services.deps;
    if (from === undefined || hints?.hasIndexes(from) !== true) return undefined;
    return this.#rangeKeys.get(to) ?? moveLimits.firstIndexedRangeKeys;
  }

  /** Call this after a handover. `keys` is what `keysMaxOf` returned, and `isFull` says that the range had that many. */
  *awaitBuild(job: TransferJob, keys: number, isFull: boolean): Task<void> {
    const { env } = this.#services.deps;
    const startMs = env.monotonicMs();
    while (env.monotonicMs() < startMs + WAIT_MS_MAX && (yield* this.#isBuilding(job))) {
      coverageProbe("move: waits for the destination's indexes");
      const untilMs = env.monotonicMs() + POLL_MS;
      yield () => env.monotonicMs() >= untilMs;
    }
    const buildMs = env.monotonicMs() - startMs;
    const wasBuilding = this.#stillBuilding.delete(job.to);
    if (buildMs >= WAIT_MS_MAX) this.#stillBuilding.add(job.to);
    if (wasBuilding) return;
    if (buildMs > SLOW_BUILD_MS) this.#rangeKeys.set(job.to, Math.ceil(keys / 2));
    else if (buildMs < QUICK_BUILD_MS && isFull) this.#rangeKeys.set(job.to, this.#grown(keys, buildMs));
  }

  /** A range returns quickly to the first size, but beyond that only doubles, because its next rows may be slower. */
  #grown(keys: number, buildMs: number): number {
    const { firstIndexedRangeKeys } = this.#services.deps.moveLimits ?? MOVE_LIMITS;
    const factor = Math.min(GROWTH_MAX, Math.floor(SLOW_BUILD_MS / Math.max(1, buildMs) / 2));
    return Math.max(2 * keys, Math.min(factor * keys, firstIndexedRangeKeys));
  }

  *#isBuilding({ to, range }: TransferJob): Task<boolean> {
    const message = { group: to, spec: INDEX_STATE, slot: range.from as Slot, args: [] };
    const reply = yield* this.#services.shards.sendOutsideBatch(message);
    return reply?.[0] === INDEX_STATES.indexOf("building");
  }

  /** Call this when nothing is left to move. The next moves may have other data, or destinations without slots. */
  reset(): void {
    this.#rangeKeys.clear();
    this.#stillBuilding.clear();
  }
}
