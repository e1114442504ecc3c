import { COMPARISON_LIMITS } from "sherd/core/replication/comparison";
import { Cluster } from "../cluster.ts";
import type { EngineKind } from "../engine/index.ts";
import { type FaultStep, Faults } from "../faults/index.ts";
import type { Sabotage } from "../node/index.ts";
import { drawProfile, type Profile } from "../profile.ts";
import { Resharding } from "../resharding.ts";
import type { Program } from "../transactions/index.ts";
import { RollingUpgrade } from "../upgrade.ts";
import { slotOf } from "../workload/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { Archiver, type Timeline } from "./archiver.ts";
import { Audit } from "./audit.ts";
import { ClockReadings } from "./clock-readings.ts";
import { ACCOUNTS, Ledger } from "./ledger.ts";
import { ArchivedNodes } from "./nodes.ts";
import { Restore } from "./restore.ts";
import { type Drain, Standby } from "./standby.ts";
import { changeHashes, changeOneShard } from "./standby-load.ts";

export const ARCHIVE = "archive";
export const ARCHIVE_UPGRADE = "archive-upgrade";
export const STANDBY = "standby";

/** Faults are injected for this long per step, up to the maximum. */
const MS_PER_STEP = 10;
const FAULTS_MS_MAX = 20_000;
/** Handovers take much CPU time, and each restore repeats them. */
const MOVE_EVERY_MS = [300, 2_000] as const;
const FINISH_EVERY_MS = 500;
/** A standby also needs the `finish` of a handover that was committed just before the time of a drain. */
const DRAIN_MS = 500;
const LIVENESS_MS = 60_000;
/** How far the clocks are apart before any fault. */
const SKEWS_MS = [0, 30, 300, 900] as const;

interface Options {
  readonly profile?: string | undefined;
  readonly steps: number;
  readonly nodes: number;
  readonly shards: number;
  readonly engine?: EngineKind | undefined;
  readonly sabotage?: Sabotage;
  readonly onlyFaults?: ReadonlySet<number> | undefined;
}

/** Returns the number of writes, and adds the faults to `injected`. Throws a `Violation` if an invariant is broken. */
export function playArchive(world: World, options: Options, injected: FaultStep[]): number {
  const run = new Run(world, options);
  try {
    return run.play();
  } finally {
    injected.push(...run.faults.injected);
  }
}

/**
 * A short run needs many batches, so disks and links are fast except during their faults, and nodes return soon. The state
 * machines keep the production limits, which a replay assumes.
 */
export function drawFastProfile(random: Random, name: string = ARCHIVE): Profile {
  const profile = drawProfile(random, name);
  const {
    sessions: _sessions,
    escalatedPipelinesMax: _pipelines,
    command: _command,
    paging: _paging,
    replies: _replies,
    ...sizes
  } = profile.sizes;
  return {
    ...profile,
    sizes,
    network: { ...profile.network, latencyMs: [0.05, 4], lossProbability: 0 },
    faults: { ...profile.faults, longAwayProbability: 0.05 },
    diskWriteMs: [0.1, 2],
    engineMs: [0.02, 1.5],
  };
}

class Run {
  readonly faults: Faults;
  readonly #world: World;
  readonly #random: Random;
  readonly #profile: Profile;
  readonly #cluster: Cluster;
  readonly #clocks: ClockReadings;
  readonly #ledger: Ledger;
  readonly #archiver: Archiver;
  readonly #upgrade: RollingUpgrade | undefined;
  readonly #faultsMs: number;
  readonly #skewMs: number;
  readonly #hasStandby: boolean;
  readonly #drains: Drain[] = [];

