/** The share of the time is computed for windows of this length. */
const WINDOW_MS = 1_000;
/** A node is overloaded if executing commands takes this share of the time in this many windows in a row. */
const OVERLOADED_SHARE = 0.8;
const OVERLOADED_WINDOWS = 3;
/**
 * The node counts as overloaded for this long afterwards. Giving leaderships away ends the overload, so without this
 * delay they would return at once.
 */
export const OVERLOADED_MS = 300_000;

/**
 * Tells whether this node has the capacity to lead the shards that its clients use. Only the time for applying entries
 * and serving reads counts. The rest of a node's time goes to sockets and parsing, and a node that forwards commands
 * spends more on those than one that leads.
 */
export class ExecutionLoad {
  isOverloaded = false;
  #executingMs = 0;
  #windowStartMs: number | undefined;
  #fullWindows = 0;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;

  add(executingMs: number): void {
    this.#executingMs += executingMs;
  }

  tick(nowMs: number): void {
    this.#windowStartMs ??= nowMs;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#fullWindows = this.#executingMs >= OVERLOADED_SHARE * elapsedMs ? this.#fullWindows + 1 : 0;
    if (this.#fullWindows >= OVERLOADED_WINDOWS) this.#overloadedUntilMs = nowMs + OVERLOADED_MS;
    this.isOverloaded = nowMs < this.#overloadedUntilMs;
    this.#executingMs = 0;
    this.#windowStartMs = nowMs;
  }
}
