import { assert, TokenBucket } from "../../base/index.ts";
import { HEDGES_MAX } from "../options.ts";

/** A cluster that is merely slow gets at most this many needless requests. */
const TOKENS_PER_SECOND = 4;
/** A hedge that wins earns more than it has cost, so all clients of a failed node get their turn. */
const TOKENS_PER_WIN = 4;

/** Keeps hedged requests from adding to the load of a slow cluster. */
export class HedgeBudget {
  readonly #bucket: TokenBucket = new TokenBucket(HEDGES_MAX);
  #inFlight = 0;

  get isAvailable(): boolean {
    return this.#bucket.tokens >= 1 && this.#inFlight < HEDGES_MAX;
  }

  /** The caller must call `end` once. */
  begin(): void {
    this.#bucket.take(1);
    this.#inFlight += 1;
  }

  end(hasWon: boolean): void {
    assert(this.#inFlight > 0, "a hedge ends once");
    this.#inFlight -= 1;
    if (hasWon) this.#bucket.add(TOKENS_PER_WIN);
  }

  tick(elapsedMs: number): void {
    this.#bucket.add((TOKENS_PER_SECOND * elapsedMs) / 1_000);
  }
}
