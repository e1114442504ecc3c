import { collectDefaultMetrics, type Metric, Registry } from "prom-client";
import { metricDefinitions } from "./definitions.ts";
import { LoopLag } from "./loop-lag.ts";
import type { MetricSources, Moment } from "./sources.ts";

/** The library would wake an idle process for each look at the event loop: `LoopLag` looks instead. */
const NEVER_MS = 2 ** 31 - 1;

/**
 * Memory, CPU, event loop, garbage collection: of the process, so there is one of it, however many nodes a program runs.
 * What it watches can not be given back, so it begins with the first node, not when a library is loaded.
 */
let ofProcess: { readonly registry: Registry; readonly loopLag: LoopLag } | undefined;

function processMetrics(): NonNullable<typeof ofProcess> {
  if (ofProcess === undefined) {
    const registry = new Registry();
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: NEVER_MS });
    ofProcess = { registry, loopLag: new LoopLag(registry) };
  }
  return ofProcess;
}

/** The page of one node. */
export class MetricsPage {
  readonly contentType: string = Registry.PROMETHEUS_CONTENT_TYPE;
  readonly #sources: MetricSources;
  readonly #registry: Registry = new Registry();
  #moment: Moment | undefined;

  constructor(sources: MetricSources) {
    this.#sources = sources;
    processMetrics();
    for (const { name, help, type, collect } of metricDefinitions) {
      const aggregator = "sum";
      // Core has counted already: what the library would count itself is given to it as it is.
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

  /** All lines are of the same moment. */
  async text(): Promise<string> {
    const { inspect, ...rest } = this.#sources;
    this.#moment = { ...rest, node: inspect() };
    const { registry, loopLag } = processMetrics();
    loopLag.collect();
    const [own, process] = await Promise.all([this.#registry.metrics(), registry.metrics()]);
    return `${own}\n${process}`;
  }

  #now(): Moment {
    if (this.#moment === undefined) throw new Error("metrics are collected for a page");
    return this.#moment;
  }
}
