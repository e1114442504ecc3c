import { existsSync, readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { type ProcessCluster } from "@sherd/testkit";

const LAG = /^nodejs_eventloop_lag_max_seconds (\S+)$/m;

/** Measures what delays the nodes: event-loop lag and waiting for a CPU. */
export class NodeDelays {
  readonly #cluster: ProcessCluster;
  #waitedMs: number;
  #atMs: number = performance.now();

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.#waitedMs = this.#waited();
  }

  /**
   * Returns the highest event-loop lag of any node since the last call. Scraping the metrics itself costs the nodes
   * time.
   */
  async takePauseMs(): Promise<number> {
    let longest = 0;
    for (const { host, httpPort } of this.#cluster.file.nodes) {
      const page = await fetch(`http://${host}:${httpPort}/metrics`);
      const seconds = LAG.exec(await page.text())?.[1];
      if (seconds === undefined) throw new Error("the metrics do not include the event-loop lag");
      longest = Math.max(longest, Number(seconds) * 1_000);
    }
    return Number(longest.toFixed(1));
  }

  /**
   * Returns the time that the nodes spent runnable but waiting for a CPU since the last call. It is a percentage of
   * wall time, summed over all nodes, or 0 if the system does not report it.
   */
  takeWaitedPercent(): number {
    const waitedMs = this.#waited();
    const nowMs = performance.now();
    const percent = (100 * (waitedMs - this.#waitedMs)) / (nowMs - this.#atMs);
    this.#waitedMs = waitedMs;
    this.#atMs = nowMs;
    return Number(percent.toFixed(1));
  }

  /** Returns the total run-queue wait of the nodes' main threads, which run their event loops, in milliseconds. */
  #waited(): number {
    let waitedNs = 0;
    for (const pid of this.#cluster.pids) {
      const path = `/proc/${pid}/schedstat`;
      if (existsSync(path)) waitedNs += Number(readFileSync(path, "utf8").split(" ")[1]);
    }
    return waitedNs / 1e6;
  }
}
