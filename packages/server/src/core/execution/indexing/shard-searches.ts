import { smallCopy } from "../../base/index.ts";
import { SearchError } from "../../search/index.ts";
import type { Work } from "../../segments/index.ts";
import { noEffectError, type Reply, searchError } from "../commands/index.ts";
import {
  encodeSearchProgress,
  SEARCH_POLL_MS,
  SEARCH_REQUEST_CODEC,
  type SearchRequest,
} from "../state-machine/index.ts";
import { type SearchedShard, type SearchOutcome, ShardSearch } from "./shard-search.ts";
import { Task, type TimeShare } from "./task.ts";

/** A search is abandoned when no poll has waited for it for this long. */
const ABANDONED_MS = 3_000;
const SEARCHES_MAX = 10_000;

const TOO_MANY_SEARCHES = noEffectError("TRYAGAIN", `The shard is running ${SEARCHES_MAX} searches`);

const NOT_BUILDING = { isBuilding: false, indexedShare: 1 };

interface Polled extends TimeShare {
  search?: ShardSearch;
  task?: Task;
  /** The poll that waits, if any, and when it arrived or the last one ended. */
  done: ((outcome: SearchOutcome) => void) | undefined;
  sinceMs: number;
  /** An outcome that has no poll waits for the next. */
  outcome?: SearchOutcome;
}

/** The searches that run on one replica, and the long polls that wait for them (see SEARCH). */
export class ShardSearches {
  readonly #shard: SearchedShard;
  readonly #searches: Map<string, Polled> = new Map();

  constructor(shard: SearchedShard) {
    this.#shard = shard;
  }

  /** The caller must have confirmed its leadership since the client sent the search. */
  poll([header, ...args]: readonly Uint8Array[], clockMs: number, done: (outcome: SearchOutcome) => void): void {
    const { node, keyspace } = this.#shard;
    const request = SEARCH_REQUEST_CODEC.decode(header as Uint8Array);
    const { id } = request;
    const sinceMs = node.env.monotonicMs();
    const known = this.#searches.get(id);
    if (known !== undefined) {
      if (known.search !== undefined) known.search.admission.isClientHalfClosed = request.mayBeUnwanted === true;
      this.#reportProgress(known);
      Object.assign(known, { done, sinceMs });
      return this.#deliver(id, known, known.outcome);
    }
    if (this.#searches.size >= SEARCHES_MAX) return done({ reply: TOO_MANY_SEARCHES });
    const polled: Polled = { done, sinceMs, client: undefined, usedSlices: 0 };
    // The arguments may be views of a buffer that is reused once the first poll has its reply.
    const work = this.#run(polled, request, args.map(smallCopy), clockMs);
    const replyTo = (error: unknown): Reply =>
      error instanceof SearchError
        ? searchError(error.message)
        : node.exceptions.contain(error, "read", "ft.search", keyspace.group);
    const onError = (error: unknown): void => this.#deliver(id, polled, { reply: replyTo(error) });
    polled.task = new Task(node, work, onError, polled);
    this.#searches.set(id, polled);
  }

  *#run(polled: Polled, request: SearchRequest, args: readonly Uint8Array[], clockMs: number): Work {
    const search = new ShardSearch(this.#shard, request, args, clockMs, polled);
    polled.search = search;
    this.#deliver(request.id, polled, yield* search.run());
  }

  #deliver(id: string, polled: Polled, outcome: SearchOutcome | undefined): void {
    if (outcome === undefined) return;
    polled.outcome = outcome;
    if (polled.done === undefined) return;
    this.#searches.delete(id);
    polled.done(outcome);
  }

  #reportProgress(polled: Polled): void {
    const { done } = polled;
    if (done === undefined) return;
    polled.done = undefined;
    polled.sinceMs = this.#shard.node.env.monotonicMs();
    done({ reply: encodeSearchProgress(polled.search?.progress ?? NOT_BUILDING) });
  }

  tick(nowMs: number): void {
    if (this.#searches.size === 0) return;
    // A reply can lead to the next poll at once.
    for (const [id, polled] of Array.from(this.#searches)) {
      polled.search?.admission.tick(nowMs);
      if (polled.done !== undefined) {
        if (nowMs - polled.sinceMs >= SEARCH_POLL_MS) this.#reportProgress(polled);
      } else if (nowMs - polled.sinceMs >= ABANDONED_MS) {
        this.#searches.delete(id);
        polled.task?.cancel();
      }
    }
  }

  /** Ends all searches. Their senders poll again, and so reach the state or the leader that follows. */
  close(): void {
    const searches = [...this.#searches.values()];
    this.#searches.clear();
    for (const { task } of searches) task?.cancel();
    for (const polled of searches) this.#reportProgress(polled);
  }
}
