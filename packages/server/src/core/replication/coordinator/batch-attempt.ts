import { COORDINATED_MS_MAX, coverageProbe, type GroupId } from "../../base/index.ts";
import type { ErrorReply, Reply } from "../../execution/commands/index.ts";
import {
  type BatchDependencies,
  BatchFetches,
  type BatchRequest,
  CrossShardBatch,
  type ShardFetch,
  splitByShard,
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
  PREPARE_GROWING,
  type Prepare,
  type SlotKey,
  VOTE_CODEC,
} from "../../execution/state-machine/index.ts";
import { MESSAGE_BYTES_MAX, type Participants, type ShardMessage } from "./participants.ts";
import type { Task } from "./tasks.ts";

/** After this many rounds a batch is cut behind its valid requests, so that they do not wait for the others. */
const BATCH_ROUNDS_MAX = 4;
/**
 * A single request holds up all other cross-shard requests. So it fails when it has needed this many small rounds and
 * this much time. Rounds that fetch more are limited by the batch's memory, and by a time that lets the others still run.
 */
const REQUEST_ROUNDS_MIN = 16;
const SMALL_ROUND_BYTES_MAX: number = 256 * 1024;
const SMALL_ROUNDS_MS_MAX = 5_000;
const ROUNDS_MS_MAX: number = COORDINATED_MS_MAX / 2;

/**
 * How an attempt has ended before its decision.
 * - `prepared`: all participants have voted yes.
 * - `conflict`: another writer has changed something that the batch has read.
 * - `failed`: a shard has not answered, or clients' sessions have answered some requests.
 * - `tooLarge`, `tooSlow`: the batch has exceeded its memory, or its first request has needed too many rounds.
 * - `rejected`: a shard or the coordinator's group cannot take a message of the batch (`Attempt.rejection`).
 */
export type AttemptOutcome = "prepared" | "conflict" | "failed" | "tooLarge" | "tooSlow" | "rejected";

export interface AttemptOptions {
  readonly id: BatchId;
  readonly timeMs: number;
  /** Lock all keys before fetching them, because the previous attempt had a conflict. */
  readonly locksFirst: boolean;
  /** The batch takes no further request once a pass has lasted this long. */
  readonly passMs: number;
  /** Time limits are extended by this much, because a node was busy with a long command. */
  readonly busy: { readonly graceMs: number } | undefined;
}

