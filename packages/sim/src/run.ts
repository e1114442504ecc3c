import { LEVEL_NEWEST, META_GROUP, observeCoverage, rulesAt, setCounterSource } from "sherd/core/base";
import { type ClusterMap, NEW_DIRECTORY } from "sherd/core/replication/cluster";
import { ARCHIVE, ARCHIVE_UPGRADE, playArchive, STANDBY } from "./archive/index.ts";
import { BROKEN_LINKS, playBrokenLinks, SPARSE_LINKS } from "./broken-links/index.ts";
import {
  checkAborts,
  checkFaultFreeLiveness,
  checkKey,
  checkNarrowFields,
  checkStaleReads,
  checkStream,
  checkSurveys,
  describe,
  FAULT_FREE_REPLY_MS_MAX,
  type Operation,
} from "./checkers/index.ts";
import { Cluster } from "./cluster.ts";
import { CUT_OFF, playCutOff } from "./cut-off/index.ts";
import type { EngineKind } from "./engine/index.ts";
import { EVICTION, playEviction } from "./eviction/index.ts";
import { FAILED_COMMANDS, playFailedCommands } from "./failed-commands/index.ts";
import { type FaultStep, Faults } from "./faults/index.ts";
import { FAULTY_DISKS, playFaultyDisks } from "./faulty-disks/index.ts";
import { FENCE, playFence } from "./fence/index.ts";
import { IDLE_WORKERS, playIdleWorkers } from "./idle-workers/index.ts";
import { LAGGING_REPLICA, playLaggingReplica } from "./lagging-replica/index.ts";
import { LEADER_RETURN, playLeaderReturn } from "./leader-return/index.ts";
import { LeaseOperator } from "./lease-operator.ts";
import { LOST_QUORUM, playLostQuorum, type ScenarioName } from "./lost-quorum/index.ts";
import { GROWTH, MACHINES, playGrowth, playMachines, playReplicaCount, REPLICA_COUNT } from "./machines/index.ts";
import { COPIES, Members } from "./members.ts";
import { MISMATCH, playMismatch } from "./mismatch/index.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { OLD_COPY, playOldCopy } from "./old-copy.ts";
import { POOR_LINKS, playPoorLinks } from "./poor-links/index.ts";
import { PRESET, playPreset } from "./preset.ts";
import { drawProfile, type Profile } from "./profile.ts";
import { FINAL, Recovery } from "./recovery.ts";
import { playResends, RESENDS } from "./resends/index.ts";
import { Resharding } from "./resharding.ts";
import { playScriptChurn, SCRIPT_CHURN } from "./script-churn.ts";
import { playStandbyExpiry, STANDBY_EXPIRY } from "./standby-expiry/index.ts";
import { playThrowingRequests, THROWING_REQUESTS } from "./throwing-requests.ts";
import { RollingUpgrade } from "./upgrade.ts";
import {
  ATOMIC_KEYS,
  fuzzedKeysOf,
  HashOrderClient,
  ModelledClients,
  MovingKeyClients,
  makeClients,
  ORDERED_KEYS,
  Recorder,
  STREAM_KEY,
  slotOf,
  TransactionClients,
} from "./workload/index.ts";
import { type Coverage, Random, Violation, World } from "./world/index.ts";
import { playWrongClocks, WRONG_CLOCKS } from "./wrong-clocks/index.ts";

export interface RunOptions {
  readonly seed: bigint;
  /** The number of commands that clients send before fault injection stops. */
  readonly steps: number;
  readonly nodes: number;
  readonly shards: number;
  /** Drawn from the seed by default. */
  readonly engine?: EngineKind | undefined;
  readonly sabotage?: Sabotage;
  /** A key of `PROFILES`. Defaults to "default". */
  readonly profile?: string | undefined;
  /** The names of the commands that the fuzzing clients send. Drawn from the seed by default. */
  readonly commandNames?: readonly string[] | undefined;
  /** If true, the cluster starts at the newest format level. Otherwise that is drawn from the seed. */
  readonly startsNew?: boolean;
  /** Whether counters and clocks start just below their boundaries. Drawn from the seed by default. */
  readonly isOld?: boolean;
  /** If false, a run with pipelines has no clients for the modes of `ordered-pipelines`. */
  readonly hasOrderModes?: boolean;
  /** For the profile "lost-quorum": a scripted situation in which the nodes are lost. */
  readonly scenario?: ScenarioName | undefined;
  /** If set, only the faults with these ordinals are injected. */
  readonly onlyFaults?: ReadonlySet<number> | undefined;
  readonly print?: (line: string) => void;
}

