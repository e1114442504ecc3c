import { INPUT_TURN_BYTES_MAX, INPUT_TURN_SOCKETS_MAX } from "../../core/base/index.ts";

/** Chunks below this size hold small commands, and are not counted. */
const MUCH_BYTES = 8 * 1024;

/** A socket whose reads can be deferred to a later event-loop iteration. */
export interface Deferred {
  defer(): void;
  goOn(): void;
}

/**
 * Limits the input that a port reads in one event-loop iteration. libuv reads up to 32 chunks of 64 KiB from each
 * socket per iteration, so 200 clients that send large values would delay all other clients by half a second. Above the
 * limit, sockets are paused. Each later iteration resumes a few of them, in FIFO order.
 */
export class Inflow {
  #turnBytes = 0;
  #turnEnds = false;
  #deferred: Set<Deferred> = new Set();

  arrived(socket: Deferred, bytes: number): void {
    if (bytes < MUCH_BYTES) return;
    this.#turnBytes += bytes;
    this.#awaitEnd();
    if (this.#turnBytes <= INPUT_TURN_BYTES_MAX || this.#deferred.has(socket)) return;
    this.#deferred.add(socket);
    socket.defer();
  }

  #awaitEnd(): void {
    if (this.#turnEnds) return;
    this.#turnEnds = true;
    setImmediate(() => this.#nextTurn());
  }

  #nextTurn(): void {
    this.#turnEnds = false;
    this.#turnBytes = 0;
    let count = 0;
    for (const socket of this.#deferred) {
      if (count === INPUT_TURN_SOCKETS_MAX) break;
      count += 1;
      this.#deferred.delete(socket);
      socket.goOn();
    }
    if (this.#deferred.size > 0) this.#awaitEnd();
  }
}
