/** Keeps the samples that the nodes have reported, and arranges them for charts. */

export const SAMPLE_MS = 10_000;
const KEPT_MS = 3_600_000;
/** The newest samples are left out for this long, because some nodes may not have taken theirs yet. */
const SAMPLE_GRACE_MS = 1_500;
/** The periods that a chart can show. */
export const PERIODS_MS: readonly number[] = [300_000, 900_000, KEPT_MS];

interface Timed {
  readonly atMs: number;
}

interface Batch<S> {
  readonly nowMs: number;
  readonly reports: readonly { readonly node: string; readonly report: readonly S[] }[];
}

/** The samples of a node that is down stay until they are an hour old. */
export interface Series<S extends Timed> {
  readonly byNode: ReadonlyMap<string, ReadonlyMap<number, S>>;
  /** The time of the newest complete sample. */
  readonly endMs: number;
  /** The nodes in the last batch. */
  readonly present: readonly string[];
  /** The next batch needs the samples after this time. */
  readonly afterMs: number;
}

export const NO_SERIES: Series<never> = { byNode: new Map(), endMs: 0, present: [], afterMs: 0 };

export function extended<S extends Timed>(series: Series<S>, { nowMs, reports }: Batch<S>): Series<S> {
  const endMs = Math.floor((nowMs - SAMPLE_GRACE_MS) / SAMPLE_MS) * SAMPLE_MS;
  const byNode = new Map<string, Map<number, S>>();
  const add = (node: string, samples: Iterable<S>): void => {
    for (const sample of samples) {
      if (sample.atMs <= endMs - KEPT_MS) continue;
      byNode.set(node, (byNode.get(node) ?? new Map<number, S>()).set(sample.atMs, sample));
    }
  };
  for (const [node, samples] of series.byNode) add(node, samples.values());
  for (const { node, report } of reports) add(node, report);
  const present = reports.map(({ node }) => node);
  // A node that was cut off has samples from that time.
  const hasReturned = series.afterMs > 0 && present.some((node) => !series.present.includes(node));
  return { byNode, endMs, present, afterMs: hasReturned ? 0 : endMs - 3 * SAMPLE_MS };
}

/** Returns the shortest period that shows all samples. */
export function fittingPeriodMs({ byNode, endMs }: Series<Timed>): number {
  const firstMs = Math.min(endMs, ...[...byNode.values()].map((samples) => Math.min(...samples.keys())));
  return PERIODS_MS.find((periodMs) => endMs - firstMs < periodMs) ?? KEPT_MS;
}

/** The times of the samples in the period, oldest first. */
export const timesOf = ({ endMs }: Series<Timed>, periodMs: number): number[] =>
  Array.from({ length: periodMs / SAMPLE_MS }, (_, at) => endMs - periodMs + (at + 1) * SAMPLE_MS);

export const samplesAt = <S extends Timed>({ byNode }: Series<S>, atMs: number): S[] =>
  [...byNode.values()].flatMap((samples) => samples.get(atMs) ?? []);

/** Combines the nodes' values at one time. Returns null if no node has one, which a chart shows as a gap. */
export function combined<S extends Timed>(
  series: Series<S>,
  atMs: number,
  valueOf: (sample: S) => number | undefined,
  how: "sum" | "max" | "min",
): number | null {
  const values = samplesAt(series, atMs).flatMap((sample) => valueOf(sample) ?? []);
  if (values.length === 0) return null;
  return how === "sum" ? values.reduce((total, value) => total + value) : Math[how](...values);
}
