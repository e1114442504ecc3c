import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import {
  afterSeconds,
  closedLoop,
  cpuSecondsOf,
  type LoadResult as LoopResult,
  type ProcessCluster,
} from "@sherd/testkit";
import { measure, operationsOn } from "../cross-shard/loads.ts";
import { LoadGenerator, type Measured, textOf, withLoad } from "../redis/load.ts";
import type { RedisServers } from "../redis/servers.ts";
import type { Test } from "../redis/tests.ts";
import { EtcdClient, type EtcdCluster } from "./etcd.ts";
import { untilIdle } from "./idle.ts";
import type { LoadResult, Round, Sample, Section, System } from "./results.ts";
import { configure, leadersOf } from "./sherd.ts";

export interface Plan {
  readonly seconds: number;
  readonly rounds: number;
  /** The number of keys with small values. The other key counts are fractions of it. */
  readonly keys: number;
}

export interface Systems {
  readonly sherd: ProcessCluster;
  readonly valkeyCluster: RedisServers;
  readonly valkeyPair: RedisServers;
  readonly etcd: EtcdCluster;
}

const CONNECTIONS = 64;
/** Leaders follow a steady load, or return after it, well within this time. */
const MOVING_MS_MAX = 60_000;
const POLL_SECONDS = 0.25;
/** Long enough for the coordinator to follow its requests. */
const ATTRACTING_SECONDS = 4;
/** The longest wait for background work to end, as a multiple of the length of a sample. */
const IDLE_WAIT_SAMPLES = 2;
/** Filling the systems with large values leaves more background work than a sample does. */
const FILL_WAIT_SAMPLES = 20;

/** Returns random text, which compresses little. */
const valueOf = (bytes: number): string => randomBytes(bytes).toString("base64").slice(0, bytes);
const VALUE = valueOf(80);

const testOf = (name: string, pipeline: number, ...command: readonly string[]): Test => ({
  name: pipeline === 1 ? name : `${name}, pipeline ${pipeline}`,
  commands: [command],
  pipeline,
});
const set = (pipeline: number): Test => testOf("SET", pipeline, "SET", "key:{<key>}", VALUE);
const get = (pipeline: number): Test => testOf("GET", pipeline, "GET", "key:{<key>}");

/** One system under one load. */
interface Runner {
  readonly processIds: readonly number[];
  /** Runs before each sample, and is not measured. */
  prepare?(): Promise<void>;
  run(seconds: number): Promise<Pick<Measured, "perSecond" | "p99Ms" | "operations">>;
}

interface Load {
  readonly name: string;
  readonly isHeadline: boolean;
  readonly runners: Readonly<Partial<Record<System, Runner>>>;
}

/** Measures the rates of the three systems. Only one of them is under load at a time. */
export class Comparison {
  readonly loads: LoadResult[] = [];
  gatheringSeconds = 0;
  readonly #systems: Systems;
  readonly #plan: Plan;

  constructor(systems: Systems, plan: Plan) {
    this.#systems = systems;
    this.#plan = plan;
  }

