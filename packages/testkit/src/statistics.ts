export interface LatencySummary {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Returns exact percentiles, rounded to `decimals` places if that is given. They are 0 if there are no samples. */
export function summarizeLatencies(latenciesMs: readonly number[], decimals?: number): LatencySummary {
  const sorted = Float64Array.from(latenciesMs).sort();
  const at = (fraction: number): number => {
    const ms = quantile(sorted, fraction);
    return decimals === undefined ? ms : Number(ms.toFixed(decimals));
  };
  return { count: sorted.length, p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) };
}

function quantile(sorted: Float64Array, fraction: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? 0;
}
