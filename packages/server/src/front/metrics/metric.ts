import type { DurationHistogram } from "../../core/base/index.ts";
import { histogramLines, one } from "./samples.ts";
import type { Moment, Sample } from "./sources.ts";

/** The name and the help text of a metric, and the function that collects its samples. */
export interface MetricDefinition {
  /** Follows Prometheus' conventions: the name ends in a base unit, or in `_total` for a counter. */
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  /** The heading under which docs/run/metrics.md lists the metric. */
  readonly heading: string;
  readonly help: string;
  readonly labels: readonly string[];
  collect(moment: Moment): Sample[];
}

/** Defines metrics without labels under one heading. */
export interface NodeMetricMaker {
  gauge(name: string, help: string, value: (moment: Moment) => number): MetricDefinition;
  counter(name: string, help: string, value: (moment: Moment) => number): MetricDefinition;
  histogram(name: string, help: string, durations: (moment: Moment) => DurationHistogram): MetricDefinition;
}

export function under(heading: string): NodeMetricMaker {
  const metric = (
    type: MetricDefinition["type"],
    name: string,
    help: string,
    collect: MetricDefinition["collect"],
  ): MetricDefinition => ({ name, type, heading, help, labels: [], collect });
  return {
    gauge: (name, help, value) => metric("gauge", name, help, (moment) => one(value(moment))),
    counter: (name, help, value) => metric("counter", name, help, (moment) => one(value(moment))),
    histogram: (name, help, durations) =>
      metric("histogram", name, help, (moment) => histogramLines(name, durations(moment))),
  };
}