export interface RunResult {
  readonly seed: bigint;
  readonly hash: string;
  readonly violation: Violation | undefined;
  readonly virtualMs: number;
  readonly operations: number;
  /** The number of keys whose history was too complex for the checker to decide. */
  readonly undecided: number;
  readonly coverage: Coverage;
  /** The faults that were injected. */
  readonly faults: readonly FaultStep[];
  /** The events that preceded the violation. */
  readonly lastEvents: readonly string[];
  /** The operations around the violation, if it concerns one key. */
  readonly history: readonly Operation[];
}

/** Fault injection stops after this virtual time, even if fewer than `steps` commands were sent. */
const FAULTS_MS_MAX = 45_000;
/** How many of a key's operations a report shows before and after those that cannot be linearized. */
const HISTORY_BEFORE = 40;
const HISTORY_AFTER = 15;
/** After the faults, the clients go on for this time, or until they have sent this share of the steps once more. */
const AFTER_FAULTS_MS = 3_000;
const AFTER_FAULTS_STEPS = 0.25;
/** The number of spare hosts that may join the cluster. */
const SPARES = 3;
/** The share of the steps that the workloads over several shards must get, unless the run has lasted this long. */
const TRANSACTION_STEPS_MIN = 0.15;
const TRANSACTIONS_WAIT_MS = 10_000;
/** The share of the runs with moves in which clients aim at a moving slot. The others may have FLUSHALL. */
const MOVING_KEYS_PROBABILITY = 0.85;
/**
 * The other clients would use up the steps within a few moves. In the profile `moves` they therefore begin after this many
 * handovers of that slot, or at this time.
 */
const EARLY_HANDOVERS = 8;
const EARLY_MS_MAX = 25_000;
/** In a fixed command list, these ask for the workloads on JSON documents and Bloom filters. */
const asksForBlobs = (name: string): boolean => name === "json.mget" || name === "bf.exists";

/** The prefix of the coverage counters that count coverage probes. */
export const PROBE_PREFIX = "probe: ";
const isFinal = ({ client }: Operation): boolean => client === FINAL;

/** Runs one seed, from the bootstrap of an empty cluster to the last check. */
export function runSeed(options: RunOptions): RunResult {
  const restore = options.sabotage?.patch?.();
  const endFieldCheck = checkNarrowFields();
  try {
    if (options.profile === THROWING_REQUESTS) return runScripted(options, playThrowingRequests);
    if ([ARCHIVE, ARCHIVE_UPGRADE, STANDBY].includes(options.profile ?? "")) return runScripted(options, playArchive);
    if (options.profile === FAULTY_DISKS) return runScripted(options, playFaultyDisks);
    if (options.profile === BROKEN_LINKS || options.profile === SPARSE_LINKS)
      return runScripted(options, playBrokenLinks);
    if (options.profile === POOR_LINKS) return runScripted(options, playPoorLinks);
    if (options.profile === LEADER_RETURN) return runScripted(options, playLeaderReturn);
    if (options.profile === SCRIPT_CHURN) return runScripted(options, playScriptChurn);
    if (options.profile === LAGGING_REPLICA) return runScripted(options, playLaggingReplica);
    if (options.profile === RESENDS) return runScripted(options, playResends);
    if (options.profile === PRESET) return runScripted(options, playPreset);
    if (options.profile === CUT_OFF) return runScripted(options, playCutOff);
    if (options.profile === IDLE_WORKERS) return runScripted(options, playIdleWorkers);
    if (options.profile === FENCE) return runScripted(options, playFence);
    if (options.profile === STANDBY_EXPIRY) return runScripted(options, playStandbyExpiry);
    if (options.profile === EVICTION) return runScripted(options, playEviction);
    if (options.profile === GROWTH) return runScripted(options, playGrowth);
    if (options.profile === REPLICA_COUNT) return runScripted(options, playReplicaCount);
    if (options.profile === MACHINES) return runScripted(options, playMachines);
    if (options.profile === MISMATCH) return runScripted(options, playMismatch);
    if (options.profile === OLD_COPY) return runScripted(options, playOldCopy);
    if (options.profile === FAILED_COMMANDS) return runScripted(options, playFailedCommands);
    if (options.profile === WRONG_CLOCKS) return runScripted(options, playWrongClocks);
    return options.profile === LOST_QUORUM ? runScripted(options, playLostQuorum) : new Run(options).result();
  } finally {
    endFieldCheck();
    restore?.();
    observeCoverage(undefined);
    setCounterSource(undefined);
  }
}

