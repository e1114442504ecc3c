import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FaultRecord } from "@sherd/sim/evidence";
import { ProcessCluster, ProxyProcess, SherdProcess, sherd } from "@sherd/testkit";
import { ClusterWatch, describeStalls, Referee } from "../evidence/index.ts";
import { NODE_BUDGET_MIB } from "./gauges.ts";
import { type Load, type Monitor, OUTAGE_MS_MAX, startLoad } from "./load/index.ts";
import { diskUsage, metricsOf, processUsage } from "./measure.ts";
import { ARCHIVER, PROXY, type ProcessSample, RESTARTED_NODE, type RunRecord } from "./records.ts";

/** The row cache is small, so that it fills early and cannot hide a leak by shrinking. */
const NODE_ARGS = ["--memory-mib", `${NODE_BUDGET_MIB}`, "--cache-mib", "16"];
/** This is 86 seconds. */
const KEEP_DAYS = "0.001";
const SAMPLES = { countMax: 1_440, periodSecondsMin: 3 };
const RESTARTS = { countMax: 36, periodSecondsMin: 90 };
/** A fault tends to repeat itself in every step. */
const FAILURES_MAX = 1_000;

/** Runs the cluster, the archiver, the proxy and the load, and writes the samples file. The caller must then end the process. */
export async function runEndurance(directory: string, samplesPath: string, durationSeconds: number): Promise<void> {
  const file = await ProcessCluster.plan({ nodes: 3, shards: 3 });
  await new Run(new ProcessCluster(file, { directory, args: () => NODE_ARGS }), samplesPath).run(durationSeconds);
}

class Run {
  readonly #cluster: ProcessCluster;
  readonly #samplesPath: string;
  readonly #archive: string;
  readonly #startedMs = performance.now();
  readonly #faults = new FaultRecord();
  readonly #referee: Referee;
  readonly #watch: ClusterWatch;
  #archiver: SherdProcess | undefined;
  #failures = 0;
  readonly #nowMs = (): number => performance.now() - this.#startedMs;