  /** Large values come last, because their compactions would go on during the other loads. */
  async run(): Promise<void> {
    const { sherd } = this.#systems;
    await this.#fill();
    const routed = [set(1), get(1), set(16), get(16)].map((test) => this.#routed(test, this.#plan.keys, true));
    // A new node compiles its code during its first seconds under load.
    for (const { runners } of routed) await runners.sherd?.run(2 * this.#plan.seconds);
    await this.#measure("cluster", routed);
    await this.#measureTransactions();
    const startedMs = performance.now();
    await this.#gatherLeaders();
    this.gatheringSeconds = rounded((performance.now() - startedMs) / 1_000);
    await this.#measure("plain", [
      ...[set(1), get(1)].map((test) => this.#withEtcd(this.#plain(test, CONNECTIONS, true), test, CONNECTIONS)),
      ...[set(16), get(16)].map((test) => this.#plain(test, CONNECTIONS, false)),
    ]);
    await this.#measure(
      "single",
      [set(1), get(1)].map((test) => this.#withEtcd(this.#plain(test, 1, true), test, 1)),
    );
    await configure(sherd, { "read-leases": "yes" });
    await this.#measure("single", [{ ...this.#plain(get(1), 1, true), name: "GET with read leases" }]);
    await configure(sherd, { "read-leases": "no", "leaders-follow-traffic": "no" });
    await this.#untilLeaders(sherd.names.length, () => delay(POLL_SECONDS * 1_000));
    await this.#measureLargeValues();
  }

  get #etcdKeys(): number {
    return Math.ceil(this.#plan.keys / 10);
  }

  async #fill(): Promise<void> {
    const { keys } = this.#plan;
    await this.#fillClusters(set(64), keys);
    await LoadGenerator.plain(this.#systems.valkeyPair.port, keys).fill([set(64)], 1);
    let written = 0;
    await this.#onEtcd((client) =>
      closedLoop(
        CONNECTIONS,
        () => written >= this.#etcdKeys,
        () => client.put(textOf(written++), VALUE),
      ),
    );
  }

  async #fillClusters(test: Test, keys: number): Promise<void> {
    const { sherd, valkeyCluster } = this.#systems;
    for (const port of [sherd.firstNode.clusterPort, valkeyCluster.port]) {
      await withLoad(port, keys, 1, (load) => load.fill([test], 1));
    }
  }

