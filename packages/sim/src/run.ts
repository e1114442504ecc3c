import { type GroupId, LEVEL_1, LEVEL_NEWEST, observeMarks, slot } from "sherd/core/base";
import { type ClusterMap, coordinatorOf, NEW_MARKS, placementsOf } from "sherd/core/replication/cluster";
import {
  checkAborts,
  checkCalm,
  checkKey,
  checkStaleReads,
  checkStream,
  checkSurveys,
  describe,
  type Operation,
} from "./checkers/index.ts";
import { Cluster } from "./cluster.ts";
import type { EngineKind } from "./engine/index.ts";
import { type FaultStep, Faults } from "./faults/index.ts";
import { COPIES, Members } from "./members.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { shardOf } from "./plan.ts";
import { drawProfile, type Profile } from "./profile.ts";
import { compareReplicas } from "./replica-states.ts";
import { Resharding } from "./resharding.ts";
import { RollingUpgrade } from "./upgrade.ts";
import {
  ATOMIC_KEYS,
  call,
  FUZZED_KEYS,
  judge,
  KeyspaceScanner,
  ModelledClients,
  makeClients,
  Recorder,
  STREAM_KEY,
  StreamClient,
  slotOf,
  TransactionClients,
} from "./workload/index.ts";
import { type Coverage, Violation, World } from "./world/index.ts";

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
/**
 * The time in which the cluster must recover after the last fault. It covers an election, a snapshot transfer and the
 * timeouts of stuck requests.
 */
const LIVENESS_MS = 30_000;
/** How many of a key's operations a report shows before and after those that cannot be linearized. */
const HISTORY_BEFORE = 40;
const HISTORY_AFTER = 15;
/** After the faults, the clients go on for this time, or until they have sent this share of the steps once more. */
const SETTLE_MS = 3_000;
const SETTLE_STEPS = 0.25;
/** The recovery time if replicas must still be created or moved, which happens one at a time. */
const MEMBERS_MS = 60_000;
/** The number of spare hosts that may join the cluster. */
const SPARES = 3;
const POLL_MS = 50;
/** The share of the steps that the workloads over several shards must get, unless the run has lasted this long. */
const TRANSACTION_STEPS_MIN = 0.15;
const TRANSACTIONS_WAIT_MS = 10_000;
/** Keys that have no recorded history. */
const OTHER_KEYS: ReadonlySet<string> = new Set([...FUZZED_KEYS, ...ATOMIC_KEYS, STREAM_KEY]);

/** The prefix of the coverage counters that count coverage probes. */
export const MARK = "mark: ";
/** The client name of the verification reads and writes that follow the last fault. */
const FINAL = "final";
const isFinal = ({ client }: Operation): boolean => client === FINAL;

