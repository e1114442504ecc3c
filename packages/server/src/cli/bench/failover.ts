import { ClusterConnections, type ClusterOptions, RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { ClientTls, Credentials } from "../../remote/address.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import {
  findLostWrite,
  GapMeter,
  type Kill,
  type LostWrite,
  type Spread,
  summarizeKills,
  type WrittenKey,
} from "./failover-analysis.ts";
import { decodeNumber, FailoverWriter, type Shard } from "./failover-writer.ts";
import { type LocalNode, type LocalNodes, localNodes } from "./local-nodes.ts";
import { type HostInfo, hostInfo } from "./report.ts";

/** The time that the cluster may take to recover, including the restarted node's replay of its write-ahead log. */
const RECOVERY_MS_MAX = 60_000;
/** Readiness is polled, because another process offers no event for it. */
const POLL_MS = 50;
/** The delay is short, so that a gap measures the cluster and not the client's backoff. */
const RETRY_DELAY_MS = 10;
/** The number of keys that are read back or deleted concurrently. */
const VERIFY_BATCH = 256;

export interface FailoverOptions {
  readonly data: string;
  readonly kills: number;
  readonly workers: number;
  readonly json: boolean;
  readonly tls?: ClientTls | undefined;
  readonly credentials?: Credentials | undefined;
}

export interface FailoverReport {
  readonly kills: readonly Kill[];
  readonly shards: number;
  readonly writers: number;
  readonly acknowledged: number;
  readonly failures: Readonly<Record<string, number>>;
  readonly keysReadBack: number;
  readonly lost: readonly LostWrite[];
}

export async function benchFailover(options: FailoverOptions): Promise<ExitCode> {
  const machine = hostInfo();
  const startedAt = new Date().toISOString();
  const print = (line: string): void => void process.stderr.write(`${line}\n`);
  const report = await runFailover(localNodes(options.data, options.tls), options.kills, options.workers, print, {
    tls: options.tls,
    credentials: options.credentials,
  });
  const summary = summarizeKills(report.kills);
  process.stdout.write(
    options.json
      ? `${JSON.stringify({ startedAt, machine, ...report, summary }, null, 2)}\n`
      : formatFailover(report, machine),
  );
  if (report.lost.length === 0) return EXIT.ok;
  const detail = `${report.lost.length} keys do not hold their last acknowledged write.`;
  process.stderr.write(`${new SherdError("SHERD_WRITE_LOST", detail).message}\n`);
  return EXIT.no;
}

interface RunSettings extends Pick<FailoverOptions, "tls" | "credentials"> {
  readonly recoveryMsMax: number;
}

/**
 * Writes to every shard while it repeatedly kills a leader and waits for the cluster to recover. Then reads all keys
 * back to find lost writes.
 */
export async function runFailover(
  nodes: LocalNodes,
  kills: number,
  workers: number,
  print: (line: string) => void,
  { recoveryMsMax = RECOVERY_MS_MAX, tls, credentials }: Partial<RunSettings> = {},
): Promise<FailoverReport> {
  const clientOptions: ClusterOptions = {
    seeds: nodes.list().map(({ addresses }) => ({ host: addresses.host, port: addresses.clusterPort })),
    retryDelayMsMin: RETRY_DELAY_MS,
    retryDelayMsMax: RETRY_DELAY_MS,
    retryMsMax: recoveryMsMax,
    connection: { tls, ...credentials },
  };
  const watcher = new ClusterConnections(clientOptions);
  const run = new FailoverRun(nodes, watcher, await shardsOf(watcher), recoveryMsMax);
  const writers = startWriters(run, workers, clientOptions);
  try {
    const work = run.killAll(kills, print);
    // A writer finishes early only by failing, which aborts the run.
    await Promise.race([work, Promise.all(writers.map(({ ended }) => ended)).then(() => work)]);
    for (const { writer } of writers) writer.stop();
    await Promise.all(writers.map(({ ended }) => ended));
    const written = writers.flatMap(({ writer }) => writer.keys);
    const keys = written.filter(({ acked }) => acked > 0);
    print(`reading back ${keys.length} keys`);
    const lost = await readBack(watcher, keys);
    await removeKeys(watcher, written, lost);
    return {
      kills: run.kills,
      shards: run.shards.length,
      writers: writers.length,
      acknowledged: keys.reduce((sum, { acked }) => sum + acked, 0),
      failures: sumFailures(writers.map(({ writer }) => writer)),
      keysReadBack: keys.length,
      lost,
    };
  } finally {
    for (const { writer } of writers) writer.stop();
    watcher.destroy();
  }
}