  async #measureTransactions(): Promise<void> {
    const { sherd, valkeyPair } = this.#systems;
    const { random } = await operationsOn(sherd.firstNode.respPort);
    const runnerOf = (port: number, processIds: readonly number[]): Runner => ({
      processIds,
      run: (seconds) => measure([port], random, CONNECTIONS, seconds).then(counted),
    });
    const runners = {
      sherd: runnerOf(sherd.firstNode.respPort, sherd.pids),
      valkey: runnerOf(valkeyPair.port, valkeyPair.processIds()),
    };
    await runners.sherd.run(ATTRACTING_SECONDS);
    await this.#measure("transactions", [{ name: "transaction on two keys", isHeadline: true, runners }]);
  }

  async #gatherLeaders(): Promise<void> {
    const { sherd } = this.#systems;
    const load = LoadGenerator.plain(sherd.firstNode.respPort, this.#plan.keys);
    await this.#untilLeaders(1, () => load.measure(get(1), CONNECTIONS, POLL_SECONDS));
  }

  /** Repeats `step` until this many nodes lead shards. */
  async #untilLeaders(nodes: number, step: () => Promise<unknown>): Promise<void> {
    const endMs = performance.now() + MOVING_MS_MAX;
    while ((await leadersOf(this.#systems.sherd)).size !== nodes) {
      if (performance.now() > endMs) throw new Error(`the leaders are not on ${nodes} nodes after ${MOVING_MS_MAX} ms`);
      await step();
    }
  }

  async #measureLargeValues(): Promise<void> {
    const [many, few] = [Math.ceil(this.#plan.keys / 2), Math.ceil(this.#plan.keys / 25)];
    const fields = Array.from({ length: 20 }, (_, at) => [`field:${at}`, valueOf(80)]).flat();
    const writes: [Test, number][] = [
      [testOf("SET of 2 KB", 16, "SET", "2k:{<key>}", valueOf(2_048)), many],
      [testOf("SET of 32 KB", 1, "SET", "32k:{<key>}", valueOf(32_768)), few],
      [testOf("HSET of 20 fields", 16, "HSET", "hash:{<key>}", ...fields), many],
    ];
    const reads: [Test, number][] = [
      [testOf("GET of 2 KB", 16, "GET", "2k:{<key>}"), many],
      [testOf("GET of 32 KB", 1, "GET", "32k:{<key>}"), few],
    ];
    for (const [test, keys] of writes) await this.#fillClusters(test, keys);
    await untilIdle(FILL_WAIT_SAMPLES * this.#plan.seconds);
    for (const tests of [reads, writes]) {
      await this.#measure(
        "large",
        tests.map(([test, keys]) => this.#routed(test, keys, false)),
      );
    }
  }

  #routed(test: Test, keys: number, isHeadline: boolean): Load {
    const { sherd, valkeyCluster } = this.#systems;
    const runnerOf = (port: number, processIds: readonly number[]): Runner => ({
      processIds,
      run: (seconds) => withLoad(port, keys, 1, (load) => load.measure(test, CONNECTIONS, seconds)),
    });
    const runners = {
      sherd: runnerOf(sherd.firstNode.clusterPort, sherd.pids),
      valkey: runnerOf(valkeyCluster.port, valkeyCluster.processIds()),
    };
    return { name: test.name, isHeadline, runners };
  }

  #plain(test: Test, connections: number, isHeadline: boolean): Load {
    const { sherd, valkeyPair } = this.#systems;
    const runnerOf = (port: number, processIds: readonly number[]): Runner => {
      const load = LoadGenerator.plain(port, this.#plan.keys);
      return { processIds, run: (seconds) => load.measure(test, connections, seconds) };
    };
    const runners = {
      // The leaders leave the client's node if the other systems' turns take long.
      sherd: { ...runnerOf(sherd.firstNode.respPort, sherd.pids), prepare: () => this.#gatherLeaders() },
      valkey: runnerOf(valkeyPair.port, valkeyPair.processIds()),
    };
    return { name: test.name, isHeadline, runners };
  }

  #withEtcd(load: Load, { name }: Test, callers: number): Load {
    const call = (client: EtcdClient): Promise<void> =>
      client[name === "SET" ? "put" : "get"](textOf(Math.floor(Math.random() * this.#etcdKeys)), VALUE);
    const etcd: Runner = {
      processIds: this.#systems.etcd.processIds(),
      run: (seconds) =>
        this.#onEtcd((client) => closedLoop(callers, afterSeconds(seconds), () => call(client))).then(counted),
    };
    return { ...load, runners: { ...load.runners, etcd } };
  }

  async #onEtcd<Result>(use: (client: EtcdClient) => Promise<Result>): Promise<Result> {
    const { etcd } = this.#systems;
    const client = new EtcdClient(etcd.ports[await etcd.leader()] as number);
    return use(client).finally(() => client.close());
  }

  /** The first round warms the systems up and is not kept. The order of the systems rotates between rounds. */
  async #measure(section: Section, loads: readonly Load[]): Promise<void> {
    for (const { name, isHeadline, runners } of loads) {
      process.stderr.write(`${section}: ${name}\n`);
      const entries = Object.entries(runners) as [System, Runner][];
      const rounds: Round[] = [];
      for (let round = 0; round <= this.#plan.rounds; round += 1) {
        const samples: Partial<Record<System, Sample>> = {};
        for (let turn = 0; turn < entries.length; turn += 1) {
          const [system, runner] = entries[(round + turn) % entries.length] as [System, Runner];
          samples[system] = await sample(runner, this.#plan.seconds);
        }
        if (round > 0) rounds.push(samples as Round);
      }
      this.loads.push({ section, name, isHeadline, rounds });
    }
  }
}

const counted = (result: LoopResult): LoopResult & { operations: number } => ({ ...result, operations: result.count });

export const rounded = (value: number): number => Number(value.toFixed(2));

async function sample(runner: Runner, seconds: number): Promise<Sample> {
  await untilIdle(IDLE_WAIT_SAMPLES * seconds);
  await runner.prepare?.();
  const cpuBefore = cpuSecondsOf(runner.processIds);
  const { perSecond, p99Ms, operations } = await runner.run(seconds);
  const cpuMicros = ((cpuSecondsOf(runner.processIds) - cpuBefore) * 1e6) / operations;
  return { perSecond: Math.round(perSecond), p99Ms: rounded(p99Ms), cpuMicros: rounded(cpuMicros) };
}
