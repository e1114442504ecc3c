import { DATABASES } from "../../../base/index.ts";
import type { KeyCounts } from "../keyspace/key-counts.ts";
import { BUCKETS, bucketOf } from "./plan.ts";
import { withSparseSizes } from "./sparse-sizes.ts";
import { expiryIndexSweep, rowSweep, type Sweep, type SweepSource } from "./sweeps.ts";
import type { Candidate, ScoreHistogram } from "./types.ts";

/** The keys that one sample reads from all databases together. */
export const EVICTION_SAMPLE_KEYS = 2_000;
/** The expiry index is used from when fewer than one key in this many has a TTL, until twice as many have one. */
const SPARSE_RATIO = 8;
/** A sweep counts as recent for this long after its start, plus twice the time of the reads since then. */
const RECENT_SWEEP_MS = 10_000;

/** What one sweep has found. */
class Tally {
  readonly bytes: Float64Array = new Float64Array(BUCKETS);
  keys = 0;
  startedMs: number | undefined;
  readMs = 0;
}

/** The evictable keys of one database, or those of the expiry index. */
class Population {
  readonly count: () => number;
  readonly sweep: Sweep;
  #current = new Tally();
  #previous = new Tally();

  constructor(count: () => number, sweep: Sweep) {
    this.count = count;
    this.sweep = sweep;
  }

  record(found: readonly Candidate[], isLast: boolean, startedMs: number, nowMs: number): void {
    const tally = this.#current;
    tally.startedMs ??= startedMs;
    tally.readMs += nowMs - startedMs;
    tally.keys += found.length;
    for (const { score, bytes } of found) {
      const bucket = bucketOf(score);
      tally.bytes[bucket] = (tally.bytes[bucket] as number) + bytes;
    }
    if (isLast) [this.#previous, this.#current] = [tally, new Tally()];
  }

  isComplete(nowMs: number): boolean {
    const { startedMs, readMs } = this.#previous;
    return startedMs !== undefined && nowMs - startedMs < RECENT_SWEEP_MS + 2 * (readMs + this.#current.readMs);
  }

  /** Extrapolates the last sweep and the running one to the present number of keys. */
  addTo(sums: Float64Array): void {
    const scale = this.count() / Math.max(1, this.#previous.keys + this.#current.keys);
    for (const { bytes } of [this.#previous, this.#current])
      for (let at = 0; at < BUCKETS; at += 1) sums[at] = (sums[at] as number) + (bytes[at] as number) * scale;
  }
}

export interface Sample {
  readonly keys: readonly Candidate[];
  readonly histogram: ScoreHistogram;
  /** All sweeps have reached their ends, so another sample may find the same keys. */
  readonly isLast: boolean;
}

/** Samples a shard's evictable keys by sweeping over them again and again, like the hand of the CLOCK algorithm. */
export class Sampler {
  readonly #source: SweepSource;
  readonly #counts: KeyCounts;
  readonly #sampleKeys: number;
  #populations: readonly Population[] = [];
  #usesIndex: boolean | undefined;

  constructor(source: SweepSource, counts: KeyCounts, sampleKeys: number) {
    this.#source = source;
    this.#counts = counts;
    this.#sampleKeys = sampleKeys;
  }

  /** The shard must have evictable keys. Only one call may be in flight. */
  next(done: (sample: Sample) => void): void {
    this.#chooseSweeps();
    const { node, candidates } = this.#source;
    const populations = this.#populations.filter(({ count }) => count() > 0);
    const [total, startedMs] = [candidates.count, node.env.monotonicMs()];
    const results = new Map<Population, { readonly found: readonly Candidate[]; readonly isLast: boolean }>();
    const finish = (): void => {
      const nowMs = node.env.monotonicMs();
      for (const [population, { found, isLast }] of results) population.record(found, isLast, startedMs, nowMs);
      const steps = [...results.values()];
      const keys = steps.flatMap(({ found }) => found);
      done({ keys, histogram: this.#histogramOf(populations, nowMs), isLast: steps.every(({ isLast }) => isLast) });
    };
    for (const population of populations) {
      const share = Math.max(population.count() / total, 1 / DATABASES);
      population.sweep(Math.ceil(this.#sampleKeys * share), (found, isLast) => {
        if (results.set(population, { found, isLast }).size === populations.length) finish();
      });
    }
  }

  #chooseSweeps(): void {
    const source = this.#source;
    const { candidates } = source;
    const databases = Array.from({ length: DATABASES }, (_, number) => number);
    const rows = databases.reduce((sum, at) => sum + (candidates.countIn(at) > 0 ? this.#counts.keysIn(at) : 0), 0);
    const ratio = this.#usesIndex === true ? SPARSE_RATIO / 2 : SPARSE_RATIO;
    const usesIndex = rows > this.#sampleKeys && rows > candidates.count * ratio;
    if (usesIndex === this.#usesIndex) return;
    this.#usesIndex = usesIndex;
    this.#populations = usesIndex
      ? [new Population(() => candidates.count, withSparseSizes(source, expiryIndexSweep(source)))]
      : databases.map(
          (number) =>
            new Population(() => candidates.countIn(number), withSparseSizes(source, rowSweep(source, number))),
        );
  }

  #histogramOf(populations: readonly Population[], nowMs: number): ScoreHistogram {
    const { keyspace, candidates } = this.#source;
    const sums = new Float64Array(BUCKETS);
    for (const population of populations) population.addTo(sums);
    // The sizes of collections are guesses, whose sum can exceed the size of the shard.
    const scale = Math.min(1, Math.max(1, keyspace.size.bytes) / sums.reduce((sum, bytes) => sum + bytes, 0));
    return {
      policy: candidates.policy,
      buckets: [...sums].flatMap((bytes, at) => (bytes > 0 ? [[at, Math.ceil(bytes * scale)] as const] : [])),
      isComplete: populations.every((population) => population.isComplete(nowMs)),
    };
  }
}
