import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { cpuSecondsOf, type LatencySummary } from "@sherd/testkit";
import type { Load, Meter } from "./load.ts";
import type { QuietOrder, QuietReport } from "./quiet-thread.ts";
import type { Figures } from "./results.ts";
import type { Server } from "./servers.ts";

/** A client that alternates SET and GET. It has its own thread, so that the load generator cannot delay it. */
interface QuietClient {
  /** Forgets the latencies so far. */
  reset(): void;
  /** Waits for the request in flight. Rejects if any request has failed. */
  stop(): Promise<LatencySummary>;
}

async function withQuietClient<Result>(port: number, use: (quiet: QuietClient) => Promise<Result>): Promise<Result> {
  const thread = new Worker(new URL("./quiet-thread.js", import.meta.url), { workerData: port });
  const order = (what: QuietOrder): void => thread.postMessage(what);
  try {
    await once(thread, "message");
    return await use({
      reset: () => order("reset"),
      async stop() {
        order("stop");
        const [report] = (await once(thread, "message")) as [QuietReport];
        if (report.errors.length > 0) throw new Error(`the quiet client got ${report.errors.join("; ")}`);
        return report;
      },
    });
  } finally {
    await thread.terminate();
  }
}

export function measureFill(load: Load, { port }: Server): Promise<LatencySummary & { seconds: number }> {
  return withQuietClient(port, async (quiet) => {
    const startedMs = performance.now();
    await load.fill(port);
    return { seconds: (performance.now() - startedMs) / 1_000, ...(await quiet.stop()) };
  });
}

class RunMeter implements Meter {
  operations = 0;
  isOver = false;
  start: () => void = () => {};
  readonly started: Promise<void> = new Promise((resolve) => (this.start = resolve));
  #onEnd: () => void = () => {};
  readonly ended: Promise<void> = new Promise((resolve) => (this.#onEnd = resolve));

  count(): void {
    this.operations += 1;
  }

  end(): void {
    this.isOver = true;
    this.#onEnd();
  }
}

/** Runs the load without a pause, and measures the `seconds` after the warm-up. */
export function measureRun(load: Load, server: Server, warmUpSeconds: number, seconds: number): Promise<Figures> {
  return withQuietClient(server.port, async (quiet) => {
    const meter = new RunMeter();
    const timers = new AbortController();
    const sample = () => ({ ms: performance.now(), count: meter.operations, cpu: cpuSecondsOf(server.processIds()) });
    const measure = async (): Promise<Figures> => {
      await meter.started;
      if (warmUpSeconds > 0) {
        await delay(warmUpSeconds * 1_000, undefined, timers);
        quiet.reset();
      }
      const from = sample();
      await delay(seconds * 1_000, undefined, timers);
      const to = sample();
      meter.end();
      const { p99Ms, maxMs } = await quiet.stop();
      const count = to.count - from.count;
      if (count === 0) throw new Error(`the load has made no progress in ${seconds} s`);
      const cpuMicros = Math.round(((to.cpu - from.cpu) * 1e6) / count);
      return { perSecond: Math.round((count * 1_000) / (to.ms - from.ms)), cpuMicros, p99Ms, maxMs };
    };
    try {
      return (await Promise.all([measure(), load.run(server, meter)]))[0];
    } finally {
      meter.end();
      timers.abort();
    }
  });
}