/** Runs one seed, from the bootstrap of an empty cluster to the last check. */
export function runSeed(options: RunOptions): RunResult {
  const restore = options.sabotage?.patch?.();
  try {
    return new Run(options).result();
  } finally {
    restore?.();
    observeMarks(undefined);
  }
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
  #undecided = 0;
  #history: readonly Operation[] = [];

  constructor(options: RunOptions) {
    this.#options = options;
    this.#world = new World(options.seed, options.print);
    this.#profile = drawProfile(this.#world.random.stream("profile"), options.profile);
    const { nodes, shards, sabotage, engine = this.#profile.engine } = options;
    const members = this.#profile.members && nodes === COPIES;
    // Runs with membership changes start at the newest format level.
    const newMarks =
      members || ((this.#hasTransactions || this.#hasMoves) && this.#profile.startsNew)
        ? NEW_MARKS
        : RollingUpgrade.marksOf(this.#world.random);
    const spares = members ? SPARES : 0;
    this.#cluster = new Cluster(this.#world, { ...this.#profile, nodes, shards, spares, sabotage, engine, newMarks });
    this.#world.coverage.count(`run with engine: ${engine}`);
    this.#plan = this.#cluster.plan;
    this.#hosts = [...this.#cluster.hosts, ...this.#cluster.spares];
    this.#members = members
      ? new Members(this.#world, this.#cluster.hosts, this.#cluster.spares, this.#profile.rivals)
      : undefined;
    this.#resharding = this.#hasMoves
      ? new Resharding(this.#world, this.#cluster.handovers, () => this.#intactHosts)
      : undefined;
    this.#recorder = this.#cluster.recorder;
    const isOlder = newMarks.marked < LEVEL_NEWEST;
    this.#upgrade = isOlder
      ? new RollingUpgrade(this.#world, this.#hosts, !this.#profile.calm, newMarks.marked)
      : undefined;
    this.#clients = makeClients(this.#world, this.#hosts, this.#recorder, {
      ...this.#profile,
      transactions: this.#hasTransactions,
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
    observeMarks((name) => this.#world.coverage.count(`${MARK}${name}`));
  }

  /** A run with a fixed command list has the workloads over several shards if the list includes MULTI. */
  get #hasTransactions(): boolean {
    return this.#options.commandNames?.includes("multi") ?? this.#profile.transactions;
  }

  /** A run with a fixed command list moves slots only in the profile that always does. */
  get #hasMoves(): boolean {
    return this.#profile.moves && (this.#options.commandNames === undefined || this.#options.profile === "moves");
  }

  #transactionClients(): TransactionClients | undefined {
    const { sizes, calm } = this.#profile;
    if (!this.#hasTransactions) return undefined;
    const options = { isLimited: sizes.command !== undefined, isCalm: calm };
    return new TransactionClients(this.#world, { ...options, hosts: this.#hosts, recorder: this.#recorder });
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
    for (const client of this.#clients) client.start();
    this.#modelled.start();
    this.#transactions?.start();
    this.#faults.start();
    this.#upgrade?.start();
    this.#members?.start();
    this.#resharding?.start();
    world.run(FAULTS_MS_MAX, () => this.#hasDoneEnough);
    this.#upgrade?.end();
    this.#members?.end();
    this.#faults.stop();
    const settledMs = world.nowMs + SETTLE_MS;
    const operationsMax = this.#recorder.operations + this.#options.steps * SETTLE_STEPS;
    world.run(settledMs, () => this.#recorder.operations >= operationsMax);
    for (const client of this.#clients) client.stop();
    this.#resharding?.end();
    this.#modelled.stop();
    this.#transactions?.stop();
    world.run(settledMs);
    if (this.#faults.budget.budgetExceeded) return this.#checkHistories();
    if (this.#members !== undefined) this.#restartMembers(this.#members);
    this.#awaitService();
    this.#awaitNewestLevel();
    this.#awaitRebuilt();
    this.#resharding?.finish(this.#intactHosts);
    this.#readEverything();
    this.#modelled.finish(this.#intactHosts);
    this.#transactions?.finish(this.#intactHosts);
    this.#awaitUnlocked();
    this.#awaitEqualReplicas();
    compareReplicas(this.#intactHosts, (what, isRead) =>
      this.#until("replicas can be read", world.nowMs, what, isRead),
    );
    this.#surveyEverything();
    this.#readStream();
    this.#checkHistories();
    // Engine images are checked at a crash, so this also checks the nodes that have never crashed.
    for (const host of this.#hosts) host.process?.crash("power");
  }

  get #hasDoneEnough(): boolean {
    const { steps } = this.#options;
    if (this.#recorder.operations < steps || this.#world.nowMs < this.#profile.faultsMsMin) return false;
    // The other clients could use up all steps before a new cluster has created its coordinator.
    const mayWait = this.#upgrade === undefined && this.#world.nowMs < TRANSACTIONS_WAIT_MS;
    return !mayWait || (this.#transactions?.completed ?? steps) >= steps * TRANSACTION_STEPS_MIN;
  }

  /** Cuts the power of all hosts, so that every node must recover the current membership from its own disk. */
  #restartMembers(members: Members): void {
    this.#awaitMembers(members);
    this.#world.trace.event("the power fails everywhere");
    for (const { process } of this.#hosts) process?.crash("power");
    this.#awaitMembers(members);
  }

  #awaitMembers(members: Members): void {
    const sinceMs = this.#world.nowMs;
    this.#world.run(sinceMs + MEMBERS_MS, () => members.settled);
    if (members.settled) return;
    const invariant = "replicas converge to the planned placement";
    throw new Violation(invariant, `not within ${MEMBERS_MS} ms. ${members.situation} ${this.#situation()}`);
  }

  /** Waits until every shard accepts a write through every healthy node. */
  #awaitService(): void {
    const since = this.#world.nowMs;
    for (const host of this.#intactHosts) {
      for (const { group } of this.#plan.shards) {
        const key = this.#probeKey(group);
        this.#until("the cluster recovers after the faults", since, `a write of shard ${group} at ${host.name}`, () =>
          this.#ask(host, "set", key),
        );
      }
    }
    this.#until(
      "every request gets a reply",
      since,
      "the requests in flight",
      () => [...this.#recorder.open].length === 0,
    );
  }

  /** Finishes the upgrade. Nodes with corrupt disks may never return, so the operator declares them dead. */
  #awaitNewestLevel(): void {
    const dead = this.#hosts.filter(({ mayHaveLostData }) => mayHaveLostData);
    const operator = this.#upgrade ?? new RollingUpgrade(this.#world, this.#hosts, false);
    this.#until("the newest format level becomes active everywhere", this.#world.nowMs, "finishing the upgrade", () => {
      const levels = this.#intactHosts.flatMap(
        ({ node }) => node?.status().groups.map(({ level }) => level) ?? [LEVEL_1],
      );
      const hasCoordinator = this.#intactHosts.every(({ node }) => {
        const group = node && coordinatorOf(node.map);
        return group !== undefined && node?.leaderOf(group) !== undefined;
      });
      if (hasCoordinator && levels.every((level) => level === LEVEL_NEWEST)) return true;
      const away = dead.filter(({ node }) => node === undefined);
      for (const host of this.#intactHosts) if (operator.ask(host, away)) break;
      return false;
    });
  }

  /** Waits until every running node, even one with a corrupt disk, has rebuilt its corrupt replicas from its peers. */
  #awaitRebuilt(): void {
    const groups = () => this.#hosts.flatMap(({ node }) => node?.status().groups ?? []);
    const isSound = (): boolean => groups().every(({ damaged }) => damaged === undefined);
    if (isSound()) return;
    this.#world.coverage.count("corrupt replicas rebuilt");
    this.#world.run(this.#world.nowMs + MEMBERS_MS, isSound);
    if (isSound()) return;
    const map = this.#intactHosts[0]?.node?.map;
    const members = JSON.stringify([map?.membership, map && placementsOf(map)]);
    const invariant = "corrupt replicas are rebuilt";
    throw new Violation(invariant, `not within ${MEMBERS_MS} ms. ${members} ${this.#situation()}`);
  }

  #probeKey(group: GroupId): string {
    for (let at = 0; ; at += 1) {
      const key = `probe:${at}`;
      if (shardOf(this.#plan, slot(slotOf(key))) === group) return key;
    }
  }

  /** Reads every key. The reads join the histories, so the checkers notice a lost acknowledged write. */
  #readEverything(): void {
    const since = this.#world.nowMs;
    this.#recorder.keys.forEach((key, at) => {
      const host = this.#intactHosts[at % this.#intactHosts.length] as SimHost;
      this.#until("the cluster recovers after the faults", since, `a read of ${key} at ${host.name}`, () =>
        this.#askAll(host, key),
      );
    });
  }

  /** Runs SCAN and DBSIZE through every healthy node. */
  #surveyEverything(): void {
    const { surveys } = this.#recorder;
    for (const host of this.#intactHosts) {
      const first = surveys.length;
      const scanner = new KeyspaceScanner(`${FINAL} ${host.name}`, this.#world, [host], this.#recorder, false);
      scanner.start();
      // A SCAN of many slots on a slow disk takes long, so the timeout applies to each call, not to the whole scan.
      this.#until(
        "the cluster recovers after the faults",
        () => scanner.heardMs,
        `SCAN and DBSIZE at ${host.name}`,
        () => {
          return new Set(surveys.slice(first).map(({ seen }) => typeof seen)).size === 2;
        },
      );
      scanner.stop();
    }
  }

  /** Reads all entries of the stream in order. */
  #readStream(): void {
    const { additions, reads } = this.#recorder.stream;
    if (additions.length === 0) return;
    const reader = new StreamClient(FINAL, "reads", this.#world, this.#intactHosts, this.#recorder);
    reader.start();
    this.#until("the cluster recovers after the faults", this.#world.nowMs, "the end of a stream", () => {
      const last = reads.at(-1);
      return last?.reader === FINAL && last.entries.length === 0;
    });
    reader.stop();
  }

  /** Reads every key that occurs in the history. Returns whether all reads succeeded. */
  #askAll(host: SimHost, history: string): boolean {
    const keys = new Set(this.#recorder.of(history).flatMap((operation) => operation.keys));
    return [...keys].every((key) => this.#ask(host, "get", history, key));
  }

  /** Sends one request and waits for the reply. Returns whether the request succeeded. */
  #ask(host: SimHost, kind: Operation["kind"], history: string, key: string = history): boolean {
    const world = this.#world;
    // The node is still starting and would never reply.
    if (host.node === undefined) return false;
    const operation = this.#recorder.begin(FINAL, history, { kind, keys: [key] });
    host.process?.run(() => {
      call(host, operation, false, (reply) => this.#recorder.end(operation, judge(operation, reply)));
    });
    world.run(world.nowMs + LIVENESS_MS, () => operation.outcome !== "open");
    return operation.outcome === "done";
  }

  #until(invariant: string, since: number | (() => number), what: string, reached: () => boolean): void {
    while (!reached()) {
      this.#world.run(this.#world.nowMs + POLL_MS);
      if (this.#world.nowMs - (typeof since === "number" ? since : since()) > LIVENESS_MS) {
        throw new Violation(invariant, `${what}: not within ${LIVENESS_MS} ms. ${this.#situation()}`);
      }
    }
  }

  #situation(): string {
    return this.#hosts
      .map(({ name, node }) => {
        const groups = node?.status().groups ?? [];
        const lines = groups.map(
          ({ group, role, term, applied, commit, lastIndex, stopped }) =>
            `${group}: role ${role} term ${term} applied ${applied} commit ${commit} last ${lastIndex} ${stopped ?? ""}`,
        );
        return `${name} [${lines.join("; ")}]`;
      })
      .join(" ");
  }

  #awaitUnlocked(): void {
    this.#until("no shard keeps locks", this.#world.nowMs, "the end of the last batch", () =>
      this.#intactHosts.every(({ node }) => [...(node?.replicas() ?? [])].every((one) => !one.stateMachine.heldBatch)),
    );
  }

  #awaitEqualReplicas(): void {
    this.#until("replicas catch up", this.#world.nowMs, "equal applied indexes", () => {
      const applied = new Map<GroupId, number>();
      return this.#intactHosts.every(({ node }) =>
        (node?.status().groups ?? []).every((group) => {
          const other = applied.get(group.group) ?? group.applied;
          applied.set(group.group, other);
          return group.stopped === undefined && group.applied === other && group.commit === other;
        }),
      );
    });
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

  #checkHistories(): void {
    const { keys, surveys } = this.#recorder;
    checkSurveys(
      keys.map((key) => this.#recorder.of(key)),
      surveys,
      OTHER_KEYS,
    );
    checkStream(this.#recorder.stream);
    this.#transactions?.check();
    for (const key of this.#recorder.keys) {
      if (this.#profile.calm) checkCalm(this.#recorder.of(key));
      checkAborts(
        this.#recorder.of(key),
        (watched, ...span) => this.#cluster.handovers.hasMoved(slotOf(watched), ...span),
        !this.#profile.calm,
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
