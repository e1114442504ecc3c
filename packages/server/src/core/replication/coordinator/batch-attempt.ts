import { COORDINATED_MS_MAX, coverageProbe, type GroupId, rulesAt } from "../../base/index.ts";
import { type ErrorReply, LOSS_MARK, type Reply, type SubscriberQuery } from "../../execution/commands/index.ts";
import {
  type BatchDependencies,
  BatchFetches,
  type BatchRequest,
  CrossShardBatch,
  type ShardFetch,
  splitByShard,
  type WrongRows,
} from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  FETCH,
  FETCH_CODEC,
  FETCH_REPLY_CODEC,
  LOCK,
  LOCK_CODEC,
  LOCK_REPLY_CODEC,
  type Lock,
  type LockReply,
  PREPARE,
  PREPARE_CODEC,
  PREPARE_DENY_OOM,
  type Prepare,
  type SlotKey,
  VOTE_CODEC,
} from "../../execution/state-machine/index.ts";
import type { FetchPolicy } from "./fetch-policy.ts";
import { MESSAGE_BYTES_MAX, type Participants, type ShardMessage } from "./participants.ts";
import type { ReadValidator } from "./read-validator.ts";
import { startTask, type Task } from "./tasks.ts";
import type { CoordinatorDependencies } from "./types.ts";

/**
 * After this many rounds, the requests that are still incomplete are left to the next batch, so that the complete ones
 * before them need not wait. The first request always stays.
 */
const BATCH_ROUNDS_MAX = 4;
/**
 * A request that keeps needing more rounds holds up all other cross-shard requests, so it can time out after this many.
 */
const ROUNDS_BEFORE_TIMEOUT = 16;
/** A round is small if it fetches less than this. */
const SMALL_ROUND_BYTES_MAX: number = 256 * 1024;
/** The timeout once ROUNDS_BEFORE_TIMEOUT rounds have been small. */
const SMALL_ROUNDS_MS_MAX = 5_000;
/** The timeout otherwise. It is half of the time for which the queued requests can wait. */
const LARGE_ROUNDS_MS_MAX: number = COORDINATED_MS_MAX / 2;

/**
 * The pause after a pass that has blocked the node for at least this long. A client's request takes several iterations,
 * and would otherwise wait for several passes. The node also needs a few ticks to shrink its row cache.
 */
const COOLDOWN_MS = 250;

/** A batch with this many keys lets the node do other work between the steps that visit all of them. */
const MANY_KEYS = 4_096;

/**
 * How an attempt has ended.
 * - `prepared`: all participants have voted yes.
 * - `validated`: the batch has only read, and all participants have confirmed its rows. It needs no commit record.
 * - `conflict`: another writer has changed something that the batch has read.
 * - `failed`: a shard has failed a message, the batch should not have skipped its fetch, the format level has risen, the
 *   classes of keyspace events have changed, or a client's session already has the reply to one of the requests.
 * - `newSubscriber`: a script has found no subscriber on a channel that has one now.
 * - `tooLarge`: the rows that the batch reads exceed its memory.
 * - `tooSlow`: the batch's first request has needed too many rounds.
 * - `rejected`: a message of the batch can never succeed, for example because it is too large (see `rejection`).
 * - `threw`: a request has thrown an exception (see `CrossShardBatch.thrown`).
 */
export type AttemptOutcome =
  | "prepared"
  | "validated"
  | "conflict"
  | "failed"
  | "newSubscriber"
  | "tooLarge"
  | "tooSlow"
  | "rejected"
  | "threw";

export interface AttemptOptions {
  readonly id: BatchId;
  /** The time by which the batch's requests decide whether a key has expired. */
  readonly timeMs: number;
  /** Whether to lock the keys before fetching them (pessimistic locking), because the last attempt had a conflict. */
  readonly locksFirst: boolean;
  readonly fetchPolicy: FetchPolicy;
  /** Undefined if the attempt must be logged even if it changes nothing. */
  readonly validator: ReadValidator | undefined;
  /** The batch takes no further request once a pass has lasted this long. */
  readonly passMs: number;
  readonly timeouts: { pausedMs(clock: "any"): number };
  readonly subscriberCounter: ReturnType<CoordinatorDependencies["subscriberCounter"]>;
}