  constructor(world: World, { profile: name, steps, nodes, shards, engine, sabotage, onlyFaults }: Options) {
    const profile = drawFastProfile(world.random.stream("profile"), name);
    const { upgradesFrom } = profile;
    this.#world = world;
    this.#random = world.random.stream(ARCHIVE);
    this.#profile = profile;
    this.#hasStandby = name === STANDBY;
    this.#clocks = new ClockReadings(world);
    this.#ledger = new Ledger(world);
    this.#faultsMs = Math.min(steps * MS_PER_STEP, FAULTS_MS_MAX);
    this.#skewMs = this.#random.pick(SKEWS_MS);
    const watched: Sabotage = {
      ...sabotage,
      node: (node, at) => {
        this.#clocks.watch(node);
        return sabotage?.node?.(node, at) ?? node;
      },
    };
    this.#cluster = new Cluster(world, {
      ...profile,
      nodes,
      shards,
      comparison: COMPARISON_LIMITS,
      engine: engine ?? profile.engine,
      sabotage: watched,
      ...(upgradesFrom !== undefined && { newDirectoryLevels: RollingUpgrade.createdAt(upgradesFrom) }),
    });
    const { hosts, network, plan: map } = this.#cluster;
    this.#upgrade = upgradesFrom === undefined ? undefined : new RollingUpgrade(world, hosts, true, upgradesFrom);
    this.#archiver = new Archiver(world, new ArchivedNodes(world, hosts));
    this.faults = new Faults({
      world,
      hosts,
      network,
      map,
      plan: profile.faults,
      untilMs: this.#faultsMs,
      only: onlyFaults,
    });
  }

  play(): number {
    const [world, ledger] = [this.#world, this.#ledger];
    this.#runFaults();
    if (this.#upgrade !== undefined) this.#awaitUpgrade(this.#upgrade);
    this.#awaitArchived();
    if (this.#hasStandby) this.#awaitDrain();
    const flusher = this.#runnerOf("last flush", () => ledger.flushAll());
    flusher.run(() => flusher.disconnect());
    awaitRunners(world, [flusher]);
    this.#awaitArchived();
    if (this.#hasStandby) this.#awaitDrain();
    const restore = (name: string): Restore => new Restore(this.#cluster.scripts, this.#profile.sizes, name);
    const deps = { world, ledger, clocks: this.#clocks, restore };
    for (const timeline of this.#archiver.timelines) {
      if (!this.#hasStandby) new Audit(deps, timeline, this.#random).run();
      else if (timeline.bases.length > 0) new Standby(deps, timeline, this.#random).run(this.#drains);
    }
    return ledger.transfers.length + ledger.flushes.length;
  }

  #runFaults(): void {
    const [world, ledger, { hosts, handovers }] = [this.#world, this.#ledger, this.#cluster];
    for (const host of hosts) {
      host.setClockRate(1);
      host.clocks.wallOffsetMs = this.#random.between(0, this.#skewMs);
    }
    this.#cluster.start();
    this.#archiver.start();
    this.faults.start();
    this.#upgrade?.start();
    const favourite = slotOf(this.#random.pick(ACCOUNTS));
    const moves = this.#profile.moves ? new Resharding(world, handovers, () => hosts, favourite) : undefined;
    moves?.start(MOVE_EVERY_MS);
    world.after(this.#random.between(0, this.#faultsMs), () => moves?.addShard());
    const clients = [
      ...[1, 2, 3].map((accounts) => this.#startClient(`transfers ${accounts}`, 200, () => ledger.transfer(accounts))),
      this.#startClient("flushes", 3_000, () => ledger.flush()),
    ];
    if (this.#hasStandby) clients.push(this.#startClient("hashes", 200, () => this.#changeHashes()));
    world.run(this.#faultsMs);
    this.faults.stop();
    this.#archiver.mayCrash = false;
    moves?.end();
    awaitRunners(world, clients);
  }

  #changeHashes(): Program {
    const [random, { hosts, plan }] = [this.#random, this.#cluster];
    if (random.chance(0.4)) changeOneShard(random.pick(hosts), plan.shards.length, random);
    return changeHashes(this.#world, random);
  }

  /** Waits for a base that is copied from now on, and that thus has the source's final rows. */
  #awaitDrain(): void {
    const [world, { timelines }] = [this.#world, this.#archiver];
    const sinceMs = world.nowMs;
    const find = (): Drain | undefined => {
      const { bases, segments } = timelines.at(-1) as Timeline;
      const base = bases.find(({ firstSegment }) => (segments[firstSegment - 1]?.storedMs ?? 0) > sinceMs);
      const segment = segments.at(-1);
      return base && segment && segment.state.restorableToMs >= base.fromMs + DRAIN_MS ? { base, segment } : undefined;
    };
    world.run(sinceMs + LIVENESS_MS, () => find() !== undefined);
    const drain = find();
    if (drain === undefined) throw new Violation("the archive catches up after the faults", "it gets no new base");
    this.#drains.push(drain);
  }

  #awaitUpgrade(upgrade: RollingUpgrade): void {
    const world = this.#world;
    world.coverage.count(`archive: upgraded ${upgrade.hasTakenEffect ? "during" : "after"} the faults`);
    upgrade.end();
    const untilMs = world.nowMs + LIVENESS_MS;
    while (!upgrade.hasTakenEffect) {
      if (world.nowMs > untilMs)
        throw new Violation("the newest format level becomes active everywhere", "no node has it in all its replicas");
      upgrade.ask(this.#random.pick(this.#cluster.hosts), []);
      world.run(world.nowMs + FINISH_EVERY_MS);
    }
  }

  #runnerOf(name: string, next: () => Program): ProgramRunner {
    const setup = [["sherd.option", "atomic-multi-key-commands", "yes"]];
    return new ProgramRunner(this.#world, { name, setup, next }, () => this.#cluster.hosts);
  }

  #startClient(name: string, thinkMsMax: number, next: () => Program): ProgramRunner {
    const [world, runner] = [this.#world, this.#runnerOf(name, next)];
    const repeat = (): void =>
      world.after(runner.random.between(0, thinkMsMax), () => world.nowMs < this.#faultsMs && runner.run(repeat));
    repeat();
    return runner;
  }

  /** After the faults, the hosts' clocks are right. A later restorable time comes from a clock that was wrong. */
  #awaitArchived(): void {
    const world = this.#world;
    const sinceMs = world.nowMs + this.#skewMs;
    const isArchived = (): boolean => {
      const toMs = (this.#archiver.restorableToMs ?? 0) - world.age.wallStartMs;
      return toMs > sinceMs && toMs <= world.nowMs;
    };
    world.run(sinceMs + LIVENESS_MS, isArchived);
    if (isArchived()) return;
    const detail = `at ${world.nowMs}, the newest restorable time is ${this.#archiver.restorableToMs}`;
    throw new Violation("the archive catches up after the faults", detail);
  }
}