/** Creates the world of a run, and gives its age to core. */
function createWorld({ seed, print, isOld = new Random(seed).stream("is old").chance(0.5) }: RunOptions): World {
  const world = new World(seed, print, isOld);
  if (isOld) world.coverage.count("run of an old cluster");
  setCounterSource((...counter) => world.age.startOf(...counter));
  return world;
}

/** Such a run has its own clients and faults. `play` returns the number of operations, and may list its faults. */
function runScripted(
  options: RunOptions,
  play: (world: World, options: RunOptions, faults: FaultStep[]) => number,
): RunResult {
  const world = createWorld(options);
  observeCoverage((name) => world.coverage.count(`${PROBE_PREFIX}${name}`));
  let [operations, violation]: [number, Violation | undefined] = [0, undefined];
  const faults: FaultStep[] = [];
  try {
    operations = play(world, options, faults);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = error;
  }
  const { trace, nowMs: virtualMs, coverage } = world;
  const lastEvents = violation === undefined ? [] : trace.last;
  const rest = { undecided: 0, faults, history: [] };
  return { seed: options.seed, hash: trace.hash, violation, virtualMs, operations, coverage, lastEvents, ...rest };
}

class Run {
  readonly #options: RunOptions;
  readonly #world: World;
  readonly #plan: ClusterMap;
  readonly #profile: Profile;
  readonly #cluster: Cluster;
  readonly #hosts: readonly SimHost[];
  readonly #recorder: Recorder;
  readonly #clients: ReturnType<typeof makeClients>;
  readonly #modelled: ModelledClients;
  readonly #transactions: TransactionClients | undefined;
  readonly #faults: Faults;
  /** Undefined if the cluster starts at the newest format level. */
  readonly #upgrade: RollingUpgrade | undefined;
  /** Undefined if the membership does not change in this run. */
  readonly #members: Members | undefined;
  /** Undefined if no slots move in this run. */
  readonly #resharding: Resharding | undefined;
  readonly #movingKeys: MovingKeyClients | undefined;
  readonly #startsWithCoordinator: boolean;
  #undecided = 0;
  #history: readonly Operation[] = [];

