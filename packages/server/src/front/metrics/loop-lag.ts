import { performance, type RecordableHistogram } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";
import { loopDelays } from "../../platform/loop-timer.ts";

const NAME = "nodejs_eventloop_lag";
const STATISTICS: Readonly<Record<string, (delays: RecordableHistogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

/** Provides prom-client's event-loop lag metrics from the node's existing timers, so that no extra timer is needed. */
export class LoopLag {
  readonly #now: Gauge;
  readonly #statistics: readonly (readonly [Gauge, (delays: RecordableHistogram) => number])[];

  /** `registry` must already contain prom-client's default metrics. */
  constructor(registry: Registry) {
    // Replace this metric, because its collector would overwrite the other lag gauges.
    registry.removeSingleMetric(`${NAME}_seconds`);
    const help = "Delay until the event loop ran a callback that was ready.";
    this.#now = new Gauge({ name: `${NAME}_seconds`, help, registers: [registry], aggregator: "average" });
    this.#statistics = Object.entries(STATISTICS).map(([name, statistic]) => [
      registry.getSingleMetric(`${NAME}_${name}_seconds`) as Gauge,
      statistic,
    ]);
  }

  /** Updates the gauges with the delays since the previous scrape. */
  collect(): void {
    const askedMs = performance.now();
    setImmediate(() => this.#now.set((performance.now() - askedMs) / 1e3));
    if (loopDelays.count === 0) return;
    for (const [gauge, statistic] of this.#statistics) gauge.set(statistic(loopDelays) / 1e9);
    loopDelays.reset();
  }
}
