import { ALL_SLOTS, assert, coverageProbe, latin1, latin1Bytes, type Slot, type SlotRange } from "../../base/index.ts";
import type { Schema } from "../../search/index.ts";
import {
  liveCountOf,
  MemoryBlocks,
  Segment,
  type SegmentBuilder,
  type SegmentOptions,
  type SegmentState,
  type Work,
  withoutKeys,
  withoutSlots,
} from "../../segments/index.ts";
import type { IndexRoot } from "../../storage/store/index.ts";
import type { IndexStatus } from "../state-machine/index.ts";
import { Batch, type Failures } from "./batch.ts";
import { type BuildCause, BuildProgress } from "./build-progress.ts";
import { DirtySlots } from "./dirty-slots.ts";
import { type LoadedIndex, Manifest } from "./manifest.ts";
import { type JournalPosition, Marks } from "./marks.ts";
import { Permits } from "./permits.ts";
import { readDocuments } from "./read-documents.ts";
import { releaseAll, SegmentList } from "./segment-list.ts";
import type { ScannedShard } from "./shared-scans.ts";
import { scanStep } from "./slot-scan.ts";
import { Task } from "./task.ts";
import { type ViewRequest, ViewRequests } from "./view-requests.ts";

/** Leaders propose no writes at this many times `dueMarks`, and no replica applies any at the second factor. */
const SLOWING_MARKS_FACTOR = 4;
const HOLDING_MARKS_FACTOR = 32;

const MARKS_SHARES = 256;
/** Further searches of one index wait before they begin, which leaves room for those of the other indexes. */
const SHORT_SEARCHES_MAX = 64;
/** A tail may take this many times `tailBytes` before it counts for the node's `TailBudget`. */
const TAIL_SHARE_FACTOR = 3;
/** A scan waits while `SegmentList.backlog` is this high. */
const SCAN_BACKLOG_MAX: number = 2 / 3;

/** How much of the marks and scans a set of documents reflects. */
interface Coverage extends JournalPosition {
  readonly steps: number;
}

const covers = (one: Coverage, other: Coverage): boolean => one.marks >= other.marks && one.steps >= other.steps;

/**
 * One replica's index for one schema. A change of a key only *marks* it. One task does the rest, in this order:
 * 1. A *round* reads the marked keys into the batch, and a scan does the same for dirty slots.
 * 2. A *commit* makes a segment in memory of the batch, and kills the keys' older documents in the same event.
 * 3. The segments in memory are written to disk, after which the next flush publishes them and shortens the journal.
 *
 * Invariant: in the engine, every key whose row differs from the published segments is in the journal or in a dirty slot.
 */
export class LocalIndex {
  readonly schema: Schema;
  readonly options: SegmentOptions;
  readonly schemaChecksum: number;
  readonly prefixes: readonly Uint8Array[];
  readonly root: IndexRoot;
  readonly progress: BuildProgress;
  readonly shortSearches: Permits = new Permits(SHORT_SEARCHES_MAX);
  isStopped = false;
  readonly #shard: ScannedShard;
  readonly #onError: (error: unknown) => void;
  readonly #marks: Marks;
  readonly #slots: DirtySlots = new DirtySlots();
  readonly #batch: Batch;
  readonly #segments: SegmentList;
  readonly #manifest: Manifest;
  #failures: Failures;
  #task: Task | undefined;
  /** Resumes the task, while it waits for the tail to be written. */
  #onProgress: (() => void) | undefined;
  readonly #requests: ViewRequests;
  /** What the batch and the segments reflect; what the segments alone do; and what is on disk, or on its way there. */
  #read: Coverage;
  #committed: Coverage;
  #storing: Coverage;
  #stored: Coverage;
  /** The size of the segments in memory. */
  #memoryBytes = 0;
  /** The former batch, during its commit. */
  #committing: SegmentBuilder | undefined;
  /** This index's part of `IndexResources.markBytes`. */
  #markBytes = 0;
  #tailSinceMs: number | undefined;
  #isTailOld = false;
  #hasOldMarks = false;

