import { coverageProbe } from "../../base/index.ts";
import type { IndexedShard } from "./services.ts";

/**
 * Lets searches whose results keep changing pause a shard's applying. A pause ends with its last search, or after
 * `pauseMs`. The shard then applies entries for at least as long, so writers always get half of the time.
 */
export class ApplyPause {
  readonly #shard: IndexedShard;
  /** The searches of the current pause. */
  #members: Set<object> = new Set();
  #sinceMs = 0;
  #nextMs = 0;

  constructor(shard: IndexedShard) {
    this.#shard = shard;
  }

  get isActive(): boolean {
    if (this.#members.size === 0) return false;
    const { env, indexing } = this.#shard.node;
    if (env.monotonicMs() - this.#sinceMs >= indexing.limits.pauseMs) this.#end();
    return this.#members.size > 0;
  }

  /** Returns false if the search must ask again later. Late in a pause, it would have too little time. */
  join(search: object): boolean {
    const { env, indexing } = this.#shard.node;
    const nowMs = env.monotonicMs();
    if (this.isActive ? nowMs - this.#sinceMs > indexing.limits.pauseMs / 8 : nowMs < this.#nextMs) return false;
    if (this.#members.size === 0) this.#sinceMs = nowMs;
    coverageProbe("index: search pauses applying");
    this.#members.add(search);
    return true;
  }

  leave(search: object): void {
    if (this.#members.delete(search) && this.#members.size === 0) this.#end();
  }

  #end(): void {
    const nowMs = this.#shard.node.env.monotonicMs();
    this.#members = new Set();
    this.#shard.node.indexing.pausedMs += nowMs - this.#sinceMs;
    this.#nextMs = nowMs + (nowMs - this.#sinceMs);
    this.#shard.wake();
  }
}
