import { acceptSlices } from "../../platform/accept-slices.ts";

/** The work of this many sockets runs at once in a turn of the Node.js event loop, and as much again from the backlog. */
export const SOCKETS_PER_TURN = 256;
/** The end of a turn is noticed only after this much work, so that a few clients do not pay for it in every turn. */
const UNCOUNTED_MAX = 32;

/**
 * Spreads the work of a port's sockets over the turns of the Node.js event loop. libuv reports all ready sockets in one
 * turn. If thousands of clients log in or leave at the same moment, the node would not run Raft until it had served all.
 *
 * A socket has at most one piece of waiting work, which its next event runs first. That keeps each socket's order, and
 * bounds the backlog by the number of sockets.
 */
export class SocketWork {
  /** Oldest first. */
  readonly #backlog: Map<object, () => void> = new Map();
  #count = 0;
  #isScheduled = false;

  /** Runs the socket's waiting work. Returns whether its new work may run now. If not, the caller may `defer` it. */
  admit(socket: object): boolean {
    this.flush(socket);
    this.#count += 1;
    if (this.#count > UNCOUNTED_MAX) this.#schedule();
    return this.#count <= SOCKETS_PER_TURN;
  }

  defer(socket: object, run: () => void): void {
    this.#backlog.set(socket, run);
  }

  flush(socket: object): void {
    const run = this.#backlog.size === 0 ? undefined : this.#backlog.get(socket);
    if (run === undefined) return;
    this.#backlog.delete(socket);
    run();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => acceptSlices.runBetween(this.#endTurn));
  }

  readonly #endTurn = (): void => {
    this.#isScheduled = false;
    this.#count = 0;
    let left = SOCKETS_PER_TURN;
    for (const socket of this.#backlog.keys()) {
      if (left === 0) return this.#schedule();
      left -= 1;
      this.flush(socket);
    }
  };
}
