import { cpSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe } from "@sherd/sim/checkers";
import { describeCause, FaultRecord } from "@sherd/sim/evidence";
import { type Random, Violation } from "@sherd/sim/world";
import { ProcessCluster, SherdProcess } from "@sherd/testkit";
import { type Caller, ClusterCaller, ForwardedCaller, ioredis, routed } from "./clients/index.ts";
import { Environment } from "./environment/index.ts";
import { ClusterWatch, describeStalls, Referee, unexplainedOutage } from "./evidence/index.ts";
import { FaultInjector, type FaultKind, type InjectedFault, NodeSupervisor, schedule } from "./faults/index.ts";
import { CLIENTS_STOP_MS_MAX, FINAL_READS_MS_MAX, RECOVERY_MS_MAX, VERIFY_MS_MAX } from "./limits.ts";
import type { ChaosOptions } from "./options.ts";
import {
  type BrokenHistory,
  type Gap,
  Gaps,
  KeyPool,
  Probes,
  Recorder,
  readKeys,
  shardSlots,
  TransactionWorkers,
  Worker,
  type Workload,
} from "./workload/index.ts";

export interface TestHooks {
  /** Wraps a client, so that a test can make it report false results. */
  readonly wrapCaller?: (caller: Caller, at: number) => Caller;
  /** Keeps the clients running after the faults until this promise resolves. */
  readonly until?: Promise<void>;
  /** The executable of the nodes, such as a `FaultyBuild`. */
  readonly cli?: string;
}

/** Client kinds, assigned round-robin: following redirections, relying on forwarding, and third-party (ioredis). */
const CLIENT_KINDS = ["routed", "forwarded", "routed", "forwarded", "ioredis"] as const;
/** Some clients time out early, and others wait long enough for any reply that the node may still send. */
const REPLY_TIMEOUTS_MS = [3_000, 15_000] as const;
/**
 * Think time. It gives a few hundred operations per second in total: enough that every fault hits some operations, and
 * few enough for the checkers.
 */
const THINK_MS = [1, 25] as const;
/** An error without a cause tends to befall every client. */
const UNEXPLAINED_ERRORS_MAX = 10;

/** The cluster, clients and faults of one run. Each phase of the run, including cleanup, is a method. */
export class ChaosRun {
  readonly recorder: Recorder;
  readonly referee: Referee;
  readonly #record: FaultRecord = new FaultRecord();
  readonly #names: readonly string[];
  readonly #unexplainedErrors: Violation[] = [];
  readonly #options: ChaosOptions;
  readonly #hooks: TestHooks & { readonly print: (line: string) => void };
  readonly #random: Random;
  readonly #fail: (error: Error) => void;
  readonly #failed: AbortSignal;
  readonly #skipped: string[] = [];
  #preparing: Promise<Environment> | undefined;
  #environment: Environment | undefined;
  #cluster: ProcessCluster | undefined;
  #nodes: NodeSupervisor | undefined;
  #faults: FaultInjector | undefined;
  #watch: ClusterWatch | undefined;
  #gaps: Gaps | undefined;
  #probes: Probes | undefined;
  #workers: Worker[] = [];
  #transactions: TransactionWorkers | undefined;
  #loops: Promise<void>[] = [];

  /** `fail` aborts the run with an error, and `failed` signals that this has happened. */
  constructor(
    options: ChaosOptions,
    hooks: TestHooks & { readonly print: (line: string) => void },
    random: Random,
    fail: (error: Error) => void,
    failed: AbortSignal,
  ) {
    this.#options = options;
    this.#hooks = hooks;
    this.#random = random;
    this.#fail = fail;
    this.#failed = failed;
    this.#names = Array.from({ length: options.nodes }, (_, at) => `node-${at + 1}`);
    this.referee = new Referee(this.#record, this.#names, (violation) => {
      if (this.#unexplainedErrors.length < UNEXPLAINED_ERRORS_MAX) this.#unexplainedErrors.push(violation);
    });
    this.recorder = new Recorder(this.referee);
  }