  constructor(cluster: ProcessCluster, samplesPath: string) {
    this.#cluster = cluster;
    this.#samplesPath = samplesPath;
    this.#archive = join(cluster.directory, "backup");
    this.#referee = new Referee(this.#faults, cluster.names, ({ message }) => this.#fail(message));
    this.#watch = new ClusterWatch(cluster, this.#faults, this.#nowMs);
    // Unlike the nodes, the archiver would outlive this process.
    process.on("exit", () => void this.#archiver?.signal("SIGKILL"));
  }

  get #seconds(): number {
    return Math.round(this.#nowMs()) / 1_000;
  }

  async run(durationSeconds: number): Promise<void> {
    this.#record({ kind: "start", durationSeconds, nodeVersion: process.version });
    try {
      await this.#cluster.startAll();
      const fail = (message: string): void => this.#fail(message);
      await this.#watch.start(
        () => this.#referee.settle(this.#nowMs()),
        (error) => fail(String(error)),
      );
      const proxy = await ProxyProcess.spawn(this.#cluster, { http: true });
      await proxy.ready;
      const address = { name: PROXY, host: proxy.host, respPort: proxy.port };
      const monitor: Monitor = { nowMs: this.#nowMs, note: (sighting) => this.#referee.note(sighting), fail };
      const load = await startLoad(this.#cluster.file.nodes, address, monitor);
      await this.#restartArchiver();
      await this.#observe(load, proxy, durationSeconds);
      await this.#finish(load);
    } catch (error) {
      this.#fail((error as Error).stack ?? String(error));
    }
    await this.#watch.stop();
    await this.#stopArchiver("SIGKILL");
    await this.#cluster.killRunning();
  }

  async #observe(load: Load, proxy: ProxyProcess, durationSeconds: number): Promise<void> {
    const sampleSeconds = Math.max(SAMPLES.periodSecondsMin, durationSeconds / SAMPLES.countMax);
    const restartSeconds = Math.max(RESTARTS.periodSecondsMin, durationSeconds / RESTARTS.countMax);
    let nextRestartSeconds = restartSeconds;
    while (this.#seconds < durationSeconds) {
      if (this.#seconds >= nextRestartSeconds) {
        nextRestartSeconds += restartSeconds;
        await this.#restartNode(RESTARTED_NODE);
      }
      await sleep(sampleSeconds * 1_000);
      await this.#sample(load, proxy);
    }
  }

  /** The old processes restart under the same load as the young one did, and before the last checks for lost data. */
  async #finish(load: Load): Promise<void> {
    await this.#restartArchiver();
    for (const name of this.#cluster.names) if (name !== RESTARTED_NODE) await this.#restartNode(name);
    await load.stop();
    await this.#awaitRestorable();
    await this.#stopArchiver("SIGTERM");
    const { code, output } = await sherd("backup", this.#archive, "--verify");
    if (code !== 0) this.#fail(`the archive failed its verification: ${output}`);
    const exception = this.#cluster.loggedException();
    if (exception !== undefined) this.#fail(`a command threw an exception: ${exception}`);
    await this.#watch.stop();
    this.#referee.settle();
    const excused = Object.fromEntries(this.#referee.excused);
    this.#record({ kind: "end", seconds: this.#seconds, excused, stalls: describeStalls(this.#faults) });
  }

  async #sample({ progress, tolerated }: Load, proxy: ProxyProcess): Promise<void> {
    const processes: Record<string, ProcessSample> = {};
    for (const node of this.#cluster.file.nodes) {
      const usage = { ...processUsage(this.#pidOf(node.name)), ...diskUsage(this.#cluster.dataOf(node.name)) };
      processes[node.name] = { ...usage, metrics: await metricsOf(node) };
    }
    processes[ARCHIVER] = { ...processUsage(this.#pidOf(ARCHIVER)), ...diskUsage(this.#archive), metrics: {} };
    if (!proxy.running) throw new Error(`the proxy has exited:\n${proxy.output}`);
    const metrics = await metricsOf({ host: proxy.host, httpPort: proxy.httpPort as number });
    processes[PROXY] = { ...processUsage(proxy.pid), files: {}, bytes: {}, metrics };
    this.#record({ kind: "sample", seconds: this.#seconds, progress, tolerated, processes });
  }

  #pidOf(name: string): number {
    const child = name === ARCHIVER ? (this.#archiver as SherdProcess) : this.#cluster.process(name);
    if (!child.running) throw new Error(`${name} has exited:\n${child.output}`);
    return child.pid;
  }

  async #restartNode(name: string): Promise<void> {
    await this.#cluster.kill(name);
    const [seconds, disk] = [this.#seconds, diskUsage(this.#cluster.dataOf(name))];
    const isLate = await Promise.race([this.#cluster.start(name), sleep(OUTAGE_MS_MAX, true)]);
    if (isLate === true) throw new Error(`${name} was not ready after ${OUTAGE_MS_MAX} ms`);
    this.#record({ kind: "restart", seconds, name, ...disk, ...processUsage(this.#pidOf(name)) });
  }

  async #restartArchiver(): Promise<void> {
    await this.#stopArchiver("SIGTERM");
    const [seconds, disk] = [this.#seconds, diskUsage(this.#archive)];
    const { host, respPort } = this.#cluster.firstNode;
    const options = ["--follow", "--keep-days", KEEP_DAYS, "--url", `${host}:${respPort}`];
    this.#archiver = new SherdProcess(["backup", this.#archive, ...options]);
    await this.#awaitRestorable();
    this.#record({ kind: "restart", seconds, name: ARCHIVER, ...disk, ...processUsage(this.#pidOf(ARCHIVER)) });
  }

  async #stopArchiver(signal: NodeJS.Signals): Promise<void> {
    if (this.#archiver === undefined) return;
    await this.#archiver.signal(signal);
    writeFileSync(join(this.#cluster.directory, `archiver-${this.#archiver.pid}.log`), this.#archiver.output);
  }

  /** Waits until the time of the call is restorable. */
  async #awaitRestorable(): Promise<void> {
    for (const fromMs = Date.now(); Date.now() < fromMs + OUTAGE_MS_MAX; await sleep(500)) {
      const metrics = await metricsOf(this.#cluster.firstNode);
      if ((metrics["sherd_archive_restorable_timestamp_seconds"] ?? 0) * 1_000 > fromMs) return;
    }
    throw new Error(`the archive did not catch up in ${OUTAGE_MS_MAX} ms:\n${this.#archiver?.output}`);
  }

  #fail(message: string): void {
    this.#failures += 1;
    if (this.#failures <= FAILURES_MAX) this.#record({ kind: "failure", seconds: this.#seconds, message });
  }

  #record(record: RunRecord): void {
    appendFileSync(this.#samplesPath, `${JSON.stringify(record)}\n`);
  }
}
