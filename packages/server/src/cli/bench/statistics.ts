import { build, type Histogram } from "hdr-histogram-js";
import type { TargetReply } from "../../remote/index.ts";
import { OPERATIONS, type OperationName } from "./workload.ts";

/**
 * Latencies are recorded in microseconds with three significant digits, up to two minutes, which exceeds every timeout.
 */
const LATENCY_US_MAX = 120_000_000;

interface LatencySummary {
  readonly p50: number;
  readonly p95: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export interface OperationSummary {
  /** The number of successful operations. */
  readonly count: number;
  readonly perSecond: number;
  /** The number of gets or deletes that found their key. Null for puts, and if the protocol does not report it. */
  readonly found: number | null;
  /** The latency of the successful operations, from request to reply. Null if there are none. */
  readonly latencyMs: LatencySummary | null;
}

export interface Summary {
  readonly elapsedMs: number;
  readonly all: OperationSummary;
  readonly operations: Readonly<Record<OperationName, OperationSummary>>;
  /** The number of failures by kind. Failures are excluded from the statistics above. */
  readonly errors: Readonly<Record<string, number>>;
  readonly errorCount: number;
}

interface Tally {
  readonly histogram: Histogram;
  found: number;
  foundKnown: boolean;
}

const newHistogram = (): Histogram =>
  build({ lowestDiscernibleValue: 1, highestTrackableValue: LATENCY_US_MAX, numberOfSignificantValueDigits: 3 });

/** Collects the results of all workers of a run. */
export class Statistics {
  readonly #tallies: Record<OperationName, Tally> = {
    put: { histogram: newHistogram(), found: 0, foundKnown: false },
    get: { histogram: newHistogram(), found: 0, foundKnown: true },
    delete: { histogram: newHistogram(), found: 0, foundKnown: true },
  };
  readonly #errors = new Map<string, number>();
  #firstError: string | undefined;
  #answered = 0;
  #lastSuccessMs = 0;

  /** The number of completed operations, including failures. */
  get answered(): number {
    return this.#answered;
  }

  /** The `nowMs` passed to `record` for the last successful operation, or 0 if there is none. */
  get lastSuccessMs(): number {
    return this.#lastSuccessMs;
  }

  /** The text of the first error. */
  get firstError(): string | undefined {
    return this.#firstError;
  }

  record(operation: OperationName, reply: TargetReply, startedMs: number, nowMs: number): void {
    this.#answered += 1;
    if (reply.type === "failed") {
      this.#errors.set(reply.kind, (this.#errors.get(reply.kind) ?? 0) + 1);
      this.#firstError ??= reply.text;
      return;
    }
    this.#lastSuccessMs = nowMs;
    const tally = this.#tallies[operation];
    const us = Math.round((nowMs - startedMs) * 1000);
    tally.histogram.recordValue(us < LATENCY_US_MAX ? us : LATENCY_US_MAX);
    if (reply.type === "value" || (reply.type === "deleted" && reply.existed === true)) tally.found += 1;
    else if (reply.type === "deleted" && reply.existed === undefined) tally.foundKnown = false;
  }

  summary(elapsedMs: number): Summary {
    const all = newHistogram();
    let found = 0;
    for (const name of OPERATIONS) {
      all.add(this.#tallies[name].histogram);
      found += this.#tallies[name].found;
    }
    const told = this.#tallies.get.foundKnown && this.#tallies.delete.foundKnown;
    const of = (name: OperationName): OperationSummary => {
      const tally = this.#tallies[name];
      return summarize(tally.histogram, tally.foundKnown ? tally.found : null, elapsedMs);
    };
    const errors = Object.fromEntries([...this.#errors].sort(([, left], [, right]) => right - left));
    return {
      elapsedMs,
      all: summarize(all, told ? found : null, elapsedMs),
      operations: { put: of("put"), get: of("get"), delete: of("delete") },
      errors,
      errorCount: Object.values(errors).reduce((sum, count) => sum + count, 0),
    };
  }
}

function summarize(histogram: Histogram, found: number | null, elapsedMs: number): OperationSummary {
  const count = histogram.totalCount;
  const max = histogram.maxValue / 1000;
  // The histogram returns the upper bound of a bucket, which can exceed the largest recorded value.
  const at = (percentile: number): number => Math.min(histogram.getValueAtPercentile(percentile) / 1000, max);
  return {
    count,
    perSecond: elapsedMs > 0 ? (count / elapsedMs) * 1000 : 0,
    found,
    latencyMs: count === 0 ? null : { p50: at(50), p95: at(95), p99: at(99), p999: at(99.9), max },
  };
}
