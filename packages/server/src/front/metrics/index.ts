/**
 * metrics: the `/metrics` endpoint, in Prometheus' text format.
 *
 * Invariants
 * - `definitions.ts` is the only list of a node's metrics, and `proxy.ts` of a proxy's. The endpoints,
 *   docs/run/metrics.md and the dashboard's test are built from them.
 * - Nothing is counted here. Core keeps plain counters, which are read on each scrape, mostly through the status model.
 * - The number of series is bounded by the numbers of commands, shards and nodes, never by what clients send.
 *
 * It does not: keep history, or authenticate requests.
 */

export { metricDefinitions } from "./definitions.ts";
export { MetricsEndpoint } from "./endpoint.ts";
export type { MetricDefinition } from "./metric.ts";
export { PROXY as ownProxyMetrics } from "./proxy.ts";
