/** A client whose next command may have to wait. */
export interface WaitingClient {
  /** Makes the client try its command again at the end of this event-loop iteration. */
  wake(): void;
}

/**
 * Clients whose next command waits for work on behalf of other clients. A released client may start one command even if
 * there is new work by then, so that none starves.
 */
export class WaitingClients {
  readonly #waiting: Set<WaitingClient> = new Set();
  readonly #released: WeakSet<WaitingClient> = new WeakSet();

  /** Returns true, once, if the client has been released. */
  takeTurn(client: WaitingClient): boolean {
    return this.#released.delete(client);
  }

  /** Returns false if the client is waiting already. */
  add(client: WaitingClient): boolean {
    if (this.#waiting.has(client)) return false;
    this.#waiting.add(client);
    return true;
  }

  remove(client: WaitingClient): void {
    this.#waiting.delete(client);
  }

  release(client: WaitingClient): void {
    if (!this.#waiting.delete(client)) return;
    this.#released.add(client);
    client.wake();
  }

  releaseAll(): void {
    for (const client of this.#waiting) this.release(client);
  }
}