/**
 * One attempt to run a batch and to prepare it in all of its shards, which is the first phase of two-phase commit. The
 * attempt changes no data until its commit record is logged.
 *
 * The attempt works in rounds. Each round makes one pass over the requests, using the cached rows, and then asks the
 * shards to confirm those rows and to send the missing ones. The rounds end when every request has run on confirmed
 * rows. If the first pass has had no miss and its rows are likely to be right, only the `prepare` confirms them.
 */
export class BatchAttempt {
  readonly batch: CrossShardBatch;
  /** The shards that may hold locks for this attempt, and so need a `finish`. */
  readonly shardsToFinish: Set<GroupId> = new Set();
  /** The replies that clients' sessions already have, by request index. These requests must not run. */
  readonly sessionReplies: Map<number, Reply> = new Map();
  /** The error of a message that would fail again however often it was sent. */
  rejection: ErrorReply | undefined;
  rounds = 0;
  /** The time spent running requests, as opposed to waiting for shards. */
  runningMs = 0;
  /** The highest log time that a shard has reported. */
  logTimeMs = 0;
  /** The shards in which a row has changed between two fetches of this attempt. */
  readonly #changedShards: Set<GroupId> = new Set();
  readonly #deps: BatchDependencies;
  readonly #shards: Participants;
  readonly #options: AttemptOptions;
  readonly #fetches: BatchFetches;
  readonly #startedMs: number;
  readonly #shardsHeardFrom: Set<GroupId> = new Set();
  /** Whether the first log time that some shard reported was ahead of the coordinator's clock. */
  #isClockBehind = false;
  #cooldownsMs = 0;

  constructor(
    deps: BatchDependencies,
    shards: Participants,
    requests: readonly BatchRequest[],
    options: AttemptOptions,
  ) {
    this.#deps = deps;
    this.#shards = shards;
    this.#options = options;
    this.#startedMs = deps.env.monotonicMs();
    this.batch = new CrossShardBatch(deps, requests, options.timeMs, options.id.counter);
    this.#fetches = new BatchFetches(deps, this.batch);
  }

  get wrongRows(): WrongRows {
    return this.#fetches.wrongRows;
  }

