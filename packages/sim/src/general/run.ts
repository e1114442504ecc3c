import { LEVEL_NEWEST } from "sherd/core/base";
import { ArchiveWorkload } from "../archive/index.ts";
import { AvailabilityCheck, type Pause } from "../availability/index.ts";
import type { Operation } from "../checkers/index.ts";
import { Cluster } from "../cluster.ts";
import { EvictionWorkload } from "../eviction/index.ts";
import { type FaultStep, Faults } from "../faults/index.ts";
import { LeaseOperator } from "../lease-operator.ts";
import { Members } from "../members.ts";
import { drawProfile, type Profile } from "../profile.ts";
import type { ProfileKind } from "../profile-kind.ts";
import { PROFILES } from "../profiles.ts";
import { Proxies } from "../proxy/index.ts";
import { PubSubWorkload } from "../pubsub/index.ts";
import { Recovery } from "../recovery.ts";
import { Referee } from "../referee/index.ts";
import { Resharding } from "../resharding.ts";
import type { RunOptions } from "../run-options.ts";
import { SearchWorkload } from "../search/index.ts";
import type { Stage, Workload } from "../stage.ts";
import { RollingUpgrade } from "../upgrade.ts";
import type { Violation, World } from "../world/index.ts";
import { CommandWorkload, hasMoves, hasProxies } from "./commands.ts";
import { configurationOf, describeConfiguration } from "./configuration.ts";

/** Fault injection stops after this virtual time, even if fewer than `steps` commands were sent. */
const FAULTS_MS_MAX = 45_000;
/** After the faults, the clients go on for this time, or until they have sent this share of the steps once more. */
const AFTER_FAULTS_MS = 3_000;
const AFTER_FAULTS_STEPS = 0.25;
/** The number of spare hosts that may join the cluster. */
const SPARES = 3;
/** Handovers take much CPU time, and each restore from an archive repeats them. */
const ARCHIVED_MOVE_EVERY_MS = [300, 2_000] as const;
/** Lanes need `respPortMode: single`. The other runs with proxies have it only if their cluster's settings do. */
const LANES_PROBABILITY = 0.85;

/** A run that lists searches has no other workload. */
const changesFor = ({ workloads }: RunOptions): Partial<ProfileKind> =>
  workloads?.includes("search") === true ? { search: { alone: 1, beside: 0 } } : {};

function refereeOf(cluster: Cluster, { sizes }: Profile): Referee {
  const referee = new Referee(cluster, sizes);
  for (const host of [...cluster.hosts, ...cluster.spares]) host.referee = referee;
  return referee;
}

/** Names the workloads and operators that a run has. */
function describeParts(profile: Profile, operators: Readonly<Record<string, boolean>>): string[] {
  const { commands, archive, standby, eviction, pubsub, search, leases, sizes } = profile;
  const parts = { commands, archive, standby, eviction, pubsub, search, leases, ...operators };
  const drawn = Object.entries({ ...parts, "tiny limits": sizes.command !== undefined }).filter(([, has]) => has);
  return drawn.map(([name]) => name);
}

/** See `RunResult`. */
interface Findings {
  readonly operations: number;
  readonly undecided: number;
  readonly faults: readonly FaultStep[];
  readonly pauses: readonly Pause[];
  readonly history: readonly Operation[];
}

export class GeneralRun {
  readonly #stage: Stage;
  readonly #faults: Faults;
  readonly #workloads: readonly Workload[];
  /** Each of these is undefined unless the run has drawn it. */
  readonly #commands: CommandWorkload | undefined;
  readonly #upgrade: RollingUpgrade | undefined;
  readonly #members: Members | undefined;
  readonly #resharding: Resharding | undefined;
  readonly #leases: LeaseOperator | undefined;
  readonly #proxies: Proxies | undefined;
  readonly #availability: AvailabilityCheck | undefined;
  #faultsEndMs = 0;

