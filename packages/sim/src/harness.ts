import type { GroupId } from "sherd/core/base";
import { COMPARISON_LIMITS, type ComparisonLimits } from "sherd/core/replication/comparison";
import type { LogOptions } from "sherd/core/storage/wal";
import { type Argv, Failure, type Seen, showReply } from "./checkers/model/index.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import type { EngineKind } from "./engine/index.ts";
import { reliableNetwork } from "./network/index.ts";
import type { SimHost, Sizes } from "./node/index.ts";
import { Recovery } from "./recovery.ts";
import type { RunOptions } from "./run-options.ts";
import type { Program } from "./transactions/index.ts";
import { ProgramRunner } from "./workload/program-runner.ts";
import { Violation, type World } from "./world/index.ts";

export const KIB = 1024;
const RETRY_MS = 100;

/** With these limits, no comparison of replicas begins by itself. */
export const NO_COMPARISON: ComparisonLimits = { ...COMPARISON_LIMITS, intervalMs: 0 };

/** How a cluster differs from the usual one, which has three nodes, one shard, a reliable network and fast disks. */
export interface Setup extends Partial<Omit<ClusterOptions, "sizes">> {
  /** Overrides single limits of the usual WAL, whereas `sizes.log` replaces them all. */
  readonly log?: LogOptions | undefined;
  readonly sizes?: Partial<Sizes> | undefined;
}

/** How `waitUntil` waits. */
export interface Patience {
  readonly msMax: number;
  /** The invariant that a timeout violates. Without it, the name of the condition is the invariant. */
  readonly invariant?: string;
  /** If set, the condition is checked at this interval instead of after each event, and may itself run the cluster. */
  readonly pollMs?: number;
  /** Adds to the report of a timeout. */
  readonly describe?: () => string | undefined;
}

export const RECOVERS = "the cluster recovers after the faults";

/** Consecutive seeds, from 1 on, get the situations in turn. */
export const situationOf = <Situation>({ seed }: World, situations: readonly Situation[]): Situation =>
  situations.at(Number(seed % BigInt(situations.length)) - 1) as Situation;

/** Returns the situation that the options name, if they name one. */
export function namedSituation<Situation>(
  { situation, profile }: RunOptions,
  situations: readonly Situation[],
  nameOf: (situation: Situation) => string,
): Situation | undefined {
  const found = situations.find((one) => nameOf(one) === situation);
  if (found !== undefined || situation === undefined) return found;
  throw new RangeError(`The profile "${profile}" has no situation "${situation}".`);
}

export const drawEngine = ({ random }: World): EngineKind =>
  random.stream("engine").chance(0.3) ? "leveldb" : "memory";

/** A cluster and the steps that all drivers and scripted scenarios share. The hosts are off until `cluster.start`. */
export class Harness {
  readonly world: World;
  readonly cluster: Cluster;
  /** The members. A driver that adds or loses nodes updates this. */
  hosts: readonly SimHost[];
  readonly recovery: Recovery;
  readonly #patience: Patience;

  constructor(world: World, { log, sizes, ...options }: Setup, patience: Patience = { msMax: 10_000 }) {
    this.world = world;
    this.cluster = new Cluster(world, {
      nodes: 3,
      shards: 1,
      network: reliableNetwork(0.1, 2),
      diskWriteMs: [0.1, 2],
      engineMs: [0.02, 1],
      ...options,
      sizes: {
        log: { directory: "log", segmentBytes: 512 * KIB, frameBytesMax: 256 * KIB, ...log },
        store: { cacheBytesMax: 1024 * KIB },
        ...sizes,
      },
    });
    this.hosts = this.cluster.hosts;
    this.recovery = new Recovery(world, this.cluster, () => this.hosts);
    this.#patience = patience;
  }

  runFor(ms: number): void {
    this.world.runFor(ms);
  }

  /** Runs the cluster until the condition holds. A timeout throws a `Violation` that lists the nodes' problems. */
  waitUntil(what: string, isReached: () => boolean, patience?: Partial<Patience>): void {
    const { msMax, invariant, pollMs, describe } = { ...this.#patience, ...patience };
    const { world } = this;
    const untilMs = world.nowMs + msMax;
    if (pollMs === undefined) world.run(untilMs, isReached);
    while (!isReached()) {
      if (pollMs === undefined || world.nowMs >= untilMs) {
        const timeout = `${invariant === undefined ? "" : `${what}: `}not within ${msMax} ms`;
        throw new Violation(invariant ?? what, [timeout, describe?.() ?? [], this.#problems()].flat().join(" | "));
      }
      world.runFor(pollMs);
    }
  }

  #problems(): string[] {
    return this.hosts.flatMap(({ name, node }) => node?.status().problems.map(({ text }) => `${name}: ${text}`) ?? []);
  }

  /** Waits until the group has a leader. */
  leaderOf(group: GroupId, patience?: Partial<Patience>): SimHost {
    const find = (): SimHost | undefined => this.hosts.find(({ node }) => node?.replicaOf(group)?.leads);
    this.waitUntil("a quorum elects a leader", () => find() !== undefined, patience);
    return find() as SimHost;
  }

  others(...hosts: readonly SimHost[]): SimHost[] {
    return this.hosts.filter((host) => !hosts.includes(host));
  }

  /** Blocks both directions between these hosts and the other members. */
  isolate(...hosts: readonly SimHost[]): void {
    for (const { info } of hosts) {
      for (const other of this.others(...hosts)) {
        this.cluster.network.block(info.id, other.info.id);
        this.cluster.network.block(other.info.id, info.id);
      }
    }
  }

  /** A new client repeats idempotent commands on any node until all succeed. Returns the last reply. */
  repeatUntilDone(name: string, setup: readonly Argv[], commands: readonly Argv[]): Seen {
    let replies: readonly Seen[] = [];
    const isDone = (): boolean => replies.length === commands.length && !replies.some((one) => one instanceof Failure);
    function* next(): Program {
      replies = ((yield { commands }) ?? []).map(({ reply }) => reply);
    }
    const runner = new ProgramRunner(this.world, { name, setup, next }, () => this.hosts);
    const again = (): void => runner.run(() => void (isDone() || this.world.after(RETRY_MS, again)));
    again();
    this.waitUntil(commands.join("; "), isDone, { describe: () => `got ${showReply(replies)}` });
    runner.disconnect();
    return replies.at(-1) as Seen;
  }

  /** The last check of a run: no shard holds locks, and the replicas are equal. */
  checkReplicas(): void {
    this.recovery.awaitUnlocked();
    this.recovery.awaitEqualReplicas();
    this.recovery.compareReplicas();
  }
}
