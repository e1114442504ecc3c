import { isServedLevel, LEVEL_NEWEST, MIB, setCounterSource } from "sherd/core/base";
import type { Node } from "sherd/core/node";
import { placementsOf } from "sherd/core/replication/cluster";
import { Harness, NO_COMPARISON, namedSituation, type Setup } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { RollingUpgrade } from "../upgrade.ts";
import type { Random, World } from "../world/index.ts";
import { MigrationChecker, STEPS, type Step } from "./checker.ts";
import { Clients } from "./clients.ts";
import { type Recording, readRecording, recordedReleases } from "./recording.ts";

export const OLD_CLUSTERS = "old-clusters";

const PATIENCE = { invariant: "a killed migration continues", msMax: 60_000, pollMs: 20 };
const START_DELAYS_MS = [0, 30, 500, 4_000] as const;
const FAULT_MS = [0, 3_000] as const;
const FAULT_COUNTS = [2, 3, 4, 5] as const;
const RAISE_DELAYS_MS = [0, 300, 1_500] as const;
const DOWNTIME_MS = 60_000;

/** One node may never start, or fail as soon as another has marked its directory. Only the first needs an operator. */
interface Loss {
  readonly when: "before the start" | "after a mark";
  readonly returns: boolean;
}

const LOSSES: readonly (Loss | undefined)[] = [
  undefined,
  { when: "before the start", returns: true },
  { when: "after a mark", returns: false },
  undefined,
  { when: "before the start", returns: false },
  { when: "after a mark", returns: true },
];

