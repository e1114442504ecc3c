import { INPUT_ITERATION_BYTES_MAX, INPUT_ITERATION_SOCKETS_MAX } from "../../core/base/index.ts";

/** Chunks below this size hold small commands, and are not counted. */
const COUNTED_CHUNK_BYTES_MIN = 8 * 1024;

/** A socket whose reads can be deferred to a later event-loop iteration. */
export interface ThrottledSocket {
  defer(): void;
  undefer(): void;
}

/**
 * Limits the input that a port reads in one iteration of Node's event loop. libuv reads up to 32 chunks of 64 KiB from
 * each socket per iteration, so 200 clients that send large values would delay all other clients by half a second.
 * Above the limit, sockets are paused. Each later iteration resumes a few of them, in FIFO order.
 */
export class InputThrottle {
  #iterationBytes = 0;
  #isResetScheduled = false;
  #deferred: Set<ThrottledSocket> = new Set();

  arrived(socket: ThrottledSocket, bytes: number): void {
    if (bytes < COUNTED_CHUNK_BYTES_MIN) return;
    this.#iterationBytes += bytes;
    this.#scheduleReset();
    if (this.#iterationBytes <= INPUT_ITERATION_BYTES_MAX || this.#deferred.has(socket)) return;
    this.#deferred.add(socket);
    socket.defer();
  }

  #scheduleReset(): void {
    if (this.#isResetScheduled) return;
    this.#isResetScheduled = true;
    setImmediate(() => this.#nextIteration());
  }

  #nextIteration(): void {
    this.#isResetScheduled = false;
    this.#iterationBytes = 0;
    let count = 0;
    for (const socket of this.#deferred) {
      if (count === INPUT_ITERATION_SOCKETS_MAX) break;
      count += 1;
      this.#deferred.delete(socket);
      socket.undefer();
    }
    if (this.#deferred.size > 0) this.#scheduleReset();
  }
}

interface Pausable {
  pause(): unknown;
  resume(): unknown;
}

/** A socket that is read only while neither its `Connection` nor the port's `InputThrottle` has paused it. */
export class ThrottledInput implements ThrottledSocket {
  readonly #source: Pausable;
  #paused = false;
  #deferred = false;

  constructor(source: Pausable) {
    this.#source = source;
  }

  pause(): void {
    this.#paused = true;
    this.#source.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#deferred) this.#source.resume();
  }

  defer(): void {
    this.#deferred = true;
    this.#source.pause();
  }

  undefer(): void {
    this.#deferred = false;
    if (!this.#paused) this.#source.resume();
  }
}
