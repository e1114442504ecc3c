import { assert, coverageProbe } from "../../base/index.ts";
import {
  DeadSet,
  liveCountOf,
  MemoryBlocks,
  type Merged,
  merge,
  Segment,
  type SegmentOptions,
  type SegmentState,
  type Work,
} from "../../segments/index.ts";
import type { SegmentFile } from "../../storage/store/index.ts";
import { chooseMerge, weightOf } from "./merge-policy.ts";
import type { IndexingNode } from "./services.ts";
import { Task } from "./task.ts";

/** Segments in memory below this size are merged with each other, whatever their sizes. */
const MEMORY_WEIGHT_MIN = 16;
/** With this many times `mergeFactor` segments on disk waiting for merges, the tail waits too. */
const MERGE_BACKLOG_FACTOR = 6;

export interface ListedSegment extends SegmentState {
  /** It is undefined for a segment in memory. */
  readonly file: SegmentFile | undefined;
}

export const retainAll = (segments: readonly ListedSegment[]): void => {
  for (const { file } of segments) file?.retain();
};
export const releaseAll = (segments: readonly ListedSegment[]): void => {
  for (const { file } of segments) file?.release();
};

interface Job {
  readonly inputs: readonly ListedSegment[];
  readonly task: Task;
  /** The job has a reference to its file until it is installed. */
  file?: SegmentFile;
  result?: Merged & { readonly segment: Segment };
  isCancelled?: true;
  readonly onInstalled: (() => void) | undefined;
}

export interface ListOwner {
  /** A merge has ended, so `install` has something to do. */
  onMerged(): void;
  onError(error: unknown): void;
}

/**
 * The segments of one index, and their merges. The tail has one job at a time, which merges segments in memory or writes
 * them all to disk. Two further jobs may merge segments on disk.
 *
 * `all` changes only in `replace` and `install`. The owner can thus look up documents over several time slices.
 */
export class SegmentList {
  /** The array is never changed, so a search can keep it as its view. The list has a reference to each file. */
  all: readonly ListedSegment[];
  readonly #node: IndexingNode;
  readonly #options: SegmentOptions;
  readonly #owner: ListOwner;
  #tailJob: Job | undefined;
  #jobs: Job[] = [];

  constructor(node: IndexingNode, options: SegmentOptions, owner: ListOwner, stored: readonly ListedSegment[]) {
    this.#node = node;
    this.#options = options;
    this.#owner = owner;
    this.all = stored;
    retainAll(stored);
  }

  get inMemory(): ListedSegment[] {
    return this.all.filter(({ file }) => file === undefined);
  }

  get hasResults(): boolean {
    return this.#jobs.some(({ result }) => result !== undefined);
  }

  /** How far merges on disk are behind. At 1, the tail waits for them. */
  get backlog(): number {
    if (this.#jobs.every((job) => job === this.#tailJob)) return 0;
    const { finalDocuments, mergeFactor } = this.#node.indexing.limits;
    const small = this.all.filter((state) => state.file !== undefined && weightOf(state) < finalDocuments);
    return small.length / (MERGE_BACKLOG_FACTOR * mergeFactor);
  }

  /** Whether `store` may be called now. */
  get mayStore(): boolean {
    return this.#tailJob === undefined && this.backlog < 1;
  }

  /** `states` has the segments of `all` in their order, with their new dead sets. */
  replace(states: readonly SegmentState[], added: Segment | undefined): void {
    assert(
      states.length === this.all.length && this.all.every(({ segment }, at) => segment === states[at]?.segment),
      "the segments do not change during a commit or a purge",
    );
    const next = this.all.map((listed, at) => ({ ...listed, dead: (states[at] as SegmentState).dead }));
    if (added !== undefined) next.push({ segment: added, dead: DeadSet.EMPTY, file: undefined });
    this.#setAll(next);
  }

  /** Leaves out the segments that have no live documents, unless a merge needs their dead sets. */
  #setAll(next: readonly ListedSegment[]): void {
    const isNeeded = (listed: ListedSegment): boolean => liveCountOf(listed) > 0 || this.#isMerging(listed);
    releaseAll(next.filter((listed) => !isNeeded(listed)));
    this.all = next.filter(isNeeded);
  }

