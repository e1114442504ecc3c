import { assert } from "../../base/index.ts";
import { HEDGES_MAX } from "../options.ts";

/** A request is hedged after this long without a byte from its node. */
export const HEDGE_AFTER_MS = 300;
/** A cluster that is merely slow gets at most this many needless requests. */
const TOKENS_PER_SECOND = 4;
/** A hedge that wins earns more than it has cost, so all clients of a failed node get their turn. */
const TOKENS_PER_WIN = 4;

/** Keeps hedged requests from adding to the load of a slow cluster. */
export class HedgeBudget {
  #tokens: number = HEDGES_MAX;
  #inFlight = 0;
  #sinceSlowReplyMs: number = Number.POSITIVE_INFINITY;

  get isAvailable(): boolean {
    return this.#tokens >= 1 && this.#inFlight < HEDGES_MAX && this.#sinceSlowReplyMs >= HEDGE_AFTER_MS;
  }

  /** The caller must call `end` once. */
  begin(): void {
    this.#tokens -= 1;
    this.#inFlight += 1;
  }

  end(hasWon: boolean): void {
    assert(this.#inFlight > 0, "a hedge ends once");
    this.#inFlight -= 1;
    if (hasWon) this.#earn(TOKENS_PER_WIN);
  }

  /** A first attempt has had its result after a long time. The node is thus slow, but makes progress. */
  onSlowReply(): void {
    this.#sinceSlowReplyMs = 0;
  }

  tick(elapsedMs: number): void {
    this.#sinceSlowReplyMs += elapsedMs;
    this.#earn((TOKENS_PER_SECOND * elapsedMs) / 1_000);
  }

  #earn(tokens: number): void {
    this.#tokens = Math.min(HEDGES_MAX, this.#tokens + tokens);
  }
}