  constructor(world: World, given: RunOptions) {
    const options = { ...given, workloads: given.workloads ?? PROFILES[given.profile ?? "default"]?.workloads };
    const profile = drawProfile(world.random.stream("profile"), options.profile, {
      ...changesFor(options),
      ...options.profileChanges,
    });
    const { steps, sabotage, engine = profile.engine, onlyFaults: only } = options;
    const moves = hasMoves(profile, options);
    const configuration = configurationOf(world.random, profile, options);
    const { plan, newDirectoryLevels, changesMembers } = configuration;
    const proxies = hasProxies(profile, options);
    const offersLanes = proxies && world.random.stream("offers lanes").chance(LANES_PROBABILITY);
    const ownMode = offersLanes ? "single" : undefined;
    const cluster = new Cluster(world, {
      ...profile,
      plan,
      nodes: plan.nodes.size,
      shards: plan.shards.length,
      spares: changesMembers ? SPARES : 0,
      sabotage,
      engine,
      newDirectoryLevels,
      ...((plan.settings ?? ownMode) !== undefined && { serverInfoOf: () => ({ respPortMode: ownMode }) }),
    });
    const hosts = [...cluster.hosts, ...cluster.spares];
    const intactHosts = () => (this.#members?.present ?? hosts).filter(({ mayHaveLostData }) => !mayHaveLostData);
    const recovery = new Recovery(world, cluster, intactHosts);
    const addShard = (): void => this.#resharding?.addShard();
    const referee = refereeOf(cluster, profile);
    const stage = { world, cluster, profile, recovery, referee, steps, hosts, intactHosts, addShard };
    this.#stage = stage;

    if (proxies) this.#proxies = new Proxies(stage, sabotage);
    const searches = profile.search && new SearchWorkload(stage, options.workloads);
    if (profile.commands) this.#commands = new CommandWorkload(stage, options, () => searches?.history.keys ?? []);
    this.#workloads = [
      this.#commands ?? [],
      profile.eviction ? new EvictionWorkload(stage) : [],
      searches ?? [],
      profile.pubsub ? new PubSubWorkload(stage) : [],
      this.#impatientClients(options) ?? [],
      // It comes last, because its check ends with FLUSHALL.
      profile.archive ? new ArchiveWorkload(stage, this.#commands?.spareDatabases) : [],
    ].flat();
    if (changesMembers)
      this.#members = new Members(world, cluster.hosts, cluster.spares, profile.rivals, profile.corruptsMember);
    if (moves)
      this.#resharding = new Resharding(world, cluster.handovers, intactHosts, this.#workloads[0]?.favouriteSlot);
    if (newDirectoryLevels.directoryLevel < LEVEL_NEWEST)
      this.#upgrade = new RollingUpgrade(world, hosts, !profile.isFaultFree);
    if (profile.leases) this.#leases = new LeaseOperator(world, hosts);
    if (options.workloads?.includes("availability") !== false)
      this.#availability = new AvailabilityCheck(cluster, intactHosts);
    this.#faults = this.#scheduleFaults(only);

    const parts = describeParts(profile, { moves, proxies, members: changesMembers });
    for (const what of [`engine: ${engine}`, ...describeConfiguration(configuration), ...parts])
      world.coverage.count(`run with ${what}`);
  }

  #scheduleFaults(only: RunOptions["onlyFaults"]): Faults {
    const { world, hosts, cluster, profile } = this.#stage;
    const mustSkip = (): boolean => this.#availability?.isSuspect === true;
    const targets = { world, hosts, network: cluster.network, map: cluster.plan };
    return new Faults({ ...targets, plan: profile.faults, untilMs: FAULTS_MS_MAX, only, mustSkip });
  }

  /** Eviction would remove their keys. */
  #impatientClients(options: RunOptions): Workload | undefined {
    const { eviction } = this.#stage.profile;
    if (eviction || options.workloads?.includes("impatient-clients") === false) return undefined;
    return this.#proxies?.impatientClients(options);
  }

  /** Throws a `Violation` if an invariant is broken. */
  play(): void {
    try {
      this.#injectFaults();
      const mustRecover = !this.#faults.budget.budgetExceeded;
      if (mustRecover) this.#recover();
      else this.#availability?.stop();
      for (const workload of this.#workloads) workload.check();
      // Engine images are checked at a crash, so this also checks the nodes that have never crashed.
      if (mustRecover) for (const host of this.#stage.hosts) host.process?.crash("power");
    } finally {
      for (const workload of this.#workloads) workload.close?.();
    }
  }

  findingsOf(violation: Violation | undefined): Findings {
    return {
      operations: this.#stage.cluster.recorder.operations,
      undecided: this.#commands?.undecided ?? 0,
      faults: this.#faults.injected,
      pauses: this.#availability?.pausesOf(this.#faults.injected, this.#faultsEndMs) ?? [],
      history: (violation && this.#commands?.historyOf(violation)) ?? [],
    };
  }

  #injectFaults(): void {
    const { world, cluster, profile, steps } = this.#stage;
    const operators = [this.#upgrade, this.#members, this.#leases, this.#proxies];
    cluster.start();
    this.#faults.start();
    this.#availability?.start();
    for (const operator of operators) operator?.start();
    this.#resharding?.start(profile.archive || profile.eviction ? ARCHIVED_MOVE_EVERY_MS : undefined);
    for (const workload of this.#workloads) workload.start();
    world.run(FAULTS_MS_MAX, () => this.#hasDoneEnough);
    this.#availability?.awaitVerdict();
    for (const operator of operators) operator?.end();
    this.#faults.stop();
    const endMs = world.nowMs + AFTER_FAULTS_MS;
    const operationsMax = cluster.recorder.operations + steps * AFTER_FAULTS_STEPS;
    world.run(endMs, () => cluster.recorder.operations >= operationsMax);
    this.#resharding?.end();
    for (const workload of this.#workloads) workload.stop();
    world.run(endMs);
    this.#faultsEndMs = endMs;
  }

  get #hasDoneEnough(): boolean {
    const { world, profile } = this.#stage;
    if (world.nowMs < profile.faultsMsMin || !this.#workloads.every(({ hasDoneEnough }) => hasDoneEnough)) return false;
    return !profile.upgrades || this.#upgrade?.hasTakenEffect !== false;
  }

  #recover(): void {
    const { recovery, profile, intactHosts } = this.#stage;
    if (this.#members !== undefined) recovery.restartMembers(this.#members);
    if (profile.hasLastingFault)
      this.#faults.whileOneNodeFails(intactHosts(), (others) => {
        recovery.awaitWrites(others);
        this.#availability?.awaitVerdict();
        this.#proxies?.awaitWrites();
      });
    recovery.awaitService();
    this.#availability?.awaitWrites();
    this.#availability?.stop();
    this.#proxies?.awaitWrites();
    this.#proxies?.awaitReplies();
    this.#proxies?.detach();
    recovery.awaitNewestLevel(this.#upgrade);
    recovery.awaitRebuilt();
    recovery.awaitTime();
    this.#resharding?.finish(intactHosts());
    if (profile.sizes.traffic !== undefined) recovery.attractLeader();
    for (const workload of this.#workloads) workload.finish();
    this.#proxies?.shutDown();
    recovery.awaitUnlocked();
    recovery.verify();
    recovery.awaitEqualReplicas();
    recovery.compareReplicas();
  }
}
