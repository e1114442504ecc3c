import { Timer } from "./timer.ts";

/**
 * A FIFO lock per slot. It serializes this client's transactions after a conflict, so that they stop aborting each
 * other.
 */
export class TransactionLock {
  /** The waiters for each locked slot. The holder of the lock is not in the list. */
  readonly #waiters = new Map<number, (() => void)[]>();

  /** Acquires the slot's lock. Resolves with the function that releases it, or with undefined after `timeoutMs`. */
  acquire(slot: number, timeoutMs: number): Promise<(() => void) | undefined> {
    const release = (): void => {
      const next = this.#waiters.get(slot)?.shift();
      if (next === undefined) this.#waiters.delete(slot);
      else next();
    };
    const waiters = this.#waiters.get(slot);
    if (waiters === undefined) {
      this.#waiters.set(slot, []);
      return Promise.resolve(release);
    }
    return new Promise((resolve) => {
      const grant = (): void => {
        timer.cancel();
        resolve(release);
      };
      const timeOut = (): void => {
        waiters.splice(waiters.indexOf(grant), 1);
        resolve(undefined);
      };
      const timer = new Timer(timeOut, timeoutMs);
      waiters.push(grant);
    });
  }
}
