import type { SimHost, Sizes } from "../node/index.ts";
import type { Random, World } from "../world/index.ts";
import { AtomicReadClient } from "./atomic-read-client.ts";
import { type CounterClient, counterClients } from "./caching/index.ts";
import { Client } from "./client.ts";
import { drawCommandNames, vocabularyOf } from "./command-generator.ts";
import { Fuzzer } from "./fuzzer.ts";
import { SessionIntruder, SilentChangeWatcher } from "./guarantee-clients.ts";
import { HashOrderClient } from "./hash-order-client.ts";
import { KeyspaceScanner } from "./keyspace-scanner.ts";
import { MasterScanner } from "./master-scanner.ts";
import type { WorkloadName, WorkloadNames } from "./names.ts";
import { type Mixture, WORKLOADS, type Workload } from "./planned-operation.ts";
import type { Recorder } from "./recorder.ts";
import { RetryingClient } from "./retrying-client.ts";
import { ScriptTimeClient } from "./script-time-client.ts";
import { StaleReader } from "./stale-reader.ts";
import { StreamClient } from "./stream-client.ts";

/** The number of clients and the size of their data. */
export interface Load {
  readonly clients: number;
  readonly retryingClients: number;
  readonly sizes?: Pick<Sizes, "replyRoom">;
  readonly isFaultFree: boolean;
  /** Whether a client may send FLUSHALL, which the workloads over several shards and on moving keys do not expect. */
  readonly mayFlush: boolean;
  readonly hotKeys: number;
  readonly wideKeys: number;
  readonly longValueBytes: number;
  readonly longValueProbability: number;
  /** The optional workloads, and the commands of the fuzzing clients. Both are drawn from the seed by default. */
  readonly workloads?: WorkloadNames | undefined;
  readonly commandNames?: readonly string[] | undefined;
}

type SimClient =
  | SessionIntruder
  | SilentChangeWatcher
  | Client
  | CounterClient
  | Fuzzer
  | HashOrderClient
  | ScriptTimeClient
  | RetryingClient
  | StaleReader
  | StreamClient
  | KeyspaceScanner
  | MasterScanner
  | AtomicReadClient;

/** Each workload's weight comes from its own random stream, so adding a workload does not affect the others. */
const drawWeight = (random: Random): number => (random.chance(0.6) ? random.fraction() : 0);

/** Creates the clients of one run, with behaviour that is drawn from the seed. */
export function makeClients(world: World, hosts: readonly SimHost[], recorder: Recorder, load: Load): SimClient[] {
  const random = world.random.stream("clients");
  const has = (name: WorkloadName, stream: string, probability: number): boolean =>
    load.workloads?.includes(name) ?? random.stream(stream).chance(probability);
  const weights = Object.fromEntries(
    WORKLOADS.map((workload) => [workload, drawWeight(random.stream(workload))]),
  ) as Record<Workload, number>;
  weights.registers = Math.max(weights.registers, 0.3);
  const surveys = random.chance(0.6);
  const hasCaches = has("caches", "caches", 0.3);
  const flushes = surveys && random.chance(0.4) && load.mayFlush && !hasCaches;
  // The checker of counters and appends assumes that their values are never reset.
  if (flushes) weights.counters = weights.lists = 0;
  const crowded = random.chance(0.3);
  const { hotKeys, wideKeys, longValueBytes, longValueProbability } = load;
  const drawMixture = (): Mixture => ({
    weights,
    hotProbability: random.chance(0.5) ? 0.8 : 0.2,
    hotKeys,
    wideKeys,
    crowded,
    longValueBytes,
    longValueProbability,
  });
  const clients: SimClient[] = Array.from({ length: load.clients }, (_, at) => {
    const mixture = drawMixture();
    const habits = {
      redirect: random.chance(0.4),
      pipelineMax: random.chance(0.5) ? 1 : 4,
      thinkMs: [1, random.chance(0.5) ? 40 : 150] as const,
      mixture,
    };
    return new Client(`c${at + 1}`, world, hosts, recorder, habits);
  });
  const readers = random.chance(0.5) ? 1 + random.below(2) : 0;
  for (let at = 1; at <= readers; at += 1) {
    clients.push(new StaleReader(`s${at}`, world, hosts, recorder, hotKeys));
  }
  if (surveys) clients.push(new KeyspaceScanner("k1", world, hosts, recorder, flushes));
  if (surveys) clients.push(new MasterScanner("k2", world, hosts, recorder));
  const hasFuzzers = random.chance(0.6) || load.commandNames !== undefined;
  const vocabulary = vocabularyOf(load.commandNames ?? drawCommandNames(random.stream("words")));
  const fuzzers = hasFuzzers && vocabulary.commands.length > 0 ? 1 + random.below(2) : 0;
  for (let at = 1; at <= fuzzers; at += 1) {
    // SWAPDB and FLUSHDB invalidate all client-side caches, which would hide a stale value.
    clients.push(
      Object.assign(new Fuzzer(`i${at}`, world, hosts, recorder, vocabulary), { replacesDatabases: !hasCaches }),
    );
  }
  if (!flushes && has("streams", "stream", 0.5)) {
    const habits = ["adds", "adds", "reads", "reads", "consumes", "consumes", "consumes"] as const;
    for (const [at, role] of habits.entries())
      clients.push(new StreamClient(`x${at + 1}`, role, world, hosts, recorder));
  }
  if (has("atomic-reads", "whole", 0.3)) {
    for (const [at, role] of (["writes", "writes", "reads", "reads"] as const).entries())
      clients.push(new AtomicReadClient(`w${at + 1}`, role, world, hosts, recorder));
  }
  if (has("session-intruder", "intruder", 0.3)) {
    clients.push(new SessionIntruder("n1", world, hosts, recorder));
  }
  if (has("silent-changes", "silent changes", 0.3)) {
    clients.push(new SilentChangeWatcher("v1", world, hosts, recorder));
  }
  if (load.workloads?.includes("hash-order") === true) clients.push(new HashOrderClient("o1", world, hosts, recorder));
  if (load.workloads?.includes("script-times") === true)
    for (const name of ["u1", "u2", "u3"]) clients.push(new ScriptTimeClient(name, world, hosts, recorder));
  const fillsRoom = load.sizes?.replyRoom !== undefined;
  for (let at = 1; at <= load.retryingClients; at += 1)
    clients.push(new RetryingClient(`r${at}`, world, hosts, recorder, drawMixture(), at === 1, fillsRoom));
  return hasCaches ? [...clients, ...counterClients(world, hosts, recorder, load.isFaultFree)] : clients;
}