  #isMerging({ segment }: SegmentState): boolean {
    return this.#jobs.some(({ inputs }) => inputs.some((input) => input.segment === segment));
  }

  /** Writes the segments in memory to disk, and calls `done` when `all` has the result. */
  store(done: () => void): void {
    assert(this.#tailJob === undefined, "the tail has one job at a time");
    const inputs = this.inMemory;
    if (inputs.length === 0) return done();
    this.#tailJob = this.#start(inputs, (job) => this.#mergeToDisk(job), done);
  }

  /** Starts the merges that are due. Those on disk need free space, so they wait while it is scarce. */
  maintain(): void {
    const { limits, merges } = this.#node.indexing;
    const small = this.#tailJob === undefined ? chooseMerge(this.inMemory, limits, MEMORY_WEIGHT_MIN) : [];
    if (small.length > 0) this.#tailJob = this.#start(small, (job) => this.#mergeInMemory(job));
    const onDisk = this.#jobs.filter((job) => job !== this.#tailJob);
    if (this.#node.isDiskNearlyFull()) {
      for (const job of onDisk) this.#cancel(job);
      return;
    }
    if (onDisk.length >= 2) return;
    const idle = this.all.filter((listed) => listed.file !== undefined && !this.#isMerging(listed));
    const inputs = chooseMerge(idle, limits, limits.tailKeys / 4);
    if (inputs.length > 0) this.#start(inputs, (job) => merges.run(this.#mergeToDisk(job)));
  }

  #start(inputs: readonly ListedSegment[], run: (job: Job) => Work, onInstalled?: () => void): Job {
    assert(!inputs.some((input) => this.#isMerging(input)), "a segment is in one merge at a time");
    const task = new Task(
      this.#node,
      this.#run(() => run(job)),
      (error) => this.#owner.onError(error),
    );
    const job: Job = { inputs, onInstalled, task };
    this.#jobs.push(job);
    return job;
  }

  *#run(begin: () => Work): Work {
    yield* begin();
    this.#owner.onMerged();
  }

  *#mergeInMemory(job: Job): Work {
    const blocks = new MemoryBlocks();
    const merged = yield* merge(job.inputs, blocks, this.#options);
    job.result = { ...merged, segment: new Segment(merged.header, blocks) };
  }

  *#mergeToDisk(job: Job): Work {
    yield (resume) =>
      this.#node.store.indexes.createSegment((created) => {
        if (job.isCancelled === true) return created.release();
        job.file = created;
        resume();
      });
    const file = job.file as SegmentFile;
    const [only] = job.inputs;
    const isCopy = job.inputs.length === 1 && only?.file === undefined && only?.dead.size === 0;
    const work = isCopy ? copy(only.segment, file) : merge(job.inputs, file, this.#options);
    let step = work.next();
    for (; step.done !== true; step = work.next()) {
      yield step.value;
      if (file.isFull) yield (resume) => file.whenWritten(false, resume);
    }
    yield (resume) => file.whenWritten(true, resume);
    job.result = { ...step.value, segment: new Segment(step.value.header, file) };
  }

  /** Replaces the inputs of the merges that have ended. What has died in them meanwhile is dead in the result. */
  install(): void {
    for (const job of this.#jobs) {
      const { inputs, result, file } = job;
      if (result === undefined) continue;
      const current = inputs.map((input) => this.all.find(({ segment }) => segment === input.segment));
      assert(
        current.every((listed) => listed !== undefined),
        "the inputs of a merge stay listed until it is installed",
      );
      const died = current.flatMap(({ dead }, at) =>
        dead
          .addedSince((inputs[at] as ListedSegment).dead)
          .map((document) => result.numbers[at]?.[document] ?? document),
      );
      assert(
        died.every((document) => document >= 0),
        "a merge keeps the documents that were live at its start",
      );
      if (died.length > 0) coverageProbe("index: documents die during a merge");
      const merged = { segment: result.segment, dead: DeadSet.EMPTY.with(died), file };
      this.#forget(job);
      releaseAll(current);
      this.#setAll(
        this.all.flatMap((listed) => (listed === current[0] ? merged : current.includes(listed) ? [] : listed)),
      );
      job.onInstalled?.();
    }
  }

  #forget(job: Job): void {
    this.#jobs = this.#jobs.filter((other) => other !== job);
    if (this.#tailJob === job) this.#tailJob = undefined;
  }

  #cancel(job: Job): void {
    job.isCancelled = true;
    job.task.cancel();
    job.file?.release();
    this.#forget(job);
  }

  stop(): void {
    for (const job of this.#jobs) this.#cancel(job);
  }
}

/** Writes a segment in memory as it is. Its documents keep their numbers. */
function* copy(segment: Segment, file: SegmentFile): Work<Merged> {
  for (let number = 0, block = segment.cached(0); block !== undefined; block = segment.cached(++number)) {
    file.append(block);
    yield 2 * block.length;
  }
  return { header: segment.header, numbers: [] };
}