/** Returns the shards as they are at the start of the run. */
async function shardsOf(watcher: ClusterConnections): Promise<Shard[]> {
  await watcher.refresh();
  return watcher.ranges.map(({ from, to }) => ({ name: `${from}-${to}`, from, to }));
}

function startWriters(
  run: FailoverRun,
  workers: number,
  options: ClusterOptions,
): { writer: FailoverWriter; ended: Promise<void> }[] {
  // Each run uses its own key names, because values from an earlier run would look like lost writes.
  const name = `failover:${Date.now().toString(36)}`;
  return Array.from({ length: Math.max(workers, run.shards.length) }, (_, at) => {
    const shard = run.shards[at % run.shards.length] as Shard;
    const writer = new FailoverWriter(shard, `${name}:${at}`, run.meterOf(shard), options);
    return { writer, ended: writer.run() };
  });
}

class FailoverRun {
  readonly shards: readonly Shard[];
  readonly kills: Kill[] = [];
  readonly #nodes: LocalNodes;
  readonly #watcher: ClusterConnections;
  readonly #recoveryMsMax: number;
  readonly #meters = new Map<string, GapMeter>();

  constructor(nodes: LocalNodes, watcher: ClusterConnections, shards: readonly Shard[], recoveryMsMax: number) {
    this.#recoveryMsMax = recoveryMsMax;
    this.#nodes = nodes;
    this.#watcher = watcher;
    this.shards = shards;
    for (const shard of shards) this.#meters.set(shard.name, new GapMeter());
  }

  meterOf(shard: Shard): GapMeter {
    return this.#meters.get(shard.name) as GapMeter;
  }

  async killAll(kills: number, print: (line: string) => void): Promise<void> {
    await this.#untilHealthy("before the first kill");
    for (let i = 1; i <= kills; i += 1) {
      const kill = await this.#killOne();
      this.kills.push(kill);
      const gap = Math.max(...Object.values(kill.ledGapsMs)).toFixed(0);
      const led = Object.keys(kill.ledGapsMs).length;
      print(
        `kill ${i} of ${kills}: ${kill.node}, leader of ${led} shards: longest gap ${gap} ms, healthy after ${kill.wholeAfterMs.toFixed(0)} ms`,
      );
    }
  }

  async #killOne(): Promise<Kill> {
    const { node, led } = await this.#chooseLeader();
    for (const meter of this.#meters.values()) meter.begin();
    const killedMs = performance.now();
    await this.#nodes.kill(node);
    await this.#untilHealthy(`after ${node.name} was killed`, node);
    const nowMs = performance.now();
    const gapsOf = (shards: readonly Shard[]): Record<string, number> =>
      Object.fromEntries(shards.map((shard) => [shard.name, this.meterOf(shard).longest(nowMs)]));
    return {
      node: node.name,
      ledGapsMs: gapsOf(led),
      otherGapsMs: gapsOf(this.shards.filter((shard) => !led.includes(shard))),
      wholeAfterMs: nowMs - killedMs,
    };
  }

