import { META_GROUP, type Slot } from "sherd/core/base";
import {
  checkAborts,
  checkFaultFreeLiveness,
  checkKey,
  checkStaleReads,
  checkStream,
  checkSurveys,
  describe,
  FAULT_FREE_REPLY_MS_MAX,
  type Operation,
} from "../checkers/index.ts";
import type { Profile } from "../profile.ts";
import { FINAL } from "../recovery.ts";
import type { RunOptions } from "../run-options.ts";
import type { Stage, Workload } from "../stage.ts";
import {
  ATOMIC_KEYS,
  EventListener,
  fuzzedKeysOf,
  HashOrderClient,
  ModelledClients,
  MovingKeyClients,
  makeClients,
  ORDERED_KEYS,
  type Recorder,
  ScriptTimeClient,
  STREAM_KEY,
  TIMED_KEYS,
  TransactionClients,
  type WorkloadName,
  type WorkloadNames,
} from "../workload/index.ts";
import { Violation, type World } from "../world/index.ts";

/** How many of a key's operations a report shows before and after those that cannot be linearized. */
const HISTORY_BEFORE = 40;
const HISTORY_AFTER = 15;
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
const OVER_SEVERAL_SHARDS: WorkloadNames = ["transactions", "pipelines", "order-modes", "blobs", "tokens"];
const isFinal = ({ client }: Operation): boolean => client === FINAL;

const hasTransactions = ({ transactions }: Profile, { workloads }: RunOptions): boolean =>
  workloads?.some((name) => OVER_SEVERAL_SHARDS.includes(name)) ?? transactions;

/** If a run lists its workloads, slots move under these clients only in the profile that always moves them. */
export const hasMoves = ({ moves, commands }: Profile, { workloads, profile }: RunOptions): boolean =>
  moves && (!commands || workloads === undefined || profile === "moves");

export const hasProxies = ({ proxies }: Profile, { workloads }: RunOptions): boolean =>
  workloads?.includes("proxies") ?? proxies;

const fuzzedCommandsOf = ({ commandNames, workloads }: RunOptions): RunOptions["commandNames"] =>
  commandNames ?? (workloads === undefined ? undefined : []);

/** The clients of `workload/` and `transactions/`, whose histories must be linearizable or strictly serializable. */
export class CommandWorkload implements Workload {
  /** The number of keys whose history was too complex for the checker to decide. */
  undecided = 0;
  readonly #stage: Stage;
  readonly #options: RunOptions;
  readonly #world: World;
  readonly #recorder: Recorder;
  readonly #clients: ReturnType<typeof makeClients>;
  readonly #modelled: ModelledClients;
  readonly #transactions: TransactionClients | undefined;
  readonly #movingKeys: MovingKeyClients | undefined;
  readonly #foreignKeys: () => Iterable<string>;
  #history: readonly Operation[] = [];

