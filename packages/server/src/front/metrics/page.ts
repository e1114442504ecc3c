import { collectDefaultMetrics, type Metric, Registry } from "prom-client";
import { LoopLag } from "./loop-lag.ts";
import type { MetricDefinition } from "./metric.ts";

/** Disables prom-client's sampling of the event loop, which would wake an idle process. `LoopLag` replaces it. */
const NEVER_MS = 2 ** 31 - 1;

/**
 * The metrics of the process: memory, CPU, event loop and garbage collection. All nodes in a process share them. Their
 * observers cannot be removed, so they are installed when the first node starts, not when this module is loaded.
 */
let processState: { readonly registry: Registry; readonly loopLag: LoopLag } | undefined;

function processMetrics(): NonNullable<typeof processState> {
  if (processState === undefined) {
    const registry = new Registry();
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: NEVER_MS });
    processState = { registry, loopLag: new LoopLag(registry) };
  }
  return processState;
}

/** Renders the given metrics and those of the process. */
export class MetricsPage<Source> {
  readonly contentType: string = Registry.PROMETHEUS_CONTENT_TYPE;
  readonly #takeScrape: () => Source;
  readonly #registry: Registry = new Registry();
  #scrape: Source | undefined;

  constructor(definitions: readonly MetricDefinition<Source>[], takeScrape: () => Source) {
    this.#takeScrape = takeScrape;
    processMetrics();
    for (const { name, help, type, collect } of definitions) {
      const aggregator = "sum";
      // Core does the counting, so the registry gets a minimal metric object that returns the collected samples.
      const metric = {
        name,
        help,
        type,
        aggregator,
        get: async () => ({ name, help, type, aggregator, values: collect(this.#now()) }),
      };
      this.#registry.registerMetric(metric as unknown as Metric);
    }
  }

  /** Renders the response. All samples of the definitions are taken at the same moment. */
  async text(): Promise<string> {
    this.#scrape = this.#takeScrape();
    const { registry, loopLag } = processMetrics();
    loopLag.collect();
    const [own, process] = await Promise.all([this.#registry.metrics(), registry.metrics()]);
    return `${own}\n${process}`;
  }

  #now(): Source {
    if (this.#scrape === undefined) throw new Error("metrics are collected only during a scrape");
    return this.#scrape;
  }
}
