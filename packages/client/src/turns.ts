/**
 * A FIFO lock per slot. It serializes this client's transactions after a conflict, so that they stop aborting each
 * other.
 */
export class Turns {
  /** The waiters for each locked slot. The holder of the lock is not in the list. */
  readonly #waiting = new Map<number, (() => void)[]>();

  /** Acquires the slot's lock. Resolves with the function that releases it, or with undefined after `timeoutMs`. */
  take(slot: number, timeoutMs: number): Promise<(() => void) | undefined> {
    const end = (): void => {
      const next = this.#waiting.get(slot)?.shift();
      if (next === undefined) this.#waiting.delete(slot);
      else next();
    };
    const waiting = this.#waiting.get(slot);
    if (waiting === undefined) {
      this.#waiting.set(slot, []);
      return Promise.resolve(end);
    }
    return new Promise((resolve) => {
      const begin = (): void => {
        clearTimeout(timer);
        resolve(end);
      };
      const timer = setTimeout(() => {
        waiting.splice(waiting.indexOf(begin), 1);
        resolve(undefined);
      }, timeoutMs);
      waiting.push(begin);
    });
  }
}