  constructor(
    shard: ScannedShard,
    schema: Schema,
    root: IndexRoot,
    origin: LoadedIndex | BuildCause,
    onError: (error: unknown) => void,
  ) {
    const loaded = typeof origin === "string" ? undefined : origin;
    const { node, source } = shard;
    const { blockBytes, windowDocuments, directTextBytes } = node.indexing.limits;
    const { vectorKernel } = node.indexing;
    this.#shard = shard;
    this.schema = schema;
    this.root = root;
    this.#onError = onError;
    this.#requests = new ViewRequests(shard);
    this.progress = new BuildProgress(source, this.#slots, typeof origin === "string" ? origin : "rebuild");
    this.schemaChecksum = node.env.checksum(latin1Bytes(schema.id));
    this.prefixes = schema.prefixes.map(latin1Bytes);
    this.options = { seed: loaded?.seed ?? node.env.random32() >>> 0, blockBytes, windowDocuments, vectorKernel };
    this.#failures = loaded?.failures ?? { count: 0, lastKey: "", lastReason: "" };
    this.#manifest = new Manifest(shard, root, schema.id, loaded);
    this.#segments = new SegmentList(
      node,
      this.options,
      { onMerged: () => this.wake(), onError },
      loaded?.segments ?? [],
    );
    this.#batch = new Batch(source, schema, this.options, node.indexing.stemmers, {
      directTextBytes,
      budget: node.indexing.tailBudget,
      onPagesRead: () => this.#chargeTail(),
      onFailure: (key, lastReason) => {
        this.#failures = { count: this.#failures.count + 1, lastKey: latin1(key), lastReason };
      },
      onDeferred: (slot) => this.#slots.add({ from: slot, to: slot }),
    });
    this.#marks = new Marks(this.options.seed);
    this.#stored = { bytes: loaded?.journalFrom ?? 0, marks: 0, steps: 0 };
    [this.#read, this.#committed, this.#storing] = [this.#stored, this.#stored, this.#stored];
    if (loaded !== undefined) this.#marks.load(loaded.rows, loaded.journalFrom);
    for (const range of loaded?.dirtySlots ?? [ALL_SLOTS]) this.#slots.add(range);
    if (loaded !== undefined && !this.isBuilding) this.progress.cause = undefined;
    this.#hasOldMarks = true;
    this.wake();
  }

  // --- The replica's side

  mark(slot: Slot, key: Uint8Array, existed: boolean): void {
    const resources = this.#shard.node.indexing;
    const { marksBytesMax, dueMarks } = resources.limits;
    const { keys } = this.#marks.open;
    const bytes = keys.memoryBytes;
    // An index with few marks is not rebuilt because of the marks of others.
    if (resources.markBytes >= marksBytesMax && bytes >= marksBytesMax / MARKS_SHARES) {
      coverageProbe("index: marks overflow");
      return this.#slots.add({ from: slot, to: slot });
    }
    this.#marks.add(slot, key, existed);
    this.#countMarks(keys.memoryBytes - bytes);
    if (this.#task === undefined && this.#marks.weightOf(dueMarks) >= dueMarks) this.wake();
  }

  #countMarks(bytes: number): void {
    this.#markBytes += bytes;
    this.#shard.node.indexing.markBytes += bytes;
  }

  get slowsWrites(): boolean {
    const { dueMarks } = this.#shard.node.indexing.limits;
    return this.#marks.weightOf(dueMarks) >= SLOWING_MARKS_FACTOR * dueMarks || this.#isBacklogged;
  }

  get holdsApplying(): boolean {
    if (this.#requests.holdsApplying) return true;
    return this.#marks.size >= HOLDING_MARKS_FACTOR * this.#shard.node.indexing.limits.dueMarks;
  }

  tick(nowMs: number): void {
    const { limits, tails } = this.#shard.node.indexing;
    const hasTail = !covers(this.#stored, this.#read);
    if (hasTail) tails.add(this);
    else tails.delete(this);
    this.#tailSinceMs = covers(this.#storing, this.#read) ? undefined : (this.#tailSinceMs ?? nowMs);
    this.#isTailOld = nowMs - (this.#tailSinceMs ?? nowMs) >= limits.tailMs;
    this.#hasOldMarks = this.#marks.size > 0;
    this.progress.tick();
    if (!this.isBuilding) this.progress.cause = undefined;
    this.#segments.maintain();
    if (this.#hasOldMarks || this.#isStoreDue || this.#dirtyRun !== undefined || this.#onProgress !== undefined)
      this.wake();
  }

  /** Puts the index into the flush that is about to begin. */
  onFreeze(): void {
    const [journalFrom, dirtySlots] = [this.#stored.bytes, this.#slots.unstored];
    this.#marks.store(this.root, journalFrom);
    this.#manifest.store(
      { seed: this.options.seed, journalFrom, dirtySlots, failures: this.#failures },
      this.#segments.all,
    );
  }

  drop(): void {
    const { node, keyspace } = this.#shard;
    this.isStopped = true;
    this.#task?.cancel();
    this.#segments.stop();
    node.indexing.tails.delete(this);
    node.indexing.tailBudget.setExcess(this, 0);
    this.#batch.endFetch();
    this.#countMarks(-this.#markBytes);
    this.#requests.close();
    releaseAll(this.#segments.all);
    node.store.indexes.dropRoot(keyspace, this.root);
  }

  // --- The side of searches

  get isBuilding(): boolean {
    return this.#dirtyRun !== undefined;
  }

  get hasFailures(): boolean {
    return this.#failures.count > 0;
  }

  get indexedShare(): number {
    return this.isBuilding ? this.progress.share : 1;
  }

  /** See `IndexCounts`. The batch has the documents that a scan has read since the last commit. */
  get expectedDocuments(): number {
    const isRebuilding = this.isBuilding && this.progress.cause !== "definition";
    const live = this.#segments.all.reduce((sum, state) => sum + liveCountOf(state), 0);
    const uncommitted = isRebuilding ? this.#batch.builder.size + (this.#committing?.size ?? 0) + this.#marks.size : 0;
    return this.progress.expectedDocuments(live + uncommitted, isRebuilding);
  }

  get scanSteps(): number {
    return this.#slots.steps;
  }

  statusAs(name: string, indexedShare: number = this.indexedShare): IndexStatus {
    const { all } = this.#segments;
    const { count, lastKey, lastReason } = this.#failures;
    return {
      name,
      isBuilding: this.isBuilding,
      indexedShare,
      documents: all.reduce((sum, state) => sum + liveCountOf(state), 0),
      bytes: all.reduce((sum, { segment }) => sum + segment.header.bytes, 0),
      segments: all.length,
      failures: count,
      lastFailedKey: lastKey,
      lastFailure: lastReason,
      error: "",
    };
  }

  /** The request may be answered at once. Its view is of a moment at which no key was marked, and no owned slot dirty. */
  requestView(request: ViewRequest): void {
    const isIdle = this.#task === undefined && this.#marks.size === 0 && this.#batch.builder.size === 0;
    if (!isIdle || this.isBuilding) {
      this.#requests.add(request);
      return this.wake();
    }
    request.onCut();
    request.onView(this.#segments.all);
  }

  withdraw(request: ViewRequest): void {
    this.#requests.withdraw(request);
  }

  reportError(error: unknown): void {
    if (!this.isStopped) this.#onError(error);
  }

  // --- The task

  wake(): void {
    if (this.isStopped) return;
    this.#task ??= new Task(this.#shard.node, this.#run(), this.#onError);
    const resume = this.#onProgress;
    this.#onProgress = undefined;
    resume?.();
  }

  get #dirtyRun(): SlotRange | undefined {
    return this.#slots.firstRun(this.#shard.source.ownership.report.foreign);
  }

  get #isBacklogged(): boolean {
    const { limits, tailBytes } = this.#shard.node.indexing;
    return this.#memoryBytes > 2 * tailBytes || this.#committed.marks - this.#stored.marks > 3 * limits.tailKeys;
  }

  get #isBatchFull(): boolean {
    const { limits, tailBytes } = this.#shard.node.indexing;
    return this.#batch.builder.size >= limits.tailKeys || this.#batch.builder.bytes >= tailBytes;
  }

  get #isStoreDue(): boolean {
    const { limits, tailBytes } = this.#shard.node.indexing;
    const { inMemory } = this.#segments;
    if (this.#memoryBytes >= tailBytes / 2 || this.#read.marks - this.#storing.marks >= limits.tailKeys) return true;
    if (inMemory.reduce((sum, { segment }) => sum + segment.header.documents, 0) >= limits.tailKeys / 2) return true;
    return this.#isTailOld;
  }

  *#run(): Work {
    for (let hasWorked = true; hasWorked; ) {
      this.#maintain();
      hasWorked = yield* this.#advance();
      const run = this.#dirtyRun;
      if (run !== undefined && (yield* this.#clean(run))) hasWorked = true;
      hasWorked ||= this.#segments.hasResults;
    }
    this.#task = undefined;
  }

  /** Does the next step for the marks or the batch. Returns false if none is due. */
  *#advance(): Work<boolean> {
    const { dueMarks } = this.#shard.node.indexing.limits;
    const isAwaited = this.#requests.awaitsCut && !this.isBuilding;
    if (!isAwaited) this.#requests.endPause();
    if (isAwaited && this.#marks.size === 0) yield* this.#commitForSearches();
    else if (this.#isStoreDue && this.#segments.mayStore && !covers(this.#committed, this.#read)) yield* this.#commit();
    else if (this.#marks.weightOf(dueMarks) >= (isAwaited || this.#hasOldMarks ? 1 : dueMarks)) {
      yield* this.#readMarks();
      if (isAwaited && this.#marks.size > 0) this.#requests.onUnfinishedRound();
    } else return false;
    return true;
  }

  /** Installs finished merges, and starts those that are due. It must not run during a commit or a purge. */
  #maintain(): void {
    const segments = this.#segments;
    if (segments.hasResults) {
      segments.install();
      this.#onSegmentsChanged();
    }
    if (this.#isStoreDue && segments.mayStore && (!covers(this.#storing, this.#committed) || this.#memoryBytes > 0))
      this.#store();
    segments.maintain();
  }

  #store(): void {
    const coverage = this.#committed;
    const endsBuild = coverage.steps > this.#stored.steps && !this.isBuilding && this.#memoryBytes > 0;
    this.#storing = coverage;
    this.#tailSinceMs = undefined;
    this.#isTailOld = false;
    this.#segments.store(() => {
      coverageProbe("index: tail written");
      assert(covers(coverage, this.#stored), "tails reach the disk in order");
      this.#stored = coverage;
      this.#marks.forgetBefore(coverage);
      this.#slots.forgetSteps(coverage.steps);
      this.root.wantsFlush = true;
      // Without writes, the next flush may be a minute away, and a crash would repeat the build.
      if (endsBuild) this.#shard.node.store.flush(() => undefined);
    });
  }

  #onSegmentsChanged(): void {
    this.#memoryBytes = this.#segments.inMemory.reduce((sum, { segment }) => sum + segment.header.bytes, 0);
    this.root.wantsFlush ||= this.#segments.all.length > this.#segments.inMemory.length;
    this.#chargeTail();
    this.#shard.wake();
  }

  #chargeTail(): void {
    const { tailBudget, tailBytes } = this.#shard.node.indexing;
    const bytes = this.#batch.bytes + (this.#committing?.bytes ?? 0) + this.#memoryBytes;
    tailBudget.setExcess(this, bytes - TAIL_SHARE_FACTOR * tailBytes);
  }

  *#readMarks(): Work {
    const end = this.#marks.end;
    const marked = this.#marks.beginRound();
    const bytes = this.#markBytes;
    const { records, hashes } = marked.keys;
    this.#hasOldMarks = false;
    this.#shard.wake();
    const attempt = (at: number): number => {
      const [slot, key] = [marked.slotAt(at), records.view(at)];
      if (!this.#slots.isClean(slot) && this.#slots.awaitsScan(slot, latin1(key))) return key.length;
      const cost = this.#batch.add(slot, key, hashes.at(at), marked.mayBeIndexed(at));
      if (cost >= 0) this.#marks.onIndexed(cost);
      return cost;
    };
    yield* readDocuments(this.#shard, marked.keys.size, attempt, this.#betweenSteps);
    this.#batch.endFetch();
    this.#marks.endRound();
    this.#countMarks(-bytes);
    this.#read = { ...this.#read, ...end };
  }

  /** Purges dirty slots, or scans some. A scan needs disk space, so it waits while that is scarce. */
  *#clean(run: SlotRange): Work<boolean> {
    if (this.#slots.needsPurge(run)) {
      yield* this.#purge();
      return true;
    }
    const { node, source } = this.#shard;
    if (node.isDiskNearlyFull() && source.keysInSlot(run.from as Slot) > 0) return false;
    // A scan yields long before a backlog would slow the clients' writes.
    if (this.#memoryBytes >= node.indexing.tailBytes || this.#segments.backlog >= SCAN_BACKLOG_MAX) return false;
    this.#marks.open.overlapsScan = true;
    const { schema, options } = this;
    const parts = { shard: this.#shard, slots: this.#slots, batch: this.#batch, between: this.#betweenSteps };
    yield* scanStep({ ...parts, schema, seed: options.seed }, run);
    this.#batch.endFetch();
    this.#read = { ...this.#read, steps: this.#slots.steps };
    if (!this.isBuilding) this.progress.cause = undefined;
    return true;
  }

  *#purge(): Work {
    const slots = this.#slots.beginPurge();
    yield* this.#commit();
    const states: SegmentState[] = [];
    for (const state of this.#segments.all)
      states.push(yield* withoutSlots(state, slots, this.options.windowDocuments));
    if (states.length > 0) coverageProbe("index: slots purged");
    this.#segments.replace(states, undefined);
    this.#onSegmentsChanged();
  }

  readonly #betweenSteps = (): Work | undefined =>
    this.#batch.isUnfinished || this.#isBatchFull || this.#batch.isBlocked ? this.#makeRoom() : undefined;

  *#makeRoom(): Work {
    const { tailBudget } = this.#shard.node.indexing;
    yield* this.#batch.finish();
    if (this.#isBatchFull) {
      // A waiting search may have paused applying. Leaders propose nothing during a backlog, which bounds it then.
      for (this.#maintain(); this.#isBacklogged && !this.#requests.holdsApplying; this.#maintain()) {
        coverageProbe("index: indexing waits for the tail to be written");
        yield (resume) => this.#awaitProgress(resume);
      }
      yield* this.#commit();
    }
    this.#chargeTail();
    for (this.#maintain(); this.#batch.isBlocked; this.#maintain()) {
      coverageProbe("index: indexing waits for the node's budget");
      tailBudget.wakeWithRoom(this);
      yield (resume) => this.#awaitProgress(resume);
      // The tail's share shrinks when other indexes get tails.
      if (this.#isBatchFull) yield* this.#commit();
    }
  }

  #awaitProgress(resume: () => void): void {
    this.#onProgress = resume;
  }

  *#commitForSearches(): Work {
    this.#requests.cut();
    yield* this.#commit();
    this.#requests.answer(this.#segments.all);
  }

  *#commit(): Work {
    const coverage = this.#read;
    if (this.#batch.builder.size > 0) {
      const builder = this.#batch.take();
      this.#committing = builder;
      const blocks = new MemoryBlocks();
      const header = yield* builder.build(blocks);
      const states = yield* withoutKeys(this.#segments.all, builder.replacedKeys, this.options.seed);
      this.#segments.replace(states, header.documents === 0 ? undefined : new Segment(header, blocks));
      this.#committing = undefined;
    }
    assert(coverage === this.#read, "no key is read during a commit");
    this.#committed = coverage;
    this.#onSegmentsChanged();
  }
}