/** Consecutive seeds, from 1 on, open the recordings in turn, and each round gives a recording the next loss. */
export function playOldClusters(world: World, options: DriverOptions): number {
  const releases = recordedReleases();
  const turn = Number(
    (world.seed + BigInt(releases.length * LOSSES.length - 1)) % BigInt(releases.length * LOSSES.length),
  );
  const [at, round] = [turn % releases.length, Math.floor(turn / releases.length)];
  const release = namedSituation(options, releases, (name) => name) ?? (releases[at] as string);
  const loss = LOSSES[(at + round) % LOSSES.length];
  world.coverage.count(`old cluster: ${release}`);
  if (loss !== undefined) world.coverage.count(`fault: node lost ${loss.when}${loss.returns ? ", which returns" : ""}`);
  // The recorded counters began at 0, also if the run's clocks are old.
  setCounterSource(undefined);
  return new Run(world, options, readRecording(release), loss).play();
}

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(OLD_CLUSTERS);
  readonly #checker: MigrationChecker;
  readonly #clients: Clients;
  readonly #operator: RollingUpgrade = new RollingUpgrade(this.world, this.hosts, false);
  /** The last release is upgraded by an operator, while the cluster serves. */
  readonly #isRolling: boolean;
  readonly #loss: Loss | undefined;
  readonly #victim: SimHost = this.#random.pick(this.hosts);
  #isLossDue: boolean;
  /** Each planned fault strikes when any node takes this step for the given time. */
  readonly #faults: { readonly step: Step; countdown: number }[];

  constructor(world: World, { sabotage }: DriverOptions, recording: Recording, loss: Loss | undefined) {
    const { plan, level } = recording;
    const names = [...plan.nodes.values()].map(({ name }) => name);
    const checker = new MigrationChecker(level, names, (name) => this.cluster.hosts[names.indexOf(name)] as SimHost);
    const setup: Setup = {
      plan,
      sabotage,
      engine: "leveldb",
      watch: (name) => checker.watch(name),
      comparison: NO_COMPARISON,
      network: reliableNetwork(0.1, 5),
      sizes: { log: { directory: "log" }, store: { cacheBytesMax: 16 * MIB } },
    };
    super(world, setup, PATIENCE);
    this.#checker = checker;
    this.#clients = new Clients(this, recording.acknowledged, (group) => checker.mayServe(group));
    this.#isRolling = isServedLevel(level);
    this.#loss = loss;
    this.#isLossDue = loss?.when === "after a mark";
    this.#faults = Array.from({ length: this.#random.pick(FAULT_COUNTS) }, () => ({
      step: this.#random.pick(STEPS),
      countdown: 1 + this.#random.below(3),
    }));
    checker.onStep = (step, host) => this.#onStep(step, host);
    for (const host of this.hosts) {
      host.loadDirectory(recording.directoryOf(host.name));
      host.clocks.wallOffsetMs = recording.killedMs + DOWNTIME_MS - world.age.wallStartMs;
      host.onNode.push(() => checker.awaited.delete(host.name));
      host.onNode.push((node) => this.#delayRaise(node));
      host.onEnded = () => this.#startAfter(host, this.#random.between(...FAULT_MS));
    }
  }

  play(): number {
    const isAbsent = this.#loss?.when === "before the start";
    if (isAbsent) this.#loseVictim();
    for (const host of this.hosts) this.#startAfter(host, this.#random.between(0, this.#random.pick(START_DELAYS_MS)));
    this.#clients.start();
    if (isAbsent) this.runFor(this.#random.between(...FAULT_MS) + Math.max(...START_DELAYS_MS));
    if (isAbsent || this.#isRolling) this.waitUntil("the operator's order", () => this.#finishUpgrade());
    this.#awaitMigration();
    if (this.#loss?.returns === true) {
      this.hosts = this.cluster.hosts;
      this.#startAfter(this.#victim, this.#random.between(...FAULT_MS));
      this.#awaitMigration();
    }
    this.#faults.length = 0;
    for (const { process } of this.hosts) process?.crashAtRequest(Number.POSITIVE_INFINITY, "process", "");
    this.runFor(FAULT_MS[1]);
    this.#awaitMigration();
    this.#clients.isStopped = true;
    this.waitUntil("the last replies", () => this.#clients.inFlight === 0, { invariant: "every request gets a reply" });
    this.#finishMove();
    this.#clients.checkContents(this.hosts.includes(this.#victim) ? this.#victim : this.#random.pick(this.hosts));
    this.checkReplicas();
    return this.#clients.operations;
  }

  #startAfter(host: SimHost, delayMs: number): void {
    this.world.after(delayMs, () => {
      if (host.alive || !this.hosts.includes(host)) return;
      host.start();
      this.#onStep("start", host);
    });
  }

  /** A raise usually follows an election at once. Late hints can delay it, and other work must then keep waiting. */
  #delayRaise(node: Node): void {
    const { upgrade } = node.components;
    const [raiseLevels, delayMs] = [upgrade.raiseLevels.bind(upgrade), this.#random.pick(RAISE_DELAYS_MS)];
    let dueMs: number | undefined;
    upgrade.raiseLevels = () => {
      if ([...node.replicas()].some(({ leads }) => leads)) dueMs ??= this.world.nowMs + delayMs;
      if (this.world.nowMs >= (dueMs ?? 0)) raiseLevels();
    };
  }

  #loseVictim(): void {
    this.#isLossDue = false;
    this.hosts = this.others(this.#victim);
    this.world.after(0, () => this.#victim.process?.crash("power"));
  }

  /** The node may crash after it has carried out the order, so the lost node counts as named from the first attempt on. */
  #finishUpgrade(): boolean {
    const lost = this.cluster.hosts.filter((host) => !this.hosts.includes(host));
    for (const { name } of lost) this.#checker.awaited.delete(name);
    return this.#operator.ask(this.#random.pick(this.hosts), lost);
  }

  #onStep(step: Step, host: SimHost): void {
    if (step === "mark" && host !== this.#victim && this.#isLossDue) this.#loseVictim();
    for (const fault of this.#faults) {
      if (fault.step !== step) continue;
      fault.countdown -= 1;
      if (fault.countdown === 0) this.#strike(step, host);
    }
  }

  #strike(step: Step, host: SimHost): void {
    const [random, { world }] = [this.#random, this];
    const fault = random.pick(["crash", "crash", "crash of all", "crash in a call", "partition"] as const);
    const kind = random.pick(["process", "power"] as const);
    const target = random.chance(0.7) ? host : random.pick(this.hosts);
    world.coverage.count(`fault: ${fault} at a migration's ${step}`);
    world.trace.event(`fault: ${fault} of ${target.name} at the ${step} of ${host.name}`);
    if (fault === "crash in a call") return target.process?.crashAtRequest(1 + random.below(40), kind, "");
    world.after(random.between(0, random.pick([0, 2, 20])), () => {
      if (fault === "partition") {
        this.isolate(target);
        world.after(random.between(...FAULT_MS), () => this.cluster.network.heal());
      } else for (const { process } of fault === "crash" ? [target] : this.hosts) process?.crash(kind);
    });
  }

  /** Waits until every node is ready, knows a coordinator, and has all its replicas at the newest level. */
  #awaitMigration(): void {
    const isMigrated = ({ node }: SimHost): boolean =>
      node?.map.coordinator !== undefined &&
      placementsOf(node.map).every(({ group, replicas }) => {
        const isHosted = replicas.some((replica) => replica.node === node.id);
        return !isHosted || node.replicaOf(group)?.stateMachine.level === LEVEL_NEWEST;
      }) &&
      node.status().ready;
    this.waitUntil("the newest level", () => this.hosts.every(isMigrated));
  }

  /** The recorded move has the lowest rate. */
  #finishMove(): void {
    const { node, process } = this.hosts[0] as SimHost;
    if (node?.map.reshard === undefined) return;
    const request = { order: { kind: "shards", count: 3 }, bytesPerSecond: 32 * MIB } as const;
    process?.run(() => node.reshard(request, () => {}));
    this.waitUntil("the end of the move", () => this.hosts.every((host) => host.node?.map.reshard === undefined));
  }
}
