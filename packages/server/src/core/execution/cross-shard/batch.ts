import {
  assert,
  coverageProbe,
  type GroupId,
  type Level,
  META_GROUP,
  MIB,
  rulesAt,
  twoPhaseCommitWorkOf,
  withMultiSlotFlag,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  ABORTED,
  CONFLICT,
  type CommandSpec,
  type ErrorReply,
  err,
  errorReply,
  isExec,
  isKnownToAddData,
  isLoggedRead,
  isReadOverLimits,
  isWrite,
  READ_ONLY,
  RETHROW,
  type Reply,
  recorderFor,
  replyBytes,
  runCommand,
  SET_FENCE,
  suspensionSteps,
  withLossMark,
} from "../commands/index.ts";
import { ScriptClock, type ScriptDependencies, type ScriptEffect, ShardScripts } from "../scripting/index.ts";
import {
  boundedReadLimitsOf,
  type CommandLimits,
  NO_PIPELINE,
  NO_WRITER,
  runBoundedRead,
  runBoundedWrite,
} from "../state-machine/index.ts";
import { BatchContext } from "./batch-context.ts";
import { BatchLibraries, type LibraryCache } from "./batch-libraries.ts";
import { BatchRows } from "./batch-rows.ts";
import { BatchScripts, type ScriptTextCache } from "./batch-scripts.ts";
import { BatchSubscribers } from "./batch-subscribers.ts";
import { type EscalatedPipelines, endsPipeline, isBoundedRead, isBoundedWrite } from "./escalated-pipelines.ts";
import type { RemoteRowCache } from "./remote-row-cache.ts";
import { type BatchRequest, type RequestResult, RunningRequest, type Shards } from "./types.ts";
import { UndoLog } from "./undo-log.ts";
import { WholeKeyspace } from "./whole-keyspace.ts";

/** A batch takes no further request once its writes and replies have this size. */
const BATCH_BYTES_TARGET: number = 4 * MIB;
/** A pass yields between two requests when it has run for this long, so that the node can do its other work. */
const SLICE_MS = 20;
/** The most that one request may write. Each shard holds its part in memory between `prepare` and `finish`. */
const CROSS_SHARD_WRITE_BYTES_MAX: number = 256 * MIB;
/**
 * Until they are committed, the rows that a batch writes have versions from this number on. No shard ever assigns such
 * a version, so a later transaction in the same batch sees that its watched key has changed.
 */
const FIRST_BATCH_VERSION: number = 2 ** 52;
/** A request stops guessing that uncached keys do not exist when this many of its runs have guessed wrongly. */
const WRONG_GUESSES_MAX = 4;
/**
 * When this many runs of a request have used a stale row, each such run is followed by one that uses only confirmed
 * rows. A request that stops at its first stale row, as the check of watched keys does, would otherwise need a round
 * for each of them. The other runs still use the cache, because without it a chain of keys needs a round for each key.
 */
const STALE_RUNS_MAX = 4;
/**
 * A script's run ends after this many cache misses, even if its budget for speculative work would allow more. If the
 * last pass has used more keys, their number is the limit. With a fixed one, a long loop would do quadratic work.
 */
const SCRIPT_MISSES_MAX = 65_536;

const WRITES_TOO_LARGE = err(
  `a request over several shards may write ${CROSS_SHARD_WRITE_BYTES_MAX} bytes, including its reply and messages; nothing was done. Give its keys one hash tag, or write less at once.`,
);
const shardDown = (group: GroupId): ErrorReply =>
  errorReply(
    "CLUSTERDOWN",
    `The request needs ${group === META_GROUP ? "a shard" : `shard ${group}`}, which does not answer; it had no effect`,
  );

const ADMINISTRATIVE: ReadonlySet<number> = new Set(
  [SET_FENCE, ...Object.values(suspensionSteps)].map(({ opcode }) => opcode),
);

const NO_EFFECTS: readonly ScriptEffect[] = [];
const NO_SHARDS: readonly GroupId[] = [];