  get skipped(): readonly string[] {
    return this.#skipped;
  }

  get injected(): readonly InjectedFault[] {
    return this.#faults?.injected ?? [];
  }

  get longestGaps(): readonly Gap[] {
    return this.#gaps?.longest ?? [];
  }

  get stalls(): string {
    return describeStalls(this.#record);
  }

  /** Sets up the environment, and starts the nodes and the clients. */
  async setUp(): Promise<void> {
    const { nodes: count, shards, replicas, faults } = this.#options;
    const names = this.#names;
    this.#preparing = Environment.prepare({
      prefix: `shc${process.pid.toString(36)}`,
      names,
      disk: faults.includes("disk"),
      partition: faults.includes("partition"),
    });
    const environment = await this.#preparing;
    this.#environment = environment;
    this.#skipped.push(...environment.skipped);
    const hosts = names.map((name) => environment.host(name, 0));
    const preset = this.#options.preset === "redis" ? "redis" : undefined;
    const file = await ProcessCluster.plan({ nodes: count, preset, shards, replicas, hosts });
    // There is no await from here until the nodes are spawned, so `clean` sees either all of them or none.
    this.#failed.throwIfAborted();
    const cluster = new ProcessCluster(file, {
      data: (name) =>
        environment.disk !== undefined && name === environment.diskNode
          ? environment.disk.path
          : join(cluster.directory, "data"),
      runner: (name) => environment.runner(name),
      cli: () => this.#hooks.cli,
    });
    this.#cluster = cluster;
    const nodes = new NodeSupervisor(
      cluster,
      (name, addressVersion) => environment.host(name, addressVersion),
      this.#fail,
    );
    this.#nodes = nodes;
    await nodes.startAll();
    this.#failed.throwIfAborted();
    this.#watch = new ClusterWatch(cluster, this.#record, () => this.recorder.nowMs);
    await this.#watch.start(() => this.referee.settle(this.recorder.nowMs), this.#fail);
    this.#print(
      `${count} nodes, ${shards} shards of ${replicas} replicas, preset ${this.#options.preset}, seed ${this.#options.seed}`,
    );
    for (const what of this.#skipped) this.#print(`SKIPPED ${what}`);
    await this.#startClients(nodes);
  }

  /** Injects the scheduled faults for the configured minutes or rounds. Resolves when the last fault is healed. */
  async injectFaults(): Promise<void> {
    const { minutes, rounds: roundsMax } = this.#options;
    const nodes = must(this.#nodes);
    const environment = must(this.#environment);
    const faults = new FaultInjector(
      nodes,
      environment,
      this.#record,
      () => this.recorder.nowMs,
      (line) => this.#print(line),
    );
    this.#faults = faults;
    const kinds = this.#options.faults.filter((kind) => isPossible(kind, environment));
    if (kinds.length === 0) throw new Error("none of the faults can be injected here");
    const over = new AbortController();
    const timer = setTimeout(() => over.abort(), Math.ceil(minutes * 60_000));
    const stop = AbortSignal.any([over.signal, this.#failed]);
    const rounds = schedule(this.#random.stream("faults"), {
      nodes: nodes.names,
      kinds,
      // A shard with one or two replicas tolerates no failure, but one node is failed anyway.
      faultyMax: Math.max(1, Math.floor((this.#options.replicas - 1) / 2)),
      diskNode: environment.diskNode,
      slow: environment.network !== undefined && environment.network.slowReason === undefined,
    });
    try {
      for (let done = 0; done < roundsMax && !stop.aborted; done += 1) await faults.run(rounds.next().value, stop);
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Waits until every shard accepts writes again, and then stops the clients. Returns the recovery time in
   * milliseconds.
   */
  async awaitRecovery(): Promise<number> {
    const gaps = must(this.#gaps);
    const healedMs = this.recorder.nowMs;
    this.#print("no more faults");
    const shards = Array.from({ length: this.#options.shards }, (_, shard) => shard);
    const silent = new Set(shards);
    const all = shards.map((shard) => gaps.writeSince(shard, healedMs).then(() => silent.delete(shard)));
    await this.#within(Promise.all(all), RECOVERY_MS_MAX, () => {
      const which = [...silent].map((shard) => shard + 1).join(", ");
      return new Violation(
        "the cluster recovers",
        `shard ${which}: no write within ${RECOVERY_MS_MAX} ms after the faults`,
      );
    });
    const recoveryMs = this.recorder.nowMs - healedMs;
    await this.#hooks.until;
    gaps.end(this.recorder.nowMs);
    for (const worker of this.#workers) worker.stop();
    this.#transactions?.stop();
    this.#probes?.stop();
    await this.#within(Promise.all(this.#loops), CLIENTS_STOP_MS_MAX, () => {
      const open = this.recorder.open.map((operation) => `\n  ${describe(operation)} of ${operation.key}`);
      const what = `${open.length} requests have no reply ${CLIENTS_STOP_MS_MAX} ms after the last was sent:${open.join("")}`;
      return new Violation("every request gets a reply", what);
    });
    return recoveryMs;
  }

  /** Reads every key with new clients, and adds the reads to the histories. */
  async readAll(): Promise<void> {
    const nodes = must(this.#nodes);
    const callers = [
      new ClusterCaller(routed, () => nodes.specs, REPLY_TIMEOUTS_MS[1]),
      new ForwardedCaller(() => nodes.specs, this.#random.stream("final"), REPLY_TIMEOUTS_MS[1]),
    ];
    const over = new AbortController();
    try {
      const reading = Promise.all([readKeys(this.recorder, callers, over.signal), this.#transactions?.verify()]);
      await this.#within(reading, FINAL_READS_MS_MAX, () => {
        return new Violation("the cluster recovers", `not every key was read in ${FINAL_READS_MS_MAX} ms`);
      });
    } finally {
      over.abort();
      for (const caller of callers) caller.close();
    }
  }

  /** Returns the outages and errors that no fault explains. Call it when the clients have stopped. */
  async findUnexplained(): Promise<Violation[]> {
    await must(this.#watch).stop();
    this.referee.settle();
    const outages = must(this.#gaps).overlong.flatMap(
      ({ shard, fromMs, ms }) => unexplainedOutage(this.#record, shard + 1, { fromMs, untilMs: fromMs + ms }) ?? [],
    );
    return [...outages, ...this.#unexplainedErrors];
  }

  /** Throws a `Violation` unless `sherd cluster verify` succeeds. */
  async compareReplicas(): Promise<void> {
    const { host, httpPort } = must(must(this.#nodes).specs[0]);
    const verify = new SherdProcess(["cluster", "verify", "--host", host, "--http-port", `${httpPort}`]);
    const violation = (): Violation => new Violation("all replicas are equal", verify.output);
    try {
      await this.#within(verify.exited, VERIFY_MS_MAX, violation);
    } finally {
      if (verify.running) await verify.signal("SIGKILL");
    }
    if ((await verify.exited).code !== 0) throw violation();
  }

  /** Throws a `Violation` unless the history of the requests over several shards is strictly serializable. */
  checkTransactions(): void {
    this.#transactions?.check();
  }

  async stopNodes(): Promise<void> {
    await must(this.#nodes).stopAll();
  }

  /**
   * Removes all processes and system resources. Also removes the directory, unless `keep` is set; then returns its
   * path.
   */
  async clean(keep: boolean, broken: readonly BrokenHistory[]): Promise<string | undefined> {
    for (const worker of this.#workers) worker.close();
    this.#transactions?.close();
    this.#probes?.close();
    await this.#nodes?.close();
    await this.#watch?.stop();
    const environment = await this.#preparing;
    const cluster = this.#cluster;
    try {
      if (keep && cluster !== undefined) this.#writeFindings(cluster, broken);
    } finally {
      await environment?.dispose();
    }
    if (keep) return cluster?.directory;
    await cluster?.dispose();
    return undefined;
  }

  #writeFindings(cluster: ProcessCluster, broken: readonly BrokenHistory[]): void {
    const faults = this.injected.map((one) => JSON.stringify(one)).join("\n");
    writeFileSync(join(cluster.directory, "faults.jsonl"), `${faults}\n`);
    const causes = this.#record.seenDuring({ fromMs: 0, untilMs: Number.POSITIVE_INFINITY }).map(describeCause);
    writeFileSync(join(cluster.directory, "evidence.txt"), `${causes.join("\n")}\n`);
    for (const { key, lines } of broken) {
      writeFileSync(join(cluster.directory, `history-${key.replace(":", "-")}.txt`), `${lines.join("\n")}\n`);
    }
    const disk = this.#environment?.disk;
    for (const name of cluster.names) {
      writeFileSync(join(cluster.directory, `${name}.output`), cluster.output(name));
      const logs = join(cluster.dataOf(name), "logs");
      // Copy the logs, because the small disk is about to be unmounted.
      if (disk !== undefined && logs.startsWith(disk.path) && existsSync(logs)) {
        cpSync(logs, join(cluster.directory, `${name}-logs`), { recursive: true });
      }
    }
  }

  async #startClients(nodes: NodeSupervisor): Promise<void> {
    const shards = await shardSlots(nodes.specs, this.#options.shards);
    this.#failed.throwIfAborted();
    const gaps = new Gaps(shards.length, this.recorder.nowMs);
    this.#gaps = gaps;
    const keys = new KeyPool(shards);
    const workload: Workload = { recorder: this.recorder, keys, gaps, thinkMs: THINK_MS, nodes };
    for (let at = 0; at < this.#options.clients; at += 1) {
      const random = this.#random.stream(`client ${at}`);
      const caller = this.#caller(at, nodes, random);
      const worker = new Worker(
        `${caller.kind}-${at + 1}`,
        this.#hooks.wrapCaller?.(caller, at) ?? caller,
        random,
        workload,
      );
      this.#workers.push(worker);
      this.#loops.push(worker.run());
    }
    this.#transactions = new TransactionWorkers(workload, this.#random.stream("transactions"));
    this.#probes = new Probes(workload, this.#random.stream("probes"));
    this.#loops.push(this.#transactions.run(), this.#probes.run());
    for (const loop of this.#loops) loop.catch((error: unknown) => this.#fail(error as Error));
  }

  #caller(at: number, nodes: NodeSupervisor, random: Random): Caller {
    const timeoutMs = REPLY_TIMEOUTS_MS[Math.floor(at / CLIENT_KINDS.length) % 2] as number;
    switch (CLIENT_KINDS[at % CLIENT_KINDS.length]) {
      case "ioredis":
        return new ClusterCaller(ioredis, () => nodes.specs, timeoutMs);
      case "forwarded":
        return new ForwardedCaller(() => nodes.specs, random, timeoutMs);
      default:
        return new ClusterCaller(routed, () => nodes.specs, timeoutMs);
    }
  }

  /** Awaits `work`. Rejects with `timeoutError()` after `ms`, or with the run's error if the run fails first. */
  async #within(work: Promise<unknown>, ms: number, timeoutError: () => Error): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const over = new AbortController();
    const otherwise = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(timeoutError()), ms);
      const failed = (): void => reject(this.#failed.reason as Error);
      this.#failed.addEventListener("abort", failed, { signal: over.signal });
    });
    await Promise.race([work, otherwise]).finally(() => {
      clearTimeout(timer);
      over.abort();
    });
  }

  #print(line: string): void {
    this.#hooks.print(`${(this.recorder.nowMs / 1000).toFixed(1).padStart(7)} s  ${line}`);
  }
}

function isPossible(kind: FaultKind, environment: Environment): boolean {
  if (kind === "disk") return environment.disk !== undefined;
  if (kind === "partition") return environment.network !== undefined;
  return true;
}

function must<T>(value: T | undefined): T {
  if (value === undefined) throw new Error("the run has not been set up");
  return value;
}
