import { coverageProbe, REPLY_BYTES_MAX } from "../../base/index.ts";
import { SearchError } from "../../search/index.ts";
import type { SearchMemory, Work } from "../../segments/index.ts";
import { type Turn, tooManyLongSearches } from "../admission/index.ts";
import type { Permits } from "./permits.ts";
import type { IndexingNode } from "./services.ts";
import type { TimeShare } from "./task.ts";

/** A search that has used up this many time slices is long. */
const SHORT_SLICES_MAX = 2;
/** A search with less than this share of the searches' memory goes on although that is full. */
const SMALL_SHARE: number = 1 / 128;

class MemoryFull extends Error {
  override readonly name = "MemoryFull";
}

/** The result of an attempt that has ended in order to wait. */
const POSTPONED: unique symbol = Symbol("postponed");

/**
 * Decides when one search of a shard may use the thread and the memory. Each search begins as a short one, and the short
 * searches of an index share the time of one client. If it turns out to be long, it waits for its turn (`LongSearches`).
 */
export class SearchAdmission implements SearchMemory, Turn {
  readonly stage = "shard";
  startMs: number | undefined;
  bytes = 0;
  /** The latest poll sets this. */
  isClientHalfClosed = false;
  readonly #node: IndexingNode;
  readonly #share: TimeShare;
  readonly #arrivalMs: number;
  readonly #timeoutMs: number;
  #hasJoined = false;
  #resume: (() => void) | undefined;

  /** `waitedMs` is the part of `timeoutMs` that has passed. `share` is that of the search's task. */
  constructor(node: IndexingNode, timeoutMs: number, waitedMs: number, share: TimeShare) {
    this.#share = share;
    this.#node = node;
    this.#arrivalMs = node.env.monotonicMs() - waitedMs;
    this.#timeoutMs = timeoutMs;
  }

  reserve(bytes: number): void {
    const { limits, sharedSearchBytes } = this.#node.indexing;
    if (!this.#take(bytes, Math.min(limits.searchBytesMax, sharedSearchBytes))) throw new MemoryFull();
  }

  /** Returns false if all searches together now have more than `sharedBytes`, and this one must give way. */
  #take(bytes: number, sharedBytes: number): boolean {
    const resources = this.#node.indexing;
    const { searchBytesMax } = resources.limits;
    this.bytes += bytes;
    resources.searchBytes += bytes;
    const bytesMax = Math.min(searchBytesMax, REPLY_BYTES_MAX);
    if (this.bytes > bytesMax)
      throw new SearchError(
        `ERR the search needs more than ${bytesMax} bytes of memory; lower LIMIT, RETURN fewer fields, or shorten the query`,
      );
    if (resources.searchBytes <= sharedBytes) return true;
    return this.bytes <= SMALL_SHARE * searchBytesMax || resources.longSearches.isOldest(this);
  }

  release(bytes: number): void {
    this.bytes -= bytes;
    this.#node.indexing.searchBytes -= bytes;
  }

  /** Reserves the memory that the search also holds while it waits, and so cannot wait for. */
  reserveArguments(bytes: number): void {
    const { searchBytesMax } = this.#node.indexing.limits;
    if (this.#take(bytes, searchBytesMax)) return;
    throw new SearchError(
      `ERR the node's memory for searches is full (${searchBytesMax} bytes); send fewer long queries at once, or raise the setting memoryMib`,
    );
  }

  /** Runs an attempt, which must release all that it holds when it ends. It may be abandoned, and begun again. */
  *run<Result>(shortSearches: Permits, attempt: () => Work<Result>): Work<Result> {
    const { searches, longSearches } = this.#node.indexing;
    for (;;) {
      try {
        if (this.#hasJoined) {
          yield* this.#waitUntil(() => this.startMs !== undefined);
          return yield* attempt();
        }
        this.#share.client = shortSearches;
        const result = yield* shortSearches.run(searches.run(this.#runWhileShort(attempt())));
        if (result !== POSTPONED) return result;
      } catch (error) {
        if (!(error instanceof MemoryFull)) throw error;
        coverageProbe("index: search waits for memory");
        this.#join();
        yield* this.#waitUntil(() => longSearches.isOldest(this));
      }
    }
  }

  *#runWhileShort<Result>(work: Work<Result>): Work<Result | typeof POSTPONED> {
    const { longSearches, limits } = this.#node.indexing;
    try {
      for (const before = this.#share.usedSlices; this.#share.usedSlices - before < SHORT_SLICES_MAX; ) {
        const step = work.next();
        if (step.done === true) return step.value;
        yield step.value;
      }
      this.#join();
      if (this.startMs !== undefined) return yield* work;
      coverageProbe("index: search waits for its turn");
      // A view holds segments and old rows, so only a few searches keep theirs. The others lose little work.
      if (longSearches.waitingViews >= limits.waitingViewsMax) return POSTPONED;
      longSearches.waitingViews += 1;
      try {
        yield* this.#waitUntil(() => this.startMs !== undefined);
      } finally {
        longSearches.waitingViews -= 1;
      }
      return yield* work;
    } finally {
      work.return(undefined as Result);
    }
  }

  #join(): void {
    if (this.#hasJoined) return;
    this.#hasJoined = true;
    this.#share.client = undefined;
    this.#node.indexing.longSearches.join(this, this.#node.env.monotonicMs());
  }

  *#waitUntil(isReady: () => boolean): Work {
    while (!isReady()) {
      if (this.#isOverdue(this.#node.env.monotonicMs())) throw new SearchError(tooManyLongSearches(this.#timeoutMs));
      yield (resume) => {
        this.#resume = resume;
      };
    }
  }

  /** A search with a permit is ended only by its client's node. */
  #isOverdue(nowMs: number): boolean {
    return this.#node.indexing.longSearches.isOverdue(this, nowMs - this.#arrivalMs, this.#timeoutMs);
  }

  mayBeUnwanted(): boolean {
    return this.isClientHalfClosed;
  }

  wake(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  tick(nowMs: number): void {
    if (this.#resume !== undefined && this.#isOverdue(nowMs)) this.wake();
  }

  /** Gives up the turn, as before a wait for something else. A later attempt begins as a short one. */
  leave(): void {
    if (this.#hasJoined) this.#node.indexing.longSearches.leave(this, this.#node.env.monotonicMs());
    this.#hasJoined = false;
    this.startMs = undefined;
  }
}