export interface BatchDependencies {
  readonly env: Env;
  readonly shards: Shards;
  readonly cache: RemoteRowCache;
  readonly textCache: ScriptTextCache;
  readonly libraryCache: LibraryCache;
  /** The size to which `cache` may grow during a batch. */
  readonly cacheBytesMax: number;
  /** Defaults to the production limit of `AbsentKeyBudget`. */
  readonly absentKeysMax?: number | undefined;
  /** The format level of the coordinator's group. A batch follows the rules of the level at which it began. */
  currentLevel(): Level;
  readonly dataSize?: { readonly isFull: boolean } | undefined;
  readonly limits: CommandLimits;
  readonly escalatedPipelines: EscalatedPipelines;
  readonly scripts: ScriptDependencies;
  readonly valueIds: { next: number };
  /** The state of the coordinator's group. It must have the commit records of all earlier batches. */
  readonly decisions: { readonly scriptTimeUs: number };
}

/** The state of a batch just before one of its requests ran. */
interface Savepoint {
  readonly undoLength: number;
  readonly writtenBytes: number;
  readonly replyBytes: number;
  readonly scriptTimeUs: number;
}

/**
 * Runs the requests of one batch in order, on cached rows. The caller alternates between `runPass` and fetching, until
 * the batch `isComplete`.
 *
 * A result becomes invalid if its request has had a cache miss, or has used a row that turns out to be stale. All later
 * results are then invalid too, and the next pass starts at the first invalid one. A pass does not stop at a cache
 * miss, so that one round of fetches can get the missing rows of all requests.
 */
export class CrossShardBatch {
  readonly rows: BatchRows;
  readonly wholeKeyspace: WholeKeyspace;
  readonly scripts: BatchScripts;
  readonly libraries: BatchLibraries;
  readonly subscribers: BatchSubscribers;
  readonly context: BatchContext;
  /** The batch may drop requests from the end of this list. The caller leaves those for the next batch. */
  readonly requests: BatchRequest[];
  readonly results: RequestResult[] = [];
  /** A number that no earlier attempt at a batch has had, so that no cached row counts as confirmed at first. */
  readonly attempt: number;
  /** The time by which all requests decide whether a key has expired. */
  timeMs: number;
  /** The first `validCount` results are valid, provided that the shards confirm the rows that they are based on. */
  validCount = 0;
  /**
   * Set if a request has thrown an exception. The undo log may then be incomplete, so the caller must discard the batch
   * and the cached rows.
   */
  thrown: { readonly index: number; readonly reply: ErrorReply } | undefined;
  readonly #deps: BatchDependencies;
  readonly #undo: UndoLog = new UndoLog();
  readonly #running: RunningRequest;
  readonly #scriptRunner: ShardScripts;
  readonly #savepoints: Savepoint[] = [];
  /** For each request, the number of passes that have had to start at it because it had guessed wrongly. */
  readonly #wrongGuessCounts: number[] = [];
  /** The requests that have guessed wrongly in the last pass. */
  readonly #guessedWrongly: Set<number> = new Set();
  /** For each request, the number of passes that have had to start at it because it had used a stale row. */
  readonly #staleRunCounts: number[] = [];
  /** The requests that have used a stale row in the last pass. */
  readonly #usedStaleRow: Set<number> = new Set();
  /** The index at which each pipeline has been escalated in this batch. */
  readonly #pipelineEnds: Map<number, number> = new Map();
  #replyBytes = 0;
  #scriptMissesMax = SCRIPT_MISSES_MAX;