  get #elapsedMs(): number {
    return this.#deps.env.monotonicMs() - this.#startedMs;
  }

  get #isTooLarge(): boolean {
    return this.#deps.cache.bytes > this.#deps.cacheBytesMax;
  }

  *run(): Task<AttemptOutcome> {
    const eventClasses = this.#deps.scripts.events?.classes;
    const outcome = yield* this.#runRounds();
    if (outcome !== "prepared" && outcome !== "validated") return outcome;
    // This node may have learned only from the shards of a CONFIG SET that was acknowledged before the requests began.
    if (this.#deps.scripts.events?.classes !== eventClasses) return "failed";
    const { subscribers } = this.batch;
    if (!subscribers.isUsed) return outcome;
    const queries = subscribers.withoutSubscribers();
    if (subscribers.confirm(queries, yield* this.#count(queries))) return outcome;
    coverageProbe("coordinator: a channel has got its first subscriber");
    return "newSubscriber";
  }

  *#count(queries: readonly SubscriberQuery[]): Task<readonly number[]> {
    let result: readonly number[] | undefined;
    this.#options.subscriberCounter.count(queries, (counts) => {
      result = counts;
      this.#deps.env.requestIteration();
    });
    if (result === undefined) yield () => result !== undefined;
    return result as readonly number[];
  }

  *#runRounds(): Task<AttemptOutcome> {
    const { batch } = this;
    const { cache } = this.#deps;
    let smallRounds = 0;
    do {
      const bytesBefore = cache.bytes;
      const blockedMs = yield* this.#runPass();
      if (batch.thrown !== undefined) return "threw";
      if (this.rounds === 0 && this.#maySkipFetch()) {
        const outcome = yield* this.#endUnfetched();
        if (outcome !== undefined) return outcome;
      }
      this.rounds += 1;
      const isFetched = yield* this.#fetchRound();
      if (this.#isTooLarge) return "tooLarge";
      if (!isFetched) return this.rejection === undefined ? "failed" : "rejected";
      // The shards follow the coordinator to a new level, so the fetched rows may be too new for this attempt's rules.
      if (this.#deps.currentLevel() !== batch.context.level) return "failed";
      this.catchUpWithLogTime();
      if (!batch.isComplete && this.rounds >= BATCH_ROUNDS_MAX) batch.dropInvalidRequests();
      if (cache.bytes - bytesBefore < SMALL_ROUND_BYTES_MAX) smallRounds += 1;
      if (!batch.isComplete && this.#isTooSlow(smallRounds)) return "tooSlow";
      if (!batch.isComplete && blockedMs >= COOLDOWN_MS) yield* this.#coolDown();
    } while (!batch.isComplete);
    const verdict = yield* this.#validate();
    return verdict === "needsLog" ? yield* this.#prepare(false) : verdict;
  }

  /** Returns undefined if a batch of reads has to fetch after all. It holds no locks, so the attempt can go on. */
  *#endUnfetched(): Task<AttemptOutcome | undefined> {
    if (this.#validator === undefined) return yield* this.#prepare(true);
    const verdict = yield* this.#validate();
    const isWrong =
      verdict === "conflict" || verdict === "needsLog" || (verdict === "validated" && this.#isClockBehind);
    return isWrong ? undefined : verdict;
  }

  get #validator(): ReadValidator | undefined {
    const { validator } = this.#options;
    return this.shardsToFinish.size === 0 && validator?.mayValidate(this.batch) === true ? validator : undefined;
  }

  *#validate(): Task<AttemptOutcome | "needsLog"> {
    const validator = this.#validator;
    if (validator === undefined || validator.needsLogTime(this.batch)) return "needsLog";
    const verdict = yield* validator.validate(this.#options.id, this);
    return this.rejection === undefined ? verdict : "rejected";
  }

  #maySkipFetch(): boolean {
    const { batch } = this;
    if (!batch.isComplete || batch.scripts.lacksText || this.#isTooLarge) return false;
    return this.#options.fetchPolicy.trusts(batch, this.#deps.env.monotonicMs());
  }

  *yieldIfLarge(): Task<void> {
    if (this.batch.rows.used.length >= MANY_KEYS) yield () => true;
  }

  #isTooSlow(smallRounds: number): boolean {
    const msMax = smallRounds >= ROUNDS_BEFORE_TIMEOUT ? SMALL_ROUNDS_MS_MAX : LARGE_ROUNDS_MS_MAX;
    return (
      this.rounds >= ROUNDS_BEFORE_TIMEOUT &&
      this.#elapsedMs >= msMax + this.#cooldownsMs + this.#options.timeouts.pausedMs("any")
    );
  }

  sendAll(messages: readonly ShardMessage[]): Task<(Uint8Array | undefined)[]> {
    return this.#shards.sendAll(messages, (error) => {
      this.rejection = error;
    });
  }

  *#coolDown(): Task<void> {
    const untilMs = this.#elapsedMs + COOLDOWN_MS;
    this.#cooldownsMs += COOLDOWN_MS;
    yield () => this.#elapsedMs >= untilMs;
  }

  /** Returns the time since the pass has last yielded, for which it has blocked the node. */
  *#runPass(): Task<number> {
    const fromMs = this.#elapsedMs;
    let resumedMs = fromMs;
    for (const _ of this.batch.runPass(this.#options.passMs)) {
      yield () => true;
      resumedMs = this.#elapsedMs;
    }
    const untilMs = this.#elapsedMs;
    this.runningMs += untilMs - fromMs;
    yield* this.yieldIfLarge();
    return untilMs - resumedMs;
  }

  /**
   * Advances the batch's time to the highest log time of a shard, and runs all requests again, if the batch's time is
   * too old. That is so if the coordinator's clock is behind, or if a key that the batch has read has expired by that
   * log time. A shard may already have told its clients that such a key is gone.
   */
  catchUpWithLogTime(): void {
    const { batch, logTimeMs } = this;
    if (!this.#isClockBehind && batch.validUntilMs > logTimeMs) return;
    coverageProbe("coordinator: batch catches up with a shard's log time");
    this.#isClockBehind = false;
    batch.timeMs = logTimeMs;
    batch.invalidateFrom(0);
  }

  noteLogTime(group: GroupId, logTimeMs: number): void {
    this.logTimeMs = Math.max(this.logTimeMs, logTimeMs);
    if (this.#shardsHeardFrom.has(group)) return;
    this.#shardsHeardFrom.add(group);
    if (logTimeMs <= this.batch.timeMs + this.#elapsedMs + 1) return;
    this.#isClockBehind = true;
    // A batch without a fetch would learn that only from the votes, and be aborted.
    this.#distrust(group);
  }

  /** Confirms or fetches everything that the last pass has used. Returns false if a shard fails or memory runs out. */
  *#fetchRound(): Task<boolean> {
    const { subscribers } = this.batch;
    if (!subscribers.isUsed) return yield* this.#fetchFromShards();
    const queries = subscribers.missing();
    const counting = startTask(this.#count(queries));
    if (!(yield* this.#fetchFromShards())) return false;
    subscribers.accept(queries, yield* counting);
    return true;
  }

  *#fetchFromShards(): Task<boolean> {
    if (this.rounds === 1 && !(yield* this.#shards.awaitFinishes())) return false;
    const { wholeKeyspace } = this.batch;
    const { databasesToList: listed, slotsToList } = wholeKeyspace;
    if (listed !== undefined) {
      coverageProbe("coordinator: locks all shards");
      const { all } = this.#shards;
      const replies = yield* this.#lock(
        all.map((group) => [group, { isWholeShard: true, listed, slotsToList, keys: [] }]),
      );
      if (replies === undefined) return false;
      wholeKeyspace.acceptLockReplies(all, replies);
    }
    if (!(yield* this.#fetchLibraries())) return false;
    this.#fetches.beginRound(this.rounds);
    for (let fetches = this.#fetches.nextFetches(); fetches.length > 0; fetches = this.#fetches.nextFetches()) {
      if (this.#isTooLarge || !(yield* this.#lockKeys(fetches)) || !(yield* this.#fetch(fetches))) return false;
    }
    return true;
  }

  /**
   * Fetches the function libraries, if a request needs them. The message is a `lock` without keys, because a `lock`
   * goes through the shard's log, so that its reply cannot be stale.
   */
  *#fetchLibraries(): Task<boolean> {
    const { libraries } = this.batch;
    if (libraries.shardToAsk === undefined) return true;
    coverageProbe("coordinator: fetches the function libraries");
    const replies = yield* this.#lock([[libraries.shardToAsk, { ...keysLock([]), wantsLibraries: true }]]);
    const update = replies?.[0]?.libraries;
    if (update !== undefined) libraries.acceptLibraries(update);
    return update !== undefined;
  }

  /** Requests that have met another writer always lock, so that a steady writer cannot starve them. */
  locksBeforeFetch(group: GroupId): boolean {
    return this.#options.locksFirst || this.#changedShards.has(group) || this.#shards.needsEarlyLocks(group);
  }

  /** Locks the keys that are about to be fetched, where a conflict is likely. Returns false if a shard fails. */
  *#lockKeys(fetches: readonly ShardFetch[]): Task<boolean> {
    if (this.batch.wholeKeyspace.isLocked) return true;
    const locks = fetches
      .filter(({ group, cachedKeys }) => cachedKeys.length > 0 && this.locksBeforeFetch(group))
      .map(({ group, message }) => [group, keysLock(message.keys)] as const);
    if (locks.length > 0) coverageProbe("coordinator: locks before it fetches");
    return (yield* this.#lock(locks)) !== undefined;
  }

  *#lock(locks: readonly (readonly [GroupId, Omit<Lock, "batch">])[]): Task<LockReply[] | undefined> {
    const messages = locks.map(([group, lock]) => {
      this.shardsToFinish.add(group);
      return { group, spec: LOCK, args: [LOCK_CODEC.encode({ ...lock, batch: this.#options.id })] };
    });
    const encoded = yield* this.sendAll(messages);
    const replies: LockReply[] = [];
    for (const [at, { group }] of messages.entries()) {
      const bytes = encoded[at];
      if (bytes === undefined) return undefined;
      const reply = LOCK_REPLY_CODEC.decode(bytes);
      this.noteLogTime(group, reply.logTimeMs);
      replies.push(reply);
    }
    return replies;
  }

  *#fetch(fetches: readonly ShardFetch[]): Task<boolean> {
    const messages = fetches.map(({ group, message }) => ({ group, spec: FETCH, args: [FETCH_CODEC.encode(message)] }));
    const encoded = yield* this.sendAll(messages);
    for (const [at, fetch] of fetches.entries()) {
      const bytes = encoded[at];
      if (bytes === undefined) return false;
      const reply = FETCH_REPLY_CODEC.decode(bytes);
      this.noteLogTime(fetch.group, reply.logTimeMs);
      if (this.#fetches.acceptReply(fetch, reply)) continue;
      this.#changedShards.add(fetch.group);
      this.#shards.markContended(fetch.group);
    }
    return true;
  }

  /** Encodes a `prepare`. Its keyspace notifications are replaced by a mark if they would make the message too large. */
  #encodePrepare(prepare: Prepare): Uint8Array {
    const bytes = PREPARE_CODEC.encode(prepare);
    const { events = [], ...changes } = prepare.changes;
    if (bytes.length <= MESSAGE_BYTES_MAX || events.length === 0) return bytes;
    this.#deps.scripts.events?.send([], events.length);
    const mark = rulesAt(this.#deps.currentLevel()).checksKeyEvents ? [LOSS_MARK] : undefined;
    return PREPARE_CODEC.encode({ ...prepare, changes: { ...changes, events: mark } });
  }

  /** Sends each shard its part of the batch, and collects the votes. */
  *#prepare(isUnfetched: boolean): Task<AttemptOutcome> {
    if (isUnfetched) coverageProbe("coordinator: batch skips its fetch");
    const { timeMs, validUntilMs } = this.batch;
    yield* this.yieldIfLarge();
    const parts = [...splitByShard(this.#deps, this.batch)];
    const messages: ShardMessage[] = [];
    for (const [group, { reads, assumedScripts, changes, mayGrow }] of parts) {
      yield* this.yieldIfLarge();
      this.shardsToFinish.add(group);
      this.#shards.notePrepare(group, isUnfetched);
      const unfetched = isUnfetched
        ? { previous: this.#shards.lastCommitOf(group), scripts: assumedScripts }
        : undefined;
      const bytes = this.#encodePrepare({ batch: this.#options.id, timeMs, validUntilMs, reads, changes, unfetched });
      messages.push({ group, spec: mayGrow ? PREPARE_DENY_OOM : PREPARE, args: [bytes] });
    }
    const encoded = yield* this.sendAll(messages);
    let outcome: AttemptOutcome = "prepared";
    for (const [at, [group, { replyRequestIndexes }]] of parts.entries()) {
      const bytes = encoded[at];
      const vote = bytes && VOTE_CODEC.decode(bytes);
      if (vote?.logTimeMs !== undefined) this.noteLogTime(group, vote.logTimeMs);
      if (vote?.isYes === true && !(isUnfetched && this.#isClockBehind)) continue;
      for (const { index, reply } of vote?.answered ?? [])
        this.sessionReplies.set(replyRequestIndexes[index] as number, reply);
      // A shard votes no either because a session already has a reply, or because of a conflict.
      const isWrong = vote?.answered.length === 0;
      // Without a fetch, the other writer may be long gone, so the retry needs no locks.
      if (isWrong && isUnfetched) {
        coverageProbe("coordinator: batch should have fetched");
        this.#distrust(group);
      }
      const isConflict = isWrong && !isUnfetched;
      if (isConflict) this.#shards.markContended(group);
      if (outcome !== "conflict") outcome = isConflict ? "conflict" : "failed";
    }
    return this.rejection === undefined ? outcome : "rejected";
  }

  /** Makes the next batches fetch all their rows from this shard. */
  #distrust(group: GroupId): void {
    this.wrongRows.staleShards.add(group);
    this.wrongRows.wronglyGuessedShards.add(group);
  }
}

const keysLock = (keys: readonly SlotKey[]): Omit<Lock, "batch"> => ({ keys, isWholeShard: false, listed: [] });
