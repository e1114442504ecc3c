import type { DurationHistogram } from "../../core/base/index.ts";
import { histogramLines, one } from "./samples.ts";
import type { Sample, Scrape } from "./sources.ts";

/** The name and the help text of a metric, and the function that collects its samples. */
export interface MetricDefinition<Source = Scrape> {
  /** Follows Prometheus' conventions: the name ends in a base unit, or in `_total` for a counter. */
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  /** The heading under which docs/run/metrics.md lists the metric. */
  readonly heading: string;
  readonly help: string;
  readonly labels: readonly string[];
  collect(scrape: Source): Sample[];
}

/** Defines metrics without labels under one heading. */
export interface MetricFactory<Source> {
  gauge(name: string, help: string, value: (scrape: Source) => number): MetricDefinition<Source>;
  counter(name: string, help: string, value: (scrape: Source) => number): MetricDefinition<Source>;
  histogram(name: string, help: string, durations: (scrape: Source) => DurationHistogram): MetricDefinition<Source>;
}

export function metricsUnder<Source = Scrape>(heading: string): MetricFactory<Source> {
  const metric = (
    type: MetricDefinition["type"],
    name: string,
    help: string,
    collect: MetricDefinition<Source>["collect"],
  ): MetricDefinition<Source> => ({ name, type, heading, help, labels: [], collect });
  return {
    gauge: (name, help, value) => metric("gauge", name, help, (scrape) => one(value(scrape))),
    counter: (name, help, value) => metric("counter", name, help, (scrape) => one(value(scrape))),
    histogram: (name, help, durations) =>
      metric("histogram", name, help, (scrape) => histogramLines(name, durations(scrape))),
  };
}