  constructor(deps: BatchDependencies, requests: readonly BatchRequest[], timeMs: number, attempt: number) {
    this.#running = new RunningRequest(deps.absentKeysMax);
    this.requests = [...requests];
    this.subscribers = new BatchSubscribers(this.#running, this.requests);
    const shared = { ...deps, attempt, running: this.#running, undo: this.#undo, subscribers: this.subscribers };
    this.#deps = deps;
    this.timeMs = timeMs;
    this.attempt = attempt;
    this.rows = new BatchRows(shared);
    this.wholeKeyspace = new WholeKeyspace(this.rows, deps.shards, this.#running);
    this.scripts = new BatchScripts({ ...shared, wholeKeyspace: this.wholeKeyspace });
    this.libraries = new BatchLibraries({ ...shared, wholeKeyspace: this.wholeKeyspace });
    // To a script, the coordinator is a single shard that owns all slots.
    this.#scriptRunner = new ShardScripts(
      { ...deps.scripts, shardOf: () => 0 as GroupId },
      this.scripts,
      this.libraries,
      new ScriptClock("coordinator"),
    );
    this.#scriptRunner.clock.lastUs = deps.decisions.scriptTimeUs;
    this.context = new BatchContext(
      { ...shared, rows: this.rows, wholeKeyspace: this.wholeKeyspace, libraries: this.libraries },
      this.#scriptRunner,
    );
  }

  get isComplete(): boolean {
    return this.validCount === this.requests.length;
  }

  /** The earliest expiry time of the unexpired keys and hash fields that the requests have seen. */
  get validUntilMs(): number {
    const fieldExpiryMs = this.rows.nextFieldExpiryAfter(this.timeMs);
    return this.results.reduce((untilMs, one) => Math.min(untilMs, one.validUntilMs), fieldExpiryMs);
  }

  /** The last time that a script of the batch has read, if any has. */
  get scriptTimeUs(): number | undefined {
    const { lastUs } = this.#scriptRunner.clock;
    return lastUs === this.#deps.decisions.scriptTimeUs ? undefined : lastUs;
  }

  invalidateFrom(index: number): void {
    this.validCount = Math.min(this.validCount, index);
  }

  /** Records that a key exists although the request has guessed that it does not. */
  noteWrongGuess(index: number): void {
    this.#guessedWrongly.add(index);
  }

  /** Records that the request has used a row that had changed since an earlier batch cached it. */
  noteStaleRow(index: number): void {
    this.#usedStaleRow.add(index);
  }

  /**
   * Runs the requests from the first one without a valid result. The remaining requests are dropped when the batch is
   * full, or when the pass has lasted `passMs`. The generator yields whenever the caller should let other work run.
   */
  *runPass(passMs: number): Generator<void, void, void> {
    const { env } = this.#deps;
    const untilMs = env.monotonicMs() + passMs;
    let pauseAtMs = env.monotonicMs() + SLICE_MS;
    const first = this.validCount;
    this.#rollBackTo(first);
    if (this.#guessedWrongly.has(first)) this.#wrongGuessCounts[first] = (this.#wrongGuessCounts[first] ?? 0) + 1;
    this.#guessedWrongly.clear();
    const wasStale = this.#usedStaleRow.has(first);
    if (wasStale) this.#staleRunCounts[first] = (this.#staleRunCounts[first] ?? 0) + 1;
    this.#usedStaleRow.clear();
    const isOftenStale = wasStale && (this.#staleRunCounts[first] ?? 0) >= STALE_RUNS_MAX;
    this.validCount = this.requests.length;
    this.#running.isPassSpeculative = false;
    this.rows.beginPass();
    for (let index = first; index < this.requests.length; index += 1) {
      if (env.monotonicMs() >= pauseAtMs) {
        yield;
        pauseAtMs = env.monotonicMs() + SLICE_MS;
      }
      this.#running.mayGuess = (this.#wrongGuessCounts[index] ?? 0) < WRONG_GUESSES_MAX;
      this.#running.needsConfirmedRows = isOftenStale && index === first;
      try {
        const [request, result] = [this.requests[index] as BatchRequest, this.#runRequest(index)];
        this.results.push(result);
        if (endsPipeline(request, result)) this.#pipelineEnds.set(request.pipelineId as number, index);
      } catch (error) {
        return this.#fail(index, error);
      }
      const isFull = this.rows.writtenBytes + this.#replyBytes >= BATCH_BYTES_TARGET || env.monotonicMs() >= untilMs;
      if (this.context.needsNextBatch) this.#dropRequestsFrom(index);
      else if (isFull || this.context.endsBatch || this.subscribers.isFull) this.requests.length = index + 1;
    }
    this.invalidateFrom(this.requests.length);
    this.#scriptMissesMax = Math.max(SCRIPT_MISSES_MAX, this.rows.used.length);
  }

  #dropRequestsFrom(index: number): void {
    this.context.needsNextBatch = false;
    this.#rollBackTo(index);
    this.requests.length = index;
  }

  #fail(index: number, error: unknown): void {
    const { spec, fixedReply } = this.requests[index] as BatchRequest;
    // Such a request has not run, so the fault is the batch's own, and every later attempt would meet it again.
    if (fixedReply !== undefined) throw error;
    const { exceptions = RETHROW } = this.#deps.scripts;
    this.thrown = { index, reply: exceptions.contain(error, "coordinator", spec.name) };
  }

  /** Drops the requests without a valid result. The batch's first request always stays. */
  dropInvalidRequests(): void {
    coverageProbe("coordinator: requests dropped from a batch");
    this.#rollBackTo(this.validCount);
    this.requests.length = Math.max(this.validCount, 1);
  }

  /**
   * Call this before a loop over all keys of the batch. If the loop will be long, the node tells its peers that it is
   * busy, so that they do not start an election.
   */
  reportWork(): void {
    this.context.meter.add(twoPhaseCommitWorkOf(this.rows.used.length + this.rows.written.size));
  }

  /** Must be called when the batch has ended, whatever its outcome. */
  close(): void {
    this.reportWork();
    this.#deps.cache.markUsed(this.rows.used);
    this.rows.forgetUsesFrom(0);
  }

  #rollBackTo(index: number): void {
    this.#undoWritesFrom(index);
    this.rows.forgetUsesFrom(index);
    this.subscribers.forgetUsesFrom(index);
    this.results.length = index;
    this.#savepoints.length = index;
    for (const [pipelineId, end] of this.#pipelineEnds) if (end >= index) this.#pipelineEnds.delete(pipelineId);
  }

  #undoWritesFrom(index: number): void {
    const savepoint = this.#savepoints[index];
    if (savepoint === undefined) return;
    this.#undo.rollBack(savepoint.undoLength);
    this.rows.writtenBytes = savepoint.writtenBytes;
    this.#replyBytes = savepoint.replyBytes;
    // A script that names a key by the time must ask for the same key in the next pass.
    this.#scriptRunner.clock.lastUs = savepoint.scriptTimeUs;
  }

  #runRequest(index: number): RequestResult {
    const { shards } = this.#deps;
    const request = this.requests[index] as BatchRequest;
    const running = this.#running;
    const { writtenBytes } = this.rows;
    this.#savepoints[index] = {
      undoLength: this.#undo.length,
      writtenBytes,
      replyBytes: this.#replyBytes,
      scriptTimeUs: this.#scriptRunner.clock.lastUs,
    };
    running.begin(index, shards.shardOf(request.slot), FIRST_BATCH_VERSION + request.seed);
    if (shards.isDown(running.homeShard)) {
      // The shard cannot store a reply in the client's session, so another copy of the write may still run. Only
      // CLUSTERDOWN tells the sender that the error concerns just this attempt.
      const fixedReply = request.clientSessionHeader === undefined ? request.fixedReply : undefined;
      return this.#undoAndReply(
        fixedReply ?? shards.downErrorOf?.(running.homeShard) ?? shardDown(running.homeShard),
        false,
      );
    }
    if (request.fixedReply !== undefined) return this.#undoAndReply(request.fixedReply, true);
    if (this.#followsEscalatedRead(request)) {
      coverageProbe("pipeline: coordinator escalates a later request");
      return this.#undoAndReply(CONFLICT, true);
    }
    if (this.isFencedOff(request.spec)) return this.#undoAndReply(READ_ONLY, true);

