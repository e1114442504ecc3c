import { assert, counterStart, coverageProbe, type GroupId } from "../../base/index.ts";
import { type ErrorReply, err, type Reply } from "../../execution/commands/index.ts";
import {
  type BatchDependencies,
  cacheWrites,
  EscalatedPipelines,
  REMOTE_ROW_CACHE_BYTES,
  RemoteRowCache,
  type RequestResult,
  ScriptTextCache,
} from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  type Decision,
  type Decisions,
  KEY_VIEW,
  SNAPSHOT_OPEN,
} from "../../execution/state-machine/index.ts";
import type { OverdueCheck, PendingRequest, Replica } from "../replica/index.ts";
import { type AttemptOutcome, BatchAttempt } from "./batch-attempt.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import { ClusterSnapshotTaker } from "./cluster-snapshot-taker.ts";
import { CommitBarrier } from "./commit-barrier.ts";
import { CommitProposal } from "./commit-proposal.ts";
import { FetchPolicy } from "./fetch-policy.ts";
import { KeyViewOpener } from "./key-view-opener.ts";
import { LoadReporter } from "./load-reporter.ts";
import { MapUpdater } from "./map-updater.ts";
import { Participants } from "./participants.ts";
import { ReadValidator } from "./read-validator.ts";
import { BATCH_REQUESTS_MAX, QueuedRequest, RequestQueue } from "./request-queue.ts";
import { SlotMover } from "./slot-mover.ts";
import { type Task, TaskMutex, TaskRunner } from "./tasks.ts";
import type { CoordinatorCounts, CoordinatorDependencies } from "./types.ts";

/**
 * The bounds of `passMs`, the time for which a batch may run its requests in one pass. Within them, `passMs` is the
 * time that the previous batch has spent waiting for the network and for disks. Slow round trips thus lead to larger
 * batches. With a fixed time, they would leave the coordinator idle while its queue grows.
 */
const PASS_MS_MIN = 20;
const PASS_MS_MAX = 500;
/**
 * A `finish` leaves the node together with the next `prepare` only if the pass between them promises to be short,
 * because reads may be waiting for it: the last pass took at most this long, and the queue has at most this size.
 */
const SHORT_PASS_MS_MAX = 5;
const SHORT_PASS_BYTES_MAX: number = 64 * 1024;

const TOO_SLOW = err(
  "the request kept finding further keys or elements on other shards for too long; nothing was done. Give its keys one hash tag, or read less at once.",
);
const readsTooMuch = (bytes: number): ErrorReply =>
  err(
    `a request over several shards may read ${bytes} bytes on this cluster; nothing was done. Give its keys one hash tag, read less at once, or raise memoryMib.`,
  );
const commitFailed = ({ text }: ErrorReply): ErrorReply =>
  err(`the request over several shards could not be committed, and nothing was done: ${text}`);

/**
 * The coordinator's work during one Raft term: it takes the waiting requests as a batch, runs and commits the batch,
 * and repeats. Other tasks run beside that loop, such as moving slots and taking cluster snapshots.
 */
export class BatchLoop {
  readonly replica: Replica;
  readonly term: number;
  readonly mover: SlotMover;
  readonly barrier: CommitBarrier;
  readonly #deps: CoordinatorDependencies;
  readonly #counts: CoordinatorCounts;
  readonly #queue: RequestQueue;
  readonly #shards: Participants;
  readonly #batchDeps: BatchDependencies;
  readonly #mapUpdater: MapUpdater;
  readonly #clusterSnapshots: ClusterSnapshotTaker;
  readonly #keyViews: KeyViewOpener;
  /** Only one batch runs at a time, whether it contains requests, hands over slots or takes a cluster snapshot. */
  readonly #mutex: TaskMutex;
  readonly #tasks: readonly TaskRunner[];
  readonly #fetchPolicy: FetchPolicy;
  readonly #validator: ReadValidator;
  readonly #load: LoadReporter;
  #batchCounter: number = counterStart("cross-shard batch", 20);
  /** The lower bound for the next batch's time. It is dropped when it turns out to be far ahead of the clocks. */
  #timeMs = 0;
  #passMs = PASS_MS_MIN;
  #proposal: CommitProposal | undefined;
  /** The maximum number of requests in the next batch. */
  #requestsMax: number = BATCH_REQUESTS_MAX;
  /** The outcome of the previous attempt. */
  #lastOutcome: AttemptOutcome = "prepared";

