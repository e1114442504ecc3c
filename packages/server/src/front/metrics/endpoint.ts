import { metricDefinitions } from "./definitions.ts";
import { MetricsPage } from "./page.ts";
import type { MetricSources, Scrape } from "./sources.ts";

/** The `/metrics` endpoint of one node. */
export class MetricsEndpoint extends MetricsPage<Scrape> {
  constructor({ inspect, ...rest }: MetricSources) {
    super(metricDefinitions, () => ({ ...rest, node: inspect() }));
  }
}
