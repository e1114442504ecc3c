import { setTimeout as sleep } from "node:timers/promises";
import type { FaultRecord } from "@sherd/sim/evidence";
import type { ProcessCluster, SherdProcess } from "@sherd/testkit";
import { Leaders, type ReplicaReport } from "./leaders.ts";
import { Stalls } from "./stalls.ts";

const TICK_MS = 100;
const POLL_MS = 250;
const STATUS_MS_MAX = 1_000;

/** Fills a record with what can be seen from outside: which nodes run, which lead, and when the host stalls. */
export class ClusterWatch {
  readonly #cluster: ProcessCluster;
  readonly #record: FaultRecord;
  readonly #nowMs: () => number;
  readonly #leaders: Leaders;
  readonly #stalls: Stalls;
  /** The process of each node that is up. A new one is up once it has opened its replicas, even without a leader. */
  readonly #up: Map<string, SherdProcess> = new Map();
  #tickedMs: number;
  #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(cluster: ProcessCluster, record: FaultRecord, nowMs: () => number) {
    this.#cluster = cluster;
    this.#record = record;
    this.#nowMs = nowMs;
    this.#leaders = new Leaders(record);
    this.#stalls = new Stalls(record, nowMs, cluster.directory);
    this.#tickedMs = nowMs();
  }

  /** Call this when all nodes are ready. It resolves when each has reported. `onTick` is called several times a second. */
  async start(onTick: () => void, fail: (error: Error) => void): Promise<void> {
    const { names } = this.#cluster;
    const repeat = async (pauseMs: number, step: () => Promise<void> | void): Promise<void> => {
      for (; !this.#isStopped; await sleep(pauseMs)) await step();
    };
    for (const host of names) {
      this.#record.add("down", { host }, 0, 0);
      this.#record.add("starting", { host }, 0);
    }
    this.#loops = [
      repeat(TICK_MS, () => {
        this.#tick();
        onTick();
      }),
      repeat(POLL_MS, () => this.#stalls.probeDisk()),
      ...names.map((host) => repeat(POLL_MS, () => this.#poll(host))),
    ].map((loop) => loop.catch(fail));
    while (this.#up.size < names.length && !this.#isStopped) await sleep(TICK_MS);
  }

  /** Lets the last events reach the record first. */
  async stop(): Promise<void> {
    if (!this.#isStopped) await sleep(2 * POLL_MS);
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  #tick(): void {
    this.#stalls.onTimer(this.#tickedMs + TICK_MS);
    for (const [host, process] of this.#up) {
      if (process.running) this.#stalls.sampleProcess(host, process.pid);
      else this.#onExit(host);
    }
    this.#tickedMs = this.#nowMs();
  }

  /** Clients can notice an exit before this process does. */
  #onExit(host: string): void {
    this.#up.delete(host);
    this.#record.add("down", { host }, this.#tickedMs - TICK_MS);
  }

  async #poll(host: string): Promise<void> {
    const [process, fromMs] = [this.#cluster.process(host), this.#nowMs()];
    const groups = await this.#replicasOn(host);
    const untilMs = this.#nowMs();
    for (const report of groups) this.#leaders.onReport(host, report, { fromMs, untilMs });
    if (groups.length === 0 || !process.running || this.#up.get(host) === process) return;
    if (this.#up.has(host)) this.#onExit(host);
    this.#up.set(host, process);
    for (const kind of ["down", "starting"] as const) this.#record.end(kind, { host }, untilMs);
  }

  /** Returns none if the node does not answer. That is no evidence, because the node may hang. */
  async #replicasOn(name: string): Promise<readonly ReplicaReport[]> {
    const { host, httpPort } = this.#cluster.node(name);
    const status = await fetch(`http://${host}:${httpPort}/status`, { signal: AbortSignal.timeout(STATUS_MS_MAX) })
      .then((response) => (response.ok ? (response.json() as Promise<{ groups: ReplicaReport[] }>) : undefined))
      .catch(() => undefined);
    return status?.groups ?? [];
  }
}