/** One attempt to execute a batch and prepare it in all its shards. It has no effect until it is decided. */
export class BatchAttempt {
  readonly batch: CrossShardBatch;
  /** The shards that may hold locks for this attempt, and so need a `finish`. */
  readonly shardsToFinish: Set<GroupId> = new Set();
  /** The final replies that clients' sessions have given instead of letting the requests run, by request index. */
  readonly sessionReplies: Map<number, Reply> = new Map();
  /** The error that a message of the batch would get however often it was sent. */
  rejection: ErrorReply | undefined;
  rounds = 0;
  /** The time that the passes have taken. */
  runningMs = 0;
  /** The highest log time that a shard has reported. */
  logTimeMs = 0;
  readonly #deps: BatchDependencies;
  readonly #shards: Participants;
  readonly #options: AttemptOptions;
  readonly #fetches: BatchFetches;
  readonly #startedMs: number;
  readonly #shardsHeardFrom: Set<GroupId> = new Set();
  /** A shard's log time was ahead of the coordinator's clock when the batch first reached it. */
  #isClockBehind = false;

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
    this.batch = new CrossShardBatch(deps, requests, options.timeMs);
    this.#fetches = new BatchFetches(deps, this.batch, options.id.counter);
  }

  get #elapsedMs(): number {
    return this.#deps.env.monotonicMs() - this.#startedMs;
  }

  get #isTooLarge(): boolean {
    return this.#deps.cache.bytes > this.#deps.cacheBytesMax;
  }

  *run(): Task<AttemptOutcome> {
    const { batch } = this;
    const { cache } = this.#deps;
    let smallRounds = 0;
    do {
      const bytesBefore = cache.bytes;
      yield* this.#runPass();
      this.rounds += 1;
      const isFetched = yield* this.#fetchRound();
      if (this.#isTooLarge) return "tooLarge";
      if (!isFetched) return this.rejection === undefined ? "failed" : "rejected";
      this.catchUpWithLogTime();
      if (!batch.isComplete && this.rounds >= BATCH_ROUNDS_MAX) batch.dropInvalidRequests();
      if (cache.bytes - bytesBefore < SMALL_ROUND_BYTES_MAX) smallRounds += 1;
      if (!batch.isComplete && this.#isTooSlow(smallRounds)) return "tooSlow";
    } while (!batch.isComplete);
    return yield* this.#prepare();
  }

  #isTooSlow(smallRounds: number): boolean {
    const msMax = smallRounds >= REQUEST_ROUNDS_MIN ? SMALL_ROUNDS_MS_MAX : ROUNDS_MS_MAX;
    return this.rounds >= REQUEST_ROUNDS_MIN && this.#elapsedMs >= msMax + (this.#options.busy?.graceMs ?? 0);
  }

  #sendAll(calls: readonly ShardMessage[]): Task<(Uint8Array | undefined)[]> {
    return this.#shards.sendAll(calls, (error) => {
      this.rejection = error;
    });
  }

  *#runPass(): Task<void> {
    const fromMs = this.#elapsedMs;
    for (const _ of this.batch.runPass(this.#options.passMs)) yield () => true;
    this.runningMs += this.#elapsedMs - fromMs;
  }

  /** Runs the batch again at a later time if a shard may already have shown clients a later state. */
  catchUpWithLogTime(): void {
    const { batch, logTimeMs } = this;
    if (!this.#isClockBehind && batch.results.every(({ validUntilMs }) => validUntilMs > logTimeMs)) return;
    coverageProbe("coordinator: batch follows a shard's log time");
    this.#isClockBehind = false;
    batch.timeMs = logTimeMs;
    batch.invalidateFrom(0);
  }

  #noteLogTime(group: GroupId, logTimeMs: number): void {
    this.logTimeMs = Math.max(this.logTimeMs, logTimeMs);
    if (this.#shardsHeardFrom.has(group)) return;
    this.#shardsHeardFrom.add(group);
    this.#isClockBehind ||= logTimeMs > this.batch.timeMs + this.#elapsedMs + 1;
  }

  /** Confirms or fetches everything that the last pass has used. Returns false if a shard has failed. */
  *#fetchRound(): Task<boolean> {
    const { whole } = this.batch;
    const listed = whole.databasesToList;
    if (listed !== undefined) {
      coverageProbe("coordinator: locks all shards");
      const { all } = this.#shards;
      const replies = yield* this.#lock(all.map((group) => [group, { isWholeShard: true, listed, keys: [] }]));
      if (replies === undefined) return false;
      whole.acceptLockReplies(all, replies);
    }
    if (!(yield* this.#fetchLibraries())) return false;
    this.#fetches.beginRound(this.rounds);
    for (let fetches = this.#fetches.nextFetches(); fetches.length > 0; fetches = this.#fetches.nextFetches()) {
      if (this.#isTooLarge || !(yield* this.#lockKeys(fetches)) || !(yield* this.#fetch(fetches))) return false;
    }
    return true;
  }

  /** A lock of no keys asks for them, because its reply comes from the shard's log and so cannot be outdated. */
  *#fetchLibraries(): Task<boolean> {
    const { libraries } = this.batch;
    if (libraries.shardToAsk === undefined) return true;
    coverageProbe("coordinator: fetches the function libraries");
    const replies = yield* this.#lock([[libraries.shardToAsk, { ...keysLock([]), wantsLibraries: true }]]);
    const all = replies?.[0]?.libraries;
    if (all !== undefined) libraries.acceptLibraries(all);
    return all !== undefined;
  }

  *#lockKeys(fetches: readonly ShardFetch[]): Task<boolean> {
    if (this.batch.whole.isLocked) return true;
    const locks = fetches
      .filter(
        ({ group, cachedKeys }) =>
          cachedKeys.length > 0 && (this.#options.locksFirst || this.#shards.isContended(group)),
      )
      .map(({ group, message }) => [group, keysLock(message.keys)] as const);
    if (locks.length > 0) coverageProbe("coordinator: locks before it fetches");
    return (yield* this.#lock(locks)) !== undefined;
  }

  *#lock(locks: readonly (readonly [GroupId, Omit<Lock, "batch">])[]): Task<LockReply[] | undefined> {
    const calls = locks.map(([group, lock]) => {
      this.shardsToFinish.add(group);
      return { group, spec: LOCK, args: [LOCK_CODEC.encode({ ...lock, batch: this.#options.id })] };
    });
    const encoded = yield* this.#sendAll(calls);
    const replies: LockReply[] = [];
    for (const [at, { group }] of calls.entries()) {
      const bytes = encoded[at];
      if (bytes === undefined) return undefined;
      const reply = LOCK_REPLY_CODEC.decode(bytes);
      this.#noteLogTime(group, reply.logTimeMs);
      replies.push(reply);
    }
    return replies;
  }

  *#fetch(fetches: readonly ShardFetch[]): Task<boolean> {
    const calls = fetches.map(({ group, message }) => ({ group, spec: FETCH, args: [FETCH_CODEC.encode(message)] }));
    const encoded = yield* this.#sendAll(calls);
    for (const [at, fetch] of fetches.entries()) {
      const bytes = encoded[at];
      if (bytes === undefined) return false;
      const reply = FETCH_REPLY_CODEC.decode(bytes);
      this.#noteLogTime(fetch.group, reply.logTimeMs);
      if (!this.#fetches.acceptReply(fetch, reply)) this.#shards.markContended(fetch.group);
    }
    return true;
  }

  /** Keyspace events are dropped if the message has no room for them. */
  #encodePrepare(prepare: Prepare): Uint8Array {
    const bytes = PREPARE_CODEC.encode(prepare);
    const { events = [], ...changes } = prepare.changes;
    if (bytes.length <= MESSAGE_BYTES_MAX || events.length === 0) return bytes;
    this.#deps.scripts.events?.send([], events.length);
    return PREPARE_CODEC.encode({ ...prepare, changes });
  }

  *#prepare(): Task<AttemptOutcome> {
    const { timeMs, results } = this.batch;
    const validUntilMs = results.reduce((untilMs, one) => Math.min(untilMs, one.validUntilMs), Number.MAX_SAFE_INTEGER);
    const parts = [...splitByShard(this.#deps, this.batch)];
    const calls = parts.map(([group, { reads, changes, mayGrow }]) => {
      this.shardsToFinish.add(group);
      const bytes = this.#encodePrepare({ batch: this.#options.id, timeMs, validUntilMs, reads, changes });
      return { group, spec: mayGrow ? PREPARE_GROWING : PREPARE, args: [bytes] };
    });
    const encoded = yield* this.#sendAll(calls);
    let outcome: AttemptOutcome = "prepared";
    for (const [at, [group, { replyRequestIndexes }]] of parts.entries()) {
      const bytes = encoded[at];
      const vote = bytes && VOTE_CODEC.decode(bytes);
      if (vote?.isYes === true) continue;
      for (const { index, reply } of vote?.answered ?? [])
        this.sessionReplies.set(replyRequestIndexes[index] as number, reply);
      const isConflict = vote?.answered.length === 0;
      if (isConflict) this.#shards.markContended(group);
      if (outcome !== "conflict") outcome = isConflict ? "conflict" : "failed";
    }
    return this.rejection === undefined ? outcome : "rejected";
  }
}

const keysLock = (keys: readonly SlotKey[]): Omit<Lock, "batch"> => ({ keys, isWholeShard: false, listed: [] });
