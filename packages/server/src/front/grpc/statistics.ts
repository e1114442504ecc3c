import { DurationHistogram } from "../../core/base/index.ts";
import type { FinishedCall } from "./calls.ts";

export interface CountedResult {
  readonly method: string;
  readonly result: string;
  readonly count: number;
}

/** Counts calls by method and result. Both come from fixed sets, so the number of counters is bounded. */
export class GrpcStatistics {
  /** The methods of `KVStore` are reported even before their first call. */
  readonly durations: Map<string, DurationHistogram> = new Map(
    ["Get", "Put", "Delete"].map((method) => [method, new DurationHistogram()]),
  );
  readonly #results: Map<string, Map<string, number>> = new Map();

  record({ method, result, ms }: FinishedCall): void {
    const durations = this.durations.get(method) ?? new DurationHistogram();
    this.durations.set(method, durations);
    durations.recordMs(ms);
    const results = this.#results.get(method) ?? new Map<string, number>();
    this.#results.set(method, results);
    results.set(result, (results.get(result) ?? 0) + 1);
  }

  *results(): Iterable<CountedResult> {
    for (const [method, results] of this.#results) {
      for (const [result, count] of results) yield { method, result, count };
    }
  }
}