  /** The replica must have applied an entry of its own term, so that `decisions` has all commit records. */
  constructor(deps: CoordinatorDependencies, counts: CoordinatorCounts, replica: Replica, decisions: Decisions) {
    const { env } = deps;
    this.replica = replica;
    this.term = replica.term;
    this.#deps = deps;
    this.#counts = counts;
    this.#queue = new RequestQueue(decisions);
    // Each cached key records its shard, so the cache is emptied whenever the owners of slots may have changed.
    const shards = new Participants(deps, decisions, { term: this.term, counter: 0 }, () =>
      this.#batchDeps.cache.shrink(0),
    );
    this.#shards = shards;
    this.#fetchPolicy = new FetchPolicy(shards, deps.skipsFetchesEagerly);
    this.#validator = new ReadValidator(shards);
    this.#load = new LoadReporter(deps);
    this.#batchDeps = {
      env,
      shards,
      cache: new RemoteRowCache(
        (bytes) => env.latin1(bytes),
        (slot) => shards.shardOf(slot),
      ),
      textCache: new ScriptTextCache(),
      libraryCache: {},
      cacheBytesMax: REMOTE_ROW_CACHE_BYTES + deps.batchBytesMax,
      absentKeysMax: deps.absentKeysMax,
      currentLevel: () => replica.stateMachine.level,
      dataSize: deps.dataSize,
      limits: deps.commandLimits,
      escalatedPipelines: new EscalatedPipelines(),
      scripts: deps.scripts(),
      valueIds: { next: decisions.nextValueId },
      decisions,
    };
    this.#mutex = new TaskMutex(env);
    const services: BatchLoopServices = {
      deps,
      counts,
      shards,
      mutex: this.#mutex,
      queuedRequests: () => this.#queue.length,
      nextId: () => this.#nextId(),
      commit: (id, participants) => this.#commitWithoutRequests(id, participants),
    };
    this.#mapUpdater = new MapUpdater(services);
    this.mover = new SlotMover(services, this.#mapUpdater);
    this.#clusterSnapshots = new ClusterSnapshotTaker(services);
    this.#keyViews = new KeyViewOpener(services);
    this.barrier = new CommitBarrier(services);
    this.#tasks = [
      this.#runBatches(),
      this.mover.run(),
      this.#clusterSnapshots.run(),
      this.#keyViews.run(),
      this.barrier.run(),
    ].map((task) => new TaskRunner(env, task));
  }

  hasOverdue(check: OverdueCheck): boolean {
    return this.#queue.hasOverdue(check);
  }

  get hasRoom(): boolean {
    return this.#queue.hasRoom;
  }

  submit(pending: PendingRequest): void {
    const { env } = this.#deps;
    if (pending.request.spec === SNAPSHOT_OPEN) this.#clusterSnapshots.submit(pending);
    else if (pending.request.spec === KEY_VIEW) this.#keyViews.submit(pending);
    else this.#queue.add(new QueuedRequest(pending, env.random32() >>> 0));
    env.requestIteration();
  }

  step(): void {
    for (const task of this.#tasks) task.step();
  }

  tick(): void {
    this.#load.tick();
    this.#shards.tick();
    this.#proposal?.propose();
    this.#mapUpdater.update();
  }

  /** Ends the loop and returns its requests to the router. The next coordinator finishes the running batch. */
  stop(): void {
    this.#deps
      .requests()
      .reroute(this.replica.group, [
        ...this.#queue.takeAll(),
        ...this.#clusterSnapshots.takeAll(),
        ...this.#keyViews.takeAll(),
      ]);
    // The requests of the running batch are the oldest. They are rerouted last, because `reroute` adds at the front.
    this.#proposal?.leadershipLost();
  }

  #nextId(): BatchId {
    this.#batchCounter += 1;
    return { term: this.term, counter: this.#batchCounter };
  }

  *#runBatches(): Task<never> {
    let wasShort = false;
    for (;;) {
      // Without a yield, the last `finish` and the next `prepare` share an iteration, and so a frame and an entry.
      const continues = wasShort && this.#queue.length > 0 && this.#queue.bytes <= SHORT_PASS_BYTES_MAX;
      if (!continues) yield () => this.#queue.length > 0;
      wasShort = yield* this.#mutex.run(this.#runNextBatch());
      // The queue may have room again for the requests that wait in the router.
      this.#deps.requests().retry(this.replica.group);
    }
  }

  /** Returns whether a batch has committed after a short pass. */
  *#runNextBatch(): Task<boolean> {
    yield* this.#shards.refresh(this.#fetchPolicy.beginsEarly);
    const { env, timeouts } = this.#deps;
    const selected = this.#queue.select(this.#requestsMax, env.monotonicMs() - timeouts.pausedMs("any"));
    const queued = this.#queue.length;
    const attempt = selected.length > 0 ? yield* this.#runBatch(selected) : undefined;
    this.#deps.saturation?.onBatch(queued, attempt?.runningMs ?? 0);
    this.#batchDeps.cache.shrink(REMOTE_ROW_CACHE_BYTES);
    return attempt !== undefined && this.#lastOutcome === "prepared" && attempt.runningMs <= SHORT_PASS_MS_MAX;
  }

  *#runBatch(selected: readonly QueuedRequest[]): Task<BatchAttempt> {
    const { env, timeouts } = this.#deps;
    const startedMs = env.monotonicMs();
    const id = this.#nextId();
    if (this.#deps.clock.isFarAhead(this.#timeMs)) this.#timeMs = 0;
    const timeMs = Math.max(this.#timeMs, this.#deps.clock.timeMs());
    const options = {
      id,
      timeMs,
      locksFirst: this.#lastOutcome === "conflict",
      fetchPolicy: this.#fetchPolicy,
      validator: this.#lastOutcome !== "conflict" && this.#validator.accepts(selected) ? this.#validator : undefined,
      passMs: this.#passMs,
      timeouts,
      subscriberCounter: this.#deps.subscriberCounter(),
    };
    const attempt = new BatchAttempt(this.#batchDeps, this.#shards, selected, options);
    this.#lastOutcome = yield* attempt.run();
    this.#timeMs = Math.max(attempt.batch.timeMs, attempt.logTimeMs);
    this.#counts.rounds += attempt.rounds;
    const requests = selected.slice(0, attempt.batch.requests.length);
    this.#adjustRequestsMax(selected.length, requests.length);
    if (this.#lastOutcome === "prepared") yield* this.#commitPrepared(id, attempt, requests);
    else if (this.#lastOutcome === "validated") this.#replyToReads(id, attempt, requests);
    const hasSucceeded = this.#lastOutcome === "prepared" || this.#lastOutcome === "validated";
    if (!hasSucceeded) this.#abort(id, attempt, requests, selected.length === 1);
    options.subscriberCounter.endCounts();
    yield* attempt.yieldIfLarge();
    attempt.batch.close();
    this.#fetchPolicy.record(attempt, hasSucceeded, env.monotonicMs());
    const waitedMs = env.monotonicMs() - startedMs - attempt.runningMs;
    this.#passMs = Math.min(Math.max(waitedMs, PASS_MS_MIN), PASS_MS_MAX);
    return attempt;
  }

  /**
   * Adapts the batch size to the size of the requests. A batch fetches the rows of all `selected` requests, but keeps
   * only as many requests as fit its limits. If the rows of the other requests overflow the cache, every later batch
   * would fetch them again. The maximum then drops to `kept`, and doubles after each batch that keeps all of its
   * requests.
   */
  #adjustRequestsMax(selected: number, kept: number): void {
    if (kept === selected) this.#requestsMax = Math.min(2 * this.#requestsMax, BATCH_REQUESTS_MAX);
    else if (this.#batchDeps.cache.bytes > 2 * REMOTE_ROW_CACHE_BYTES) this.#requestsMax = kept;
  }

  /** Proposes the commit record and waits until it is applied. Returns an error if the record is rejected. */
  *#logCommitRecord(
    record: Omit<Decision, "nextValueId" | "replies">,
    requests: readonly QueuedRequest[],
    results: readonly RequestResult[],
  ): Task<ErrorReply | undefined> {
    const decision = { ...record, nextValueId: this.#batchDeps.valueIds.next };
    const waiting = this.#queue.takeBatch(requests);
    const proposal = new CommitProposal(this.#deps, this.replica, requests, results, decision, waiting);
    this.#proposal = proposal;
    proposal.propose();
    yield () => proposal.isCommitted || proposal.rejection !== undefined;
    this.#proposal = undefined;
    // A duplicate that stayed in the queue would abort the next batch, whose `prepare` finds the stored reply.
    if (proposal.isCommitted) proposal.replyToDuplicates(this.#queue.takeDuplicates(proposal.sessionReplies));
    else this.#queue.restore(waiting);
    return proposal.rejection;
  }

  *#commitWithoutRequests(id: BatchId, participants: readonly GroupId[]): Task<void> {
    const rejection = yield* this.#logCommitRecord({ batch: id, participants }, [], []);
    assert(rejection === undefined, "only the replies in a commit record can make it invalid");
  }

  /** Commits a batch for which all shards have voted yes. Sets `#lastOutcome` to "rejected" if that is impossible. */
  *#commitPrepared(id: BatchId, attempt: BatchAttempt, requests: readonly QueuedRequest[]): Task<void> {
    const { batch, shardsToFinish } = attempt;
    const record = {
      batch: id,
      participants: [...shardsToFinish],
      databases: batch.context.changedDatabases,
      scriptTimeUs: batch.scriptTimeUs,
    };
    attempt.rejection = yield* this.#logCommitRecord(record, requests, batch.results);
    if (attempt.rejection !== undefined) {
      this.#lastOutcome = "rejected";
      return;
    }
    const mayOverlap = !batch.wholeKeyspace.isLocked;
    this.#batchDeps.escalatedPipelines.record(requests, batch.results);
    this.#shards.finish(shardsToFinish, id, cacheWrites(this.#batchDeps, batch), mayOverlap);
    this.#countBatch(requests, batch.results);
  }

  #replyToReads(id: BatchId, { batch }: BatchAttempt, requests: readonly QueuedRequest[]): void {
    coverageProbe("coordinator: batch of reads needs no log entry");
    this.#queue.remove(requests);
    // No shard holds locks, but the shards that are down are asked whether they are back.
    this.#shards.finish([], id);
    this.#countBatch(requests, batch.results);
    for (const [at, { request }] of requests.entries()) request.complete((batch.results[at] as RequestResult).reply);
  }

  #countBatch(requests: readonly QueuedRequest[], results: readonly RequestResult[]): void {
    for (const [at, queued] of requests.entries()) this.#load.count(queued, results[at] as RequestResult);
    const counts = this.#counts;
    counts.batches += 1;
    counts.requests += requests.length;
    counts.batchRequestsMax = Math.max(counts.batchRequestsMax, requests.length);
  }

  /**
   * Releases the attempt's locks. Its requests stay in the queue and run again, except those for which a client's
   * session already has a reply. A request that has caused the failure gets its error as `fixedReply`, which the next
   * batch delivers.
   */
  #abort(id: BatchId, attempt: BatchAttempt, requests: readonly QueuedRequest[], wasAlone: boolean): void {
    const { shardsToFinish, sessionReplies, rejection } = attempt;
    coverageProbe("coordinator: attempt aborted");
    this.#counts.retries += 1;
    this.#shards.finish(shardsToFinish, id);
    const { thrown } = attempt.batch;
    if (thrown !== undefined) {
      (requests[thrown.index] as QueuedRequest).fixedReply = thrown.reply;
      this.#batchDeps.cache.shrink(0);
      // The next attempt takes no new requests, so that a stream of requests that throw cannot starve these.
      this.#requestsMax = requests.length;
    }
    // New requests could bring ever more channels that are about to get a subscriber.
    if (this.#lastOutcome === "newSubscriber") this.#requestsMax = requests.length;
    const first = requests[0] as QueuedRequest;
    if (this.#lastOutcome === "tooSlow") first.fixedReply = TOO_SLOW;
    if (this.#lastOutcome === "tooLarge" && attempt.batch.rows.keyBytesOfFirstRequest() > this.#deps.batchBytesMax) {
      // Running the request again alone, or evicting its keys one by one, would hold up the others for seconds.
      first.fixedReply = readsTooMuch(this.#deps.batchBytesMax);
      this.#batchDeps.cache.shrink(0);
    } else if (this.#lastOutcome === "tooLarge" || this.#lastOutcome === "rejected") {
      // To find the request that is at fault, the requests now run one by one.
      this.#requestsMax = 1;
      if (wasAlone) first.fixedReply = rejection ? commitFailed(rejection) : readsTooMuch(this.#deps.batchBytesMax);
    }
    const replies = new Map(Array.from(sessionReplies, ([at, reply]) => [requests[at]?.duplicateKey as string, reply]));
    for (const { request, duplicateKey } of this.#queue.takeDuplicates(replies))
      request.complete(replies.get(duplicateKey as string) as Reply);
  }
}
