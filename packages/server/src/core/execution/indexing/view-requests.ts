import { assert, coverageProbe } from "../../base/index.ts";
import type { ListedSegment } from "./segment-list.ts";
import type { IndexedShard } from "./services.ts";

/** If new marks have arrived during this many rounds in a row while a search waits, applying pauses for the next. */
const UNFINISHED_ROUNDS_MAX = 2;

/** A search that waits for the index to be current. */
export interface ViewRequest {
  /** Called at the moment whose state the view will show. */
  onCut(): void;
  /** Called with the segments of that moment, or without any if the index has been closed. */
  onView(segments: readonly ListedSegment[] | undefined): void;
}

/** The searches that wait for a view of one index. */
export class ViewRequests {
  readonly #shard: IndexedShard;
  readonly #waiting: Set<ViewRequest> = new Set();
  /** The requests whose cut has been made, and whose commit is running. */
  #cut: ViewRequest[] = [];
  #unfinishedRounds = 0;
  #pausedSinceMs: number | undefined;

  constructor(shard: IndexedShard) {
    this.#shard = shard;
  }

  get awaitsCut(): boolean {
    return this.#waiting.size > 0;
  }

  get holdsApplying(): boolean {
    return this.#unfinishedRounds >= UNFINISHED_ROUNDS_MAX && this.awaitsCut;
  }

  add(request: ViewRequest): void {
    this.#waiting.add(request);
  }

  withdraw(request: ViewRequest): void {
    this.#waiting.delete(request);
    this.#cut = this.#cut.filter((other) => other !== request);
  }

  /** Call this after a round that has left new marks. */
  onUnfinishedRound(): void {
    this.#unfinishedRounds += 1;
    if (this.holdsApplying) this.#pausedSinceMs ??= this.#shard.node.env.monotonicMs();
  }

  endPause(): void {
    const { env, indexing } = this.#shard.node;
    if (this.#pausedSinceMs !== undefined) indexing.pausedMs += env.monotonicMs() - this.#pausedSinceMs;
    this.#pausedSinceMs = undefined;
    this.#unfinishedRounds = 0;
  }

  /** No key may be marked now. The caller must commit its batch, and then call `answer`. */
  cut(): void {
    assert(this.#cut.length === 0, "the searches of one cut have their view before the next cut");
    this.#cut = [...this.#waiting];
    this.#waiting.clear();
    for (const request of this.#cut) request.onCut();
    if (this.#unfinishedRounds >= UNFINISHED_ROUNDS_MAX) {
      coverageProbe("index: applying paused for a view");
      this.#shard.wake();
    }
    this.endPause();
  }

  answer(segments: readonly ListedSegment[]): void {
    for (const request of this.#cut.splice(0)) request.onView(segments);
  }

  close(): void {
    for (const request of [...this.#cut.splice(0), ...this.#waiting]) request.onView(undefined);
    this.#waiting.clear();
  }
}
