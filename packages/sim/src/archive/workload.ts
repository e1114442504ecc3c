import type { Slot } from "sherd/core/base";
import type { Stage, Workload } from "../stage.ts";
import type { Program } from "../transactions/index.ts";
import { slotOf } from "../workload/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { Archiver, type Timeline } from "./archiver.ts";
import { Audit } from "./audit.ts";
import { ClockReadings } from "./clock-readings.ts";
import { ACCOUNTS, type Databases, Ledger } from "./ledger.ts";
import { ArchivedNodes } from "./nodes.ts";
import { Restore } from "./restore.ts";
import { type Drain, Standby } from "./standby.ts";
import { changeHashes, changeOneShard } from "./standby-load.ts";

/** Without other workloads, faults are injected for this long per step, up to the maximum. */
const MS_PER_STEP = 10;
const FAULTS_MS_MAX = 20_000;
/** Each round costs some restores, which replay the writes of all workloads. Beside others, rounds are this much rarer. */
const SHARED_SLOWDOWN = 3;
/** A standby also needs the `finish` of a handover that was committed just before the time of a drain. */
const DRAIN_MS = 500;
const LIVENESS_MS = 60_000;
/** How far the clocks are apart before any fault. */
const SKEWS_MS = [0, 30, 300, 900] as const;

/** An archiver follows the cluster while clients keep a ledger. Restores or a standby must agree with that ledger. */
export class ArchiveWorkload implements Workload {
  readonly favouriteSlot: Slot;
  readonly #stage: Stage;
  readonly #world: World;
  readonly #random: Random;
  readonly #clocks: ClockReadings;
  readonly #ledger: Ledger;
  readonly #archiver: Archiver;
  readonly #isAlone: boolean;
  readonly #faultsMs: number;
  readonly #skewMs: number;
  readonly #drains: Drain[] = [];
  readonly #clients: ProgramRunner[] = [];
  #isStopped = false;

  /** `databases` are those that other workloads leave to the ledger, if the run has any. */
  constructor(stage: Stage, databases: Databases | undefined) {
    const { world, hosts, steps } = stage;
    this.#stage = stage;
    this.#world = world;
    this.#random = world.random.stream("archive");
    this.#clocks = new ClockReadings(world);
    this.#ledger = new Ledger(world, databases);
    this.#isAlone = databases === undefined;
    this.#faultsMs = Math.min(steps * MS_PER_STEP, FAULTS_MS_MAX);
    this.#skewMs = this.#random.pick(SKEWS_MS);
    this.#archiver = new Archiver(world, new ArchivedNodes(world, hosts), this.#isAlone ? 1 : SHARED_SLOWDOWN);
    for (const host of hosts) {
      host.onNode.push((node) => this.#clocks.watch(node));
      host.setClockRate(1);
      host.clocks.wallOffsetMs = this.#random.between(0, this.#skewMs);
    }
    this.favouriteSlot = slotOf(this.#random.pick(ACCOUNTS));
  }

  get hasDoneEnough(): boolean {
    return !this.#isAlone || this.#world.nowMs >= this.#faultsMs;
  }

  start(): void {
    const ledger = this.#ledger;
    this.#archiver.start();
    this.#world.after(this.#random.between(0, this.#faultsMs), this.#stage.addShard);
    for (const accounts of [1, 2, 3]) this.#startClient(`transfers ${accounts}`, 200, () => ledger.transfer(accounts));
    this.#startClient("flushes", 3_000, () => ledger.flush());
    if (this.#stage.profile.standby && this.#isAlone) this.#startClient("hashes", 200, () => this.#changeHashes());
  }

  stop(): void {
    this.#isStopped = true;
    this.#archiver.phase = "recovery";
  }

  finish(): void {
    awaitRunners(this.#world, this.#clients);
  }

  check(): void {
    const [{ world, cluster, profile }, ledger] = [this.#stage, this.#ledger];
    this.#archiver.phase = "checks";
    this.#awaitArchived();
    if (profile.standby) this.#awaitDrain();
    const flusher = this.#runnerOf("last flush", () => ledger.flushAll());
    flusher.run(() => flusher.disconnect());
    awaitRunners(world, [flusher]);
    this.#awaitArchived();
    if (profile.standby) this.#awaitDrain();
    const restore = (name: string): Restore => new Restore(cluster.scripts, profile.sizes, name);
    const deps = { world, ledger, isAlone: this.#isAlone, clocks: this.#clocks, restore };
    for (const timeline of this.#archiver.timelines) {
      if (!profile.standby) new Audit(deps, timeline, this.#random).run();
      else if (timeline.bases.length > 0) new Standby(deps, timeline, this.#random).run(this.#drains);
    }
  }

  #changeHashes(): Program {
    const [random, { hosts, plan }] = [this.#random, this.#stage.cluster];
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

  #runnerOf(name: string, next: () => Program): ProgramRunner {
    const setup = [["sherd.option", "atomic-multi-key-commands", "yes"]];
    return new ProgramRunner(this.#world, { name, setup, next }, () =>
      this.#isStopped ? this.#stage.intactHosts() : this.#stage.hosts,
    );
  }

  #startClient(name: string, thinkMsMax: number, next: () => Program): void {
    const [{ world, cluster }, runner] = [this.#stage, this.#runnerOf(name, next)];
    const repeat = (): void => {
      cluster.recorder.countUnrecorded(1);
      world.after(runner.random.between(0, thinkMsMax), () => this.#isStopped || runner.run(repeat));
    };
    repeat();
    this.#clients.push(runner);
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