  /** Picks the leader that has been running longest, so that every node is killed in turn. */
  async #chooseLeader(): Promise<{ node: LocalNode; led: Shard[] }> {
    await this.#watcher.refresh();
    const candidates = this.#nodes
      .list()
      .map((node) => ({ node, led: this.shards.filter((shard) => this.#leads(node, shard)) }))
      .filter(({ led }) => led.length > 0)
      .sort((left, right) => left.node.startedAtMs - right.node.startedAtMs);
    const chosen = candidates[0];
    if (chosen === undefined) {
      throw new SherdError(
        "SHERD_LOCAL_CLUSTER",
        "No node in this data directory leads a shard of the cluster that replied.",
      );
    }
    return chosen;
  }

  #leads(node: LocalNode, shard: Shard): boolean {
    const range = this.#watcher.ranges.find(({ from, to }) => from <= shard.from && shard.from <= to);
    return range?.leader.port === node.addresses.clusterPort && range.leader.host === node.addresses.host;
  }

  /**
   * Waits until every node is ready, the killed node has a new process, and every shard has then acknowledged a write.
   */
  async #untilHealthy(when: string, killed?: LocalNode): Promise<void> {
    const deadlineMs = performance.now() + this.#recoveryMsMax;
    const look = async (missing: () => Promise<string | undefined>): Promise<void> => {
      for (;;) {
        const reason = await missing();
        if (reason === undefined) return;
        if (performance.now() > deadlineMs) {
          throw new SherdError("SHERD_NOT_WHOLE", `${this.#recoveryMsMax / 1000} s ${when}: ${reason}.`);
        }
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
    };
    await look(() => this.#notReady(killed));
    const before = new Map([...this.#meters].map(([name, meter]) => [name, meter.acks]));
    await look(async () => {
      const silent = this.shards.find((shard) => this.meterOf(shard).acks === before.get(shard.name));
      return silent === undefined ? undefined : `no write to slots ${silent.name} was acknowledged`;
    });
  }

  async #notReady(killed: LocalNode | undefined): Promise<string | undefined> {
    for (const node of this.#nodes.list()) {
      if (node.name === killed?.name && node.pid === killed.pid) return `${node.name} was not restarted`;
      if (!(await this.#nodes.isReady(node))) return `${node.name} is not ready`;
    }
    return undefined;
  }
}

async function readBack(watcher: ClusterConnections, keys: readonly WrittenKey[]): Promise<LostWrite[]> {
  const lost: LostWrite[] = [];
  for (let at = 0; at < keys.length; at += VERIFY_BATCH) {
    const batch = keys.slice(at, at + VERIFY_BATCH);
    const verdicts = await Promise.all(
      batch.map(async (written) => findLostWrite(written, await readNumber(watcher, written.key))),
    );
    lost.push(...verdicts.filter((verdict) => verdict !== undefined));
  }
  return lost;
}

/** Deletes the run's keys, except those with lost writes, which are kept for debugging. */
async function removeKeys(
  watcher: ClusterConnections,
  written: readonly WrittenKey[],
  lost: readonly LostWrite[],
): Promise<void> {
  const kept = new Set(lost.map(({ key }) => key));
  const removed = written.filter(({ key }) => !kept.has(key));
  for (let at = 0; at < removed.length; at += VERIFY_BATCH) {
    await Promise.all(removed.slice(at, at + VERIFY_BATCH).map(({ key }) => removeKey(watcher, key)));
  }
}

async function removeKey(watcher: ClusterConnections, key: string): Promise<void> {
  const bytes = Buffer.from(key);
  const reply = await watcher.call(bytes, ["DEL", bytes]);
  if (typeof reply === "number") return;
  const reason = reply instanceof RespError ? reply.message : "the reply is not a number";
  throw new SherdError("SHERD_OPERATION_FAILED", `Removing ${key} failed: ${reason}.`);
}

async function readNumber(watcher: ClusterConnections, key: string): Promise<number | null> {
  const bytes = Buffer.from(key);
  const reply = await watcher.call(bytes, ["GET", bytes]);
  if (reply === null) return null;
  if (reply instanceof Uint8Array) return decodeNumber(reply);
  throw new SherdError(
    "SHERD_OPERATION_FAILED",
    `Reading ${key} back failed: ${reply instanceof RespError ? reply.message : "the reply is not a string"}.`,
  );
}

function sumFailures(writers: readonly FailoverWriter[]): Record<string, number> {
  const sums: Record<string, number> = {};
  for (const { failures } of writers) {
    for (const [kind, times] of failures) sums[kind] = (sums[kind] ?? 0) + times;
  }
  return sums;
}

function formatSpread(name: string, values: Spread | null): string {
  if (values === null) return `${name}: none`;
  const { count, min, median, max } = values;
  return `${name}: min ${min.toFixed(0)}, median ${median.toFixed(0)}, max ${max.toFixed(0)} ms (${count})`;
}

export function formatFailover(report: FailoverReport, machine: HostInfo): string {
  const summary = summarizeKills(report.kills);
  const failures = Object.entries(report.failures).map(([kind, times]) => `${kind} ${times}`);
  const lines = [
    `${report.kills.length} kills (SIGKILL) of leaders, ${report.writers} writers on ${report.shards} shards`,
    `${machine.cores} x ${machine.cpu}, ${machine.platform}, Node ${machine.node}, load average ${machine.loadAverage}`,
    "",
    formatSpread("longest gap between acknowledged writes, shards that lost their leader", summary.ledGapsMs),
    formatSpread("longest gap between acknowledged writes, other shards", summary.otherGapsMs),
    formatSpread("time until the cluster was healthy again", summary.wholeAfterMs),
    "",
    `writes that failed or whose outcome is unknown: ${failures.length === 0 ? "none" : failures.join(", ")}`,
    `${report.acknowledged} acknowledged writes in ${report.keysReadBack} keys read back: ${report.lost.length === 0 ? "none lost" : `${report.lost.length} KEYS LOST WRITES`}`,
  ];
  for (const { key, acked, found } of report.lost)
    lines.push(`  ${key}: acknowledged ${acked}, found ${found ?? "nothing"}`);
  return `${lines.join("\n")}\n`;
}