    const reply = this.#execute(request);
    if (running.downShard !== undefined) {
      coverageProbe("coordinator: request needs a shard that is down");
      this.rows.forgetUsesFrom(index);
      return this.#undoAndReply(shards.downErrorOf?.(running.downShard) ?? shardDown(running.downShard), false);
    }
    if (running.hasTooManyAbsentKeys) {
      // A limit's error needs no validation, so the shards do not have to log and lock all those keys.
      this.rows.forgetUsesFrom(index);
      return this.#undoAndReply(running.absentKeys.error, true);
    }
    if (running.hasMissed) {
      running.isPassSpeculative = true;
      this.invalidateFrom(index);
    }
    if (reply === ABORTED) return this.#undoAndReply(running.hasMissed ? NOT_RUN : this.#abortError(), true);
    if (isReadOverLimits(reply)) return this.#undoAndReply(reply, true);
    const bytes = replyBytes(reply);
    const { events } = this.context;
    // The commit record has the reply of a write, for retries, and the messages of scripts. So both count as written.
    const published = this.#scriptRunner.publishedBytes;
    const written = this.rows.writtenBytes - writtenBytes + published + (isWrite(request.spec) ? bytes : 0);
    const rejection = written > CROSS_SHARD_WRITE_BYTES_MAX ? WRITES_TOO_LARGE : this.#diskFullError();
    if (rejection !== undefined) return this.#undoAndReply(rejection, true);
    // A transaction that does not reply with an array was aborted, and must have no effect.
    if (isExec(request.spec) && reply.type !== "array") return this.#undoAndReply(reply, true);
    this.#replyBytes += bytes + published;
    // Keyspace notifications count towards the batch's size, but not towards the request's limit. They have their own.
    this.rows.writtenBytes += events?.bytes ?? 0;
    const effects = this.#scriptRunner.ran ? this.#scriptRunner.commit() : NO_EFFECTS;
    if (events !== undefined && events.dropped > 0) this.#deps.scripts.events?.send([], events.dropped);
    const hasReads = isExec(request.spec) || !isWrite(request.spec) || isLoggedRead(request.spec);
    return {
      reply,
      effects,
      events: events && withLossMark(events.list, rulesAt(this.context.level).checksKeyEvents ? events.dropped : 0),
      keyHits: hasReads ? this.context.keyHits : 0,
      keyMisses: hasReads ? this.context.keyMisses : 0,
      growingShards: running.addsData ? [...running.writtenShards] : NO_SHARDS,
      validUntilMs: running.validUntilMs,
      hasSeenExpiry: running.hasSeenExpiry,
      isFinal: true,
    };
  }

  #followsEscalatedRead({ spec, pipelineId = NO_PIPELINE }: BatchRequest): boolean {
    return isWrite(spec) && (this.#pipelineEnds.has(pipelineId) || this.#deps.escalatedPipelines.has(pipelineId));
  }

  isFencedOff(spec: CommandSpec): boolean {
    return (
      this.context.fence?.isFenced === true && isWrite(spec) && !isLoggedRead(spec) && !ADMINISTRATIVE.has(spec.opcode)
    );
  }

  #execute(request: BatchRequest): Reply | typeof ABORTED {
    const { spec, slot, args, seed, writer = NO_WRITER } = request;
    const run = isBoundedRead(request)
      ? runBoundedRead
      : isBoundedWrite(request, this.#deps.shards)
        ? runBoundedWrite
        : undefined;
    const { context } = this;
    assert(spec.run !== undefined, "the coordinator gets only commands that run on a shard");
    context.setClock(this.timeMs, this.timeMs);
    context.version = this.#running.version;
    context.seed = seed | 0;
    context.begin(run === undefined ? this.#deps.limits : boundedReadLimitsOf(this.#deps.limits));
    context.isStandbyRead = context.fence?.isStandby === true && !isWrite(spec);
    context.isOverCeiling = this.#deps.dataSize?.isFull === true;
    this.#scriptRunner.begin(false, this.#scriptMissesMax);
    context.events = recorderFor(this.#deps.scripts.events);
    this.#running.writer = writer;
    this.#running.absentKeys.beginRequest(args);
    this.#running.addsData = isKnownToAddData(spec, args);
    if (run !== undefined) return run(context, spec, withMultiSlotFlag(slot), args);
    return runCommand(spec, context, withMultiSlotFlag(slot), args);
  }

  /** The error of a request that has stopped although it had all its rows. */
  #abortError(): Reply {
    assert(!this.context.hasCacheMiss, "the batch knows of every row that a command has missed");
    return this.context.abortError();
  }

  #diskFullError(): ErrorReply | undefined {
    if (!this.#running.addsData) return undefined;
    for (const group of this.#running.writtenShards) {
      const error = this.#deps.shards.diskFullError(group);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  /** Undoes the running request's writes. Its reads stay recorded, because the reply still depends on them. */
  #undoAndReply(reply: Reply, isFinal: boolean): RequestResult {
    const { index, validUntilMs, hasSeenExpiry } = this.#running;
    this.#undoWritesFrom(index);
    return { reply, effects: NO_EFFECTS, growingShards: NO_SHARDS, validUntilMs, hasSeenExpiry, isFinal };
  }
}

/** The placeholder reply of a request that has had a cache miss. No client gets it, because the request runs again. */
const NOT_RUN = err("the request has not run");