  /** `foreignKeys` returns the keys that other workloads have used in database 0. */
  constructor(stage: Stage, options: RunOptions, foreignKeys: () => Iterable<string>) {
    const { world, hosts, profile, cluster } = stage;
    const [{ recorder }, { workloads }] = [cluster, options];
    const commandNames = fuzzedCommandsOf(options);
    this.#stage = stage;
    this.#options = options;
    this.#world = world;
    this.#recorder = recorder;
    this.#foreignKeys = foreignKeys;
    this.#movingKeys = this.#movingKeyClients();
    const mayFlush = !hasTransactions(profile, options) && this.#movingKeys === undefined && !profile.archive;
    this.#clients = makeClients(world, hosts, recorder, { ...profile, mayFlush, workloads, commandNames });
    this.#modelled = new ModelledClients(world, {
      hosts,
      recorder,
      shardOf: (at) => cluster.handovers.ownerOf(at),
      isLimited: profile.sizes.command !== undefined,
      workloads,
      others: this.#clients,
    });
    this.#transactions = this.#transactionClients();
  }

  #transactionClients(): TransactionClients | undefined {
    const { sizes, isFaultFree } = this.#stage.profile;
    if (!hasTransactions(this.#stage.profile, this.#options)) return undefined;
    const { workloads } = this.#options;
    const has = (name: WorkloadName, probability: number): boolean =>
      workloads?.includes(name) ?? this.#world.random.stream(`has ${name}`).chance(probability);
    const hasMigrations = has("migrations", 0.3);
    const hasPipelines = has("pipelines", 0.5);
    const hasBlobs = has("blobs", 0.4);
    const omitsOthers = workloads?.includes("transactions") === false;
    const clients = { hasPipelines, hasBlobs, omitsOthers, hasMigrations, movingSlot: this.#movingKeys?.slot };
    const modes = {
      hasOrderModes: workloads?.includes("order-modes") ?? hasPipelines,
      hasMoves: hasMoves(this.#stage.profile, this.#options),
    };
    const options = {
      ...clients,
      ...modes,
      hasTokens: has("tokens", 0.3),
      isLimited: sizes.command !== undefined,
      isFaultFree: isFaultFree,
    };
    return new TransactionClients(this.#world, { ...options, hosts: this.#stage.hosts, recorder: this.#recorder });
  }

  #movingKeyClients(): MovingKeyClients | undefined {
    const isDrawn = this.#world.random.stream("has moving keys").chance(MOVING_KEYS_PROBABILITY);
    if (!hasMoves(this.#stage.profile, this.#options) || (!isDrawn && this.#options.workloads === undefined))
      return undefined;
    const { hosts, referee, cluster } = this.#stage;
    const { recorder, handovers } = cluster;
    const isLimited = this.#stage.profile.sizes.command !== undefined;
    return new MovingKeyClients(this.#world, { hosts, recorder, handovers, referee, isLimited });
  }

  get favouriteSlot(): Slot | undefined {
    return this.#movingKeys?.slot;
  }

  /** These clients neither list nor clear the first of these databases, and do not use the others at all. */
  get spareDatabases(): readonly [number, ...number[]] {
    return [
      6,
      ...(this.#transactions === undefined ? [7, 11, 12, 13] : []),
      ...(this.#movingKeys === undefined ? [14] : []),
    ];
  }

  get hasDoneEnough(): boolean {
    const { steps } = this.#options;
    if (this.#recorder.operations < steps) return false;
    // The other clients could use up all steps before a new cluster has created its coordinator.
    const mayWait = this.#world.nowMs < TRANSACTIONS_WAIT_MS;
    return !mayWait || (this.#transactions?.completed ?? steps) >= steps * TRANSACTION_STEPS_MIN;
  }

  start(): void {
    const moving = this.#movingKeys;
    moving?.start();
    if (moving !== undefined && this.#options.profile === "moves")
      this.#world.run(EARLY_MS_MAX, () => moving.handovers >= EARLY_HANDOVERS);
    for (const client of this.#clients) client.start();
    this.#modelled.start();
    // A shard that is created after a library has been loaded gets it only with a handover.
    this.#transactions?.start(this.#stage.addShard);
  }

  stop(): void {
    for (const client of this.#clients) client.stop();
    this.#modelled.stop();
    this.#transactions?.stop();
    this.#movingKeys?.stop();
  }

  finish(): void {
    const { recovery, intactHosts } = this.#stage;
    recovery.readEverything();
    this.#modelled.finish(intactHosts());
    this.#transactions?.finish(intactHosts());
    this.#movingKeys?.finish(intactHosts());
    recovery.surveyEverything();
    recovery.readStream();
    for (const client of this.#clients) if (client instanceof EventListener) client.finish();
  }

  /** Returns the operations around a violation that concerns one key. */
  historyOf({ where }: Violation): readonly Operation[] {
    return where === undefined ? this.#history : this.#before(where);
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

  /** The time by which all groups of the new cluster had elected a leader. */
  get #startedMs(): number {
    const coordinator = this.#stage.hosts[0]?.node?.map.coordinator;
    const groups = [
      META_GROUP,
      coordinator ?? META_GROUP,
      ...this.#stage.cluster.plan.shards.map(({ group }) => group),
    ];
    return Math.max(...groups.map((group) => this.#stage.cluster.agreement.firstElectionMs.get(group) ?? 0));
  }

  #checkLiveness(history: readonly Operation[]): void {
    checkFaultFreeLiveness(history, this.#startedMs);
    if (history.some(({ beganMs, endedMs }) => endedMs - beganMs > FAULT_FREE_REPLY_MS_MAX))
      this.#world.coverage.count("bootstrap: request waits long");
  }

  check(): void {
    const [{ keys, surveys }, { referee }] = [this.#recorder, this.#stage];
    // Each key without a history widens the range that DBSIZE may return.
    const hasOrderedKeys = this.#clients.some((client) => client instanceof HashOrderClient);
    const otherKeys = [
      ...fuzzedKeysOf(fuzzedCommandsOf(this.#options)),
      ...ATOMIC_KEYS,
      STREAM_KEY,
      ...this.#foreignKeys(),
      ...(this.#clients.some((client) => client instanceof ScriptTimeClient) ? TIMED_KEYS : []),
    ];
    checkSurveys(
      keys.map((key) => this.#recorder.of(key)),
      surveys,
      new Set(hasOrderedKeys ? [...otherKeys, ...ORDERED_KEYS] : otherKeys),
    );
    checkStream(this.#recorder.stream);
    this.#transactions?.check();
    for (const key of this.#recorder.keys) {
      if (this.#stage.profile.isFaultFree) this.#checkLiveness(this.#recorder.of(key));
      checkAborts(this.#recorder.of(key), (...abort) => referee.verdictOn(referee.abortOf(...abort)));
      checkStaleReads(key, this.#recorder.of(key), this.#recorder.staleReadsOf(key));
      const verdict = checkKey(this.#recorder.of(key));
      if (verdict.linearizable === undefined) this.undecided += 1;
      if (verdict.linearizable !== false) continue;
      this.#history = this.#around(key, verdict.stuck);
      const stuck = verdict.stuck.map(describe).join("\n");
      const last = verdict.explained.slice(-3).map(describe).join("\n");
      const invariant = verdict.stuck.some(isFinal) ? "acknowledged writes survive" : "linearizability";
      throw new Violation(invariant, `key ${key}: no valid order continues with any of\n${stuck}\nafter\n${last}`);
    }
  }
}