  constructor(options: RunOptions) {
    this.#options = options;
    this.#world = createWorld(options);
    this.#profile = drawProfile(this.#world.random.stream("profile"), options.profile);
    const { nodes, shards, sabotage, engine = this.#profile.engine } = options;
    const members = this.#profile.members && nodes === COPIES;
    const needsNewest = this.#hasTransactions || this.#hasMoves || this.#profile.leases;
    // Runs with membership changes start at the newest format level.
    const drawnLevels =
      members || options.startsNew === true || (needsNewest && this.#profile.startsNew)
        ? NEW_DIRECTORY
        : RollingUpgrade.drawDirectoryLevels(this.#world.random);
    const { upgradesFrom } = this.#profile;
    const newDirectoryLevels = upgradesFrom === undefined ? drawnLevels : RollingUpgrade.createdAt(upgradesFrom);
    this.#startsWithCoordinator = rulesAt(newDirectoryLevels.directoryLevel).hasCoordinator;
    const spares = members ? SPARES : 0;
    this.#cluster = new Cluster(this.#world, {
      ...this.#profile,
      nodes,
      shards,
      spares,
      sabotage,
      engine,
      newDirectoryLevels,
    });
    this.#world.coverage.count(`run with engine: ${engine}`);
    if (this.#profile.sizes.command !== undefined) this.#world.coverage.count("run with tiny limits");
    this.#plan = this.#cluster.plan;
    this.#hosts = [...this.#cluster.hosts, ...this.#cluster.spares];
    this.#members = members
      ? new Members(this.#world, this.#cluster.hosts, this.#cluster.spares, this.#profile.rivals)
      : undefined;
    this.#recorder = this.#cluster.recorder;
    this.#movingKeys = this.#movingKeyClients();
    this.#resharding = this.#hasMoves
      ? new Resharding(this.#world, this.#cluster.handovers, () => this.#intactHosts, this.#movingKeys?.slot)
      : undefined;
    const isOlder = newDirectoryLevels.directoryLevel < LEVEL_NEWEST;
    this.#upgrade = isOlder
      ? new RollingUpgrade(this.#world, this.#hosts, !this.#profile.isFaultFree, newDirectoryLevels.directoryLevel)
      : undefined;
    this.#clients = makeClients(this.#world, this.#hosts, this.#recorder, {
      ...this.#profile,
      mayFlush: !this.#hasTransactions && this.#movingKeys === undefined,
      commandNames: options.commandNames,
    });
    this.#modelled = new ModelledClients(this.#world, {
      hosts: this.#hosts,
      recorder: this.#recorder,
      shardOf: (at) => this.#cluster.handovers.ownerOf(at),
      isLimited: this.#profile.sizes.command !== undefined,
      commandNames: options.commandNames,
      others: this.#clients,
    });
    this.#transactions = this.#transactionClients();
    this.#faults = new Faults({
      world: this.#world,
      hosts: this.#hosts,
      network: this.#cluster.network,
      map: this.#plan,
      plan: this.#profile.faults,
      untilMs: FAULTS_MS_MAX,
      only: options.onlyFaults,
    });
    observeCoverage((name) => this.#world.coverage.count(`${PROBE_PREFIX}${name}`));
  }

