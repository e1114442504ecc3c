/** A confirmation is held for at most this long, which is half of the time that its publisher waits for it. */
const HELD_MS_MAX = 500;

/**
 * Slows the publishers on other nodes while this node is behind with its deliveries. A publisher may have only so many
 * unconfirmed messages, which also bounds this queue.
 */
export class HeldConfirmations {
  readonly #held: { readonly untilMs: number; readonly send: () => void }[] = [];

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  hold(nowMs: number, send: () => void): void {
    this.#held.push({ untilMs: nowMs + HELD_MS_MAX, send });
  }

  /** Sends the confirmations that are due, or all of them if the node has caught up. */
  release(nowMs: number, isBehind: boolean): void {
    const kept = isBehind ? this.#held.findIndex(({ untilMs }) => nowMs < untilMs) : -1;
    for (const { send } of this.#held.splice(0, kept < 0 ? this.#held.length : kept)) send();
  }
}
