/**
 * Runs in which a node is restored from a volume snapshot of its last run. That can split a group's history, so the usual
 * checkers do not apply. A run checks instead that the copy is refused if a leader knows better, and that a split is
 * reported by a replica which keeps the acknowledged writes.
 */

import { groupId } from "sherd/core/base";
import type { Replica } from "sherd/core/replication/replica";
import { Cluster } from "./cluster.ts";
import type { EngineKind } from "./engine/index.ts";
import { NO_CHECKS, type Sabotage, type SimHost } from "./node/index.ts";
import { call, interpretReply } from "./workload/index.ts";
import { type Random, Violation, type World } from "./world/index.ts";

export const OLD_COPY = "old-copy";

const KIB = 1024;
const SHARD = groupId(1);
const POLL_MS = 20;
const WAIT_MS = 20_000;
/** An idle group is quiescent after this time. */
const QUIESCENT_MS = 6_000;
const LOST_WRITES_MAX = 10;

interface Options {
  readonly seed: bigint;
  readonly engine?: EngineKind | undefined;
  readonly sabotage?: Sabotage;
}

/** A seed selects the situation whose position is its remainder. */
export const OLD_COPY_SITUATIONS: readonly { readonly what: string; readonly play: (run: OldCopyRun) => void }[] = [
  { what: "the leader is quiescent", play: (run) => run.restoreUnderLeader() },
  { what: "a later term has a shorter log", play: (run) => run.split("later", 0) },
  { what: "a later term has a longer log", play: (run) => run.split("later", 2 * LOST_WRITES_MAX) },
  { what: "the same term has a second leader with a shorter log", play: (run) => run.split("same", 0) },
  {
    what: "the same term has a second leader with a longer log",
    play: (run) => run.split("same", 2 * LOST_WRITES_MAX),
  },
];

/** Returns the number of operations. */
export function playOldCopy(world: World, options: Options): number {
  const run = new OldCopyRun(world, options);
  OLD_COPY_SITUATIONS[Number(options.seed % BigInt(OLD_COPY_SITUATIONS.length))]?.play(run);
  return run.cluster.recorder.operations;
}

const replicaOn = (host: SimHost): Replica | undefined => host.node?.replicaOf(SHARD);
const reportsSplit = ({ node }: SimHost): boolean =>
  node?.inspect().problems.some(({ kind, text }) => kind === "replica-diverged" && text.includes("shard 1")) === true;

class OldCopyRun {
  readonly cluster: Cluster;
  readonly #world: World;
  readonly #random: Random;

  constructor(world: World, { engine = "memory", sabotage }: Options) {
    this.#world = world;
    this.#random = world.random.stream(OLD_COPY);
    this.cluster = new Cluster(world, {
      nodes: 3,
      shards: 1,
      watch: () => NO_CHECKS,
      network: {
        latencyMs: [0.1, 1],
        lossProbability: 0,
        reorderProbability: 0,
        duplicateProbability: 0,
        lateProbability: 0,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 512 * KIB, frameBytesMax: 256 * KIB },
        store: { cacheBytesMax: 1024 * KIB },
      },
      diskWriteMs: [0.1, 1],
      engineMs: [0.02, 1],
      engine,
      sabotage,
    });
    this.cluster.start();
    this.#runFor(3_000);
  }

  restoreUnderLeader(): void {
    const restored = this.#random.pick(this.#followers());
    const restore = restored.copyDisk();
    this.#write(1 + this.#random.below(LOST_WRITES_MAX));
    this.#runFor(QUIESCENT_MS);
    restored.process?.crash("power");
    restore();
    const isRefused = (): boolean => restored.refusal?.code === "SHERD_DATA_OLDER_COPY";
    restored.start();
    this.#await("an old copy is refused", isRefused);
    this.#write(1);
    this.#crashAll();
    restored.start();
    this.#await("an old copy stays refused", isRefused);
  }

  /** The copy forms a quorum with a lagging node, while the only node with some acknowledged writes is down. */
  split(term: "same" | "later", laterWrites: number): void {
    const leader = this.#leader();
    const restored = this.#random.pick(this.#followers());
    const other = this.#followers().find((host) => host !== restored) as SimHost;
    // If the leader is the node that lags, the copy also forgets its part in the next election.
    const [lagging, intact] = term === "same" ? [leader, other] : [other, leader];
    const restore = restored.copyDisk();
    lagging.process?.crash("power");
    const acknowledged = 3 + this.#random.below(LOST_WRITES_MAX - 2);
    this.#write(acknowledged, 200);
    this.#crashAll();
    restore();
    restored.start();
    lagging.start();
    this.#leader();
    this.#write(laterWrites);
    this.#runFor(1_000);
    intact.start();
    // If the intact node has the highest term, it leads, and the other two stop.
    const { hosts } = this.cluster;
    this.#await("a split is reported", () => hosts.some(reportsSplit));
    const reporter = hosts.find(reportsSplit) as SimHost;
    if (reporter === intact) this.#write(1);
    this.#runFor(1_000);
    const keys = replicaOn(intact)?.keys ?? 0;
    if (keys > acknowledged)
      throw new Violation("two histories are not mixed", `${keys} keys instead of ${acknowledged}`);
    this.#crashAll();
    reporter.start();
    this.#await("a split is reported after a restart", () => reportsSplit(reporter));
  }

  #write(count: number, pauseMs = 0): void {
    const { recorder } = this.cluster;
    for (let written = 0; written < count; written += 1) {
      const [leader, key] = [this.#leader(), `key${recorder.operations}`];
      const operation = recorder.begin(OLD_COPY, key, { kind: "set", keys: [key], valueBytes: 0 });
      let outcome: string | undefined;
      leader.process?.run(() =>
        call(leader, operation, false, (reply) => {
          outcome = interpretReply(operation, reply);
        }),
      );
      this.#await("a quorum accepts writes", () => outcome === "done");
      this.#runFor(pauseMs);
    }
  }

  #leader(): SimHost {
    const find = (): SimHost | undefined => this.cluster.hosts.find((host) => replicaOn(host)?.leads);
    this.#await("a quorum elects a leader", () => find() !== undefined);
    return find() as SimHost;
  }

  #followers(): SimHost[] {
    const leader = this.#leader();
    return this.cluster.hosts.filter((host) => host !== leader);
  }

  #crashAll(): void {
    for (const host of this.cluster.hosts) host.process?.crash("power");
  }

  #runFor(ms: number): void {
    this.#world.run(this.#world.nowMs + ms);
  }

  #await(invariant: string, holds: () => boolean): void {
    for (let waitedMs = 0; !holds(); waitedMs += POLL_MS) {
      if (waitedMs >= WAIT_MS) throw new Violation(invariant, `not within ${WAIT_MS} ms`);
      this.#runFor(POLL_MS);
    }
  }
}