  /** A run with a fixed command list has the workloads over several shards if the list includes MULTI. */
  get #hasTransactions(): boolean {
    const { commandNames } = this.#options;
    return (
      commandNames?.some((name) => name === "multi" || name === "sherd.option" || asksForBlobs(name)) ??
      this.#profile.transactions
    );
  }

  /** A run with a fixed command list moves slots only in the profile that always does. */
  get #hasMoves(): boolean {
    return this.#profile.moves && (this.#options.commandNames === undefined || this.#options.profile === "moves");
  }

  #transactionClients(): TransactionClients | undefined {
    const { sizes, isFaultFree } = this.#profile;
    if (!this.#hasTransactions) return undefined;
    const hasMigrations =
      this.#options.commandNames?.includes("sherd.expiry") ?? this.#world.random.stream("has migrations").chance(0.3);
    const hasPipelines =
      this.#options.commandNames?.includes("sherd.option") ?? this.#world.random.stream("has pipelines").chance(0.5);
    const hasBlobs =
      this.#options.commandNames?.some(asksForBlobs) ?? this.#world.random.stream("has blobs").chance(0.4);
    const omitsOthers = this.#options.commandNames?.includes("multi") === false;
    const clients = { hasPipelines, hasBlobs, omitsOthers, hasMigrations, movingSlot: this.#movingKeys?.slot };
    const modes = {
      hasOrderModes: hasPipelines && (this.#options.hasOrderModes ?? true),
      hasMoves: this.#hasMoves,
    };
    const options = { ...clients, ...modes, isLimited: sizes.command !== undefined, isFaultFree: isFaultFree };
    return new TransactionClients(this.#world, { ...options, hosts: this.#hosts, recorder: this.#recorder });
  }

  #movingKeyClients(): MovingKeyClients | undefined {
    const isDrawn = this.#world.random.stream("has moving keys").chance(MOVING_KEYS_PROBABILITY);
    if (!this.#hasMoves || (!isDrawn && this.#options.commandNames === undefined)) return undefined;
    const { recorder, handovers } = this.#cluster;
    const isLimited = this.#profile.sizes.command !== undefined;
    return new MovingKeyClients(this.#world, { hosts: this.#hosts, recorder, handovers, isLimited });
  }

  /** The members whose disks are intact. The other nodes need not be available, but must not serve wrong data. */
  get #intactHosts(): readonly SimHost[] {
    return (this.#members?.present ?? this.#hosts).filter(({ mayHaveLostData }) => !mayHaveLostData);
  }

  result(): RunResult {
    let violation: Violation | undefined;
    try {
      this.#play();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      violation = error;
      if (error.where !== undefined) this.#history = this.#before(error.where);
      this.#world.trace.event(`violated: ${error.message.slice(0, 200)}`);
    }
    return {
      seed: this.#options.seed,
      hash: this.#world.trace.hash,
      violation,
      virtualMs: this.#world.nowMs,
      operations: this.#recorder.operations,
      undecided: this.#undecided,
      coverage: this.#world.coverage,
      faults: this.#faults.injected,
      lastEvents: violation === undefined ? [] : this.#world.trace.last,
      history: this.#history,
    };
  }

  #play(): void {
    const world = this.#world;
    this.#cluster.start();
    const startClients = (): void => {
      for (const client of this.#clients) client.start();
      this.#modelled.start();
      // A shard that is created after a library has been loaded gets it only with a handover.
      this.#transactions?.start(() => this.#resharding?.addShard());
    };
    const early = this.#options.profile === "moves" && this.#upgrade === undefined ? this.#movingKeys : undefined;
    if (early === undefined) startClients();
    this.#movingKeys?.start();
    this.#faults.start();
    this.#upgrade?.start();
    this.#members?.start();
    this.#resharding?.start();
    const leases = this.#profile.leases ? new LeaseOperator(world, this.#hosts) : undefined;
    leases?.start();
    if (early !== undefined) {
      world.run(EARLY_MS_MAX, () => early.handovers >= EARLY_HANDOVERS);
      startClients();
    }
    world.run(FAULTS_MS_MAX, () => this.#hasDoneEnough);
    this.#upgrade?.end();
    this.#members?.end();
    leases?.end();
    this.#faults.stop();
    const endMs = world.nowMs + AFTER_FAULTS_MS;
    const operationsMax = this.#recorder.operations + this.#options.steps * AFTER_FAULTS_STEPS;
    world.run(endMs, () => this.#recorder.operations >= operationsMax);
    for (const client of this.#clients) client.stop();
    this.#resharding?.end();
    this.#modelled.stop();
    this.#transactions?.stop();
    this.#movingKeys?.stop();
    world.run(endMs);
    if (this.#faults.budget.budgetExceeded) return this.#checkHistories();
    const recovery = new Recovery(world, this.#cluster, () => this.#intactHosts);
    if (this.#members !== undefined) recovery.restartMembers(this.#members);
    recovery.awaitService();
    recovery.awaitNewestLevel(this.#upgrade);
    recovery.awaitRebuilt();
    recovery.awaitTime();
    this.#resharding?.finish(this.#intactHosts);
    if (this.#profile.sizes.traffic !== undefined) recovery.attractLeader();
    recovery.readEverything();
    this.#modelled.finish(this.#intactHosts);
    this.#transactions?.finish(this.#intactHosts);
    this.#movingKeys?.finish(this.#intactHosts);
    recovery.awaitUnlocked();
    recovery.verify();
    recovery.awaitEqualReplicas();
    recovery.compareReplicas();
    recovery.surveyEverything();
    recovery.readStream();
    this.#checkHistories();
    // Engine images are checked at a crash, so this also checks the nodes that have never crashed.
    for (const host of this.#hosts) host.process?.crash("power");
  }

  get #hasDoneEnough(): boolean {
    const { steps } = this.#options;
    if (this.#recorder.operations < steps || this.#world.nowMs < this.#profile.faultsMsMin) return false;
    if (this.#profile.upgradesFrom !== undefined && this.#upgrade?.hasTakenEffect === false) return false;
    // The other clients could use up all steps before a new cluster has created its coordinator.
    const mayWait = this.#upgrade === undefined && this.#world.nowMs < TRANSACTIONS_WAIT_MS;
    return !mayWait || (this.#transactions?.completed ?? steps) >= steps * TRANSACTION_STEPS_MIN;
  }

  /** Returns the last operations of a history that began by the given moment. */
  #before({ history, moment }: NonNullable<Violation["where"]>): readonly Operation[] {
    return this.#recorder
      .of(history)
      .filter(({ began }) => began <= moment)
      .slice(-HISTORY_BEFORE);
  }

  /** Returns the part of a key's history that surrounds the `stuck` operations. */
  #around(key: string, stuck: readonly Operation[]): readonly Operation[] {
    const history = this.#recorder.of(key);
    const first = Math.min(...stuck.map((operation) => history.indexOf(operation)));
    return history.slice(Math.max(0, first - HISTORY_BEFORE), first + HISTORY_AFTER);
  }

  /** The time by which all groups of the new cluster had elected a leader. An upgrade may add the coordinator later. */
  get #startedMs(): number {
    const coordinator = this.#startsWithCoordinator ? this.#hosts[0]?.node?.map.coordinator : undefined;
    const groups = [META_GROUP, coordinator ?? META_GROUP, ...this.#plan.shards.map(({ group }) => group)];
    return Math.max(...groups.map((group) => this.#cluster.agreement.firstElectionMs.get(group) ?? 0));
  }

  #checkLiveness(history: readonly Operation[]): void {
    checkFaultFreeLiveness(history, this.#startedMs);
    if (history.some(({ beganMs, endedMs }) => endedMs - beganMs > FAULT_FREE_REPLY_MS_MAX))
      this.#world.coverage.count("bootstrap: request waits long");
  }

  #checkHistories(): void {
    const { keys, surveys } = this.#recorder;
    // Each key without a history widens the range that DBSIZE may return.
    const hasOrderedKeys = this.#clients.some((client) => client instanceof HashOrderClient);
    const otherKeys = [...fuzzedKeysOf(this.#options.commandNames), ...ATOMIC_KEYS, STREAM_KEY];
    checkSurveys(
      keys.map((key) => this.#recorder.of(key)),
      surveys,
      new Set(hasOrderedKeys ? [...otherKeys, ...ORDERED_KEYS] : otherKeys),
    );
    checkStream(this.#recorder.stream);
    this.#transactions?.check();
    for (const key of this.#recorder.keys) {
      if (this.#profile.isFaultFree) this.#checkLiveness(this.#recorder.of(key));
      checkAborts(
        this.#recorder.of(key),
        (watched, ...span) => this.#cluster.handovers.hasMoved(slotOf(watched), ...span),
        (since, until) => !this.#profile.isFaultFree || this.#cluster.elections.some((at) => at >= since && at < until),
      );
      checkStaleReads(key, this.#recorder.of(key), this.#recorder.staleReadsOf(key));
      const verdict = checkKey(this.#recorder.of(key));
      if (verdict.linearizable === undefined) this.#undecided += 1;
      if (verdict.linearizable !== false) continue;
      this.#history = this.#around(key, verdict.stuck);
      const stuck = verdict.stuck.map(describe).join("\n");
      const last = verdict.explained.slice(-3).map(describe).join("\n");
      const invariant = verdict.stuck.some(isFinal) ? "acknowledged writes survive" : "linearizability";
      throw new Violation(invariant, `key ${key}: no valid order continues with any of\n${stuck}\nafter\n${last}`);
    }
  }
}
