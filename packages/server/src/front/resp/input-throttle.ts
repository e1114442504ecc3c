import { INPUT_ITERATION_BYTES_MAX, INPUT_ITERATION_SOCKETS_MAX } from "../../core/base/index.ts";
import { acceptSlices } from "../../platform/accept-slices.ts";

/** Chunks below this size hold small commands, and are not counted. */
export const COUNTED_CHUNK_BYTES_MIN: number = 8 * 1024;

/** A socket that `InputThrottle` can pause until a later iteration of the Node.js event loop. */
export interface ThrottledSocket {
  throttle(): void;
  unthrottle(): void;
}

/**
 * Limits the input that a port reads in one iteration of the Node.js event loop. Without a limit, libuv reads up to 32
 * chunks of 64 KiB from each socket per iteration, so 200 clients that send large values would delay all other clients
 * by half a second.
 *
 * Once the limit is reached, every socket that delivers another large chunk is paused. Each later iteration resumes a
 * few of the paused sockets, in FIFO order. The same happens during a time slice in which connections are accepted,
 * because libuv accepts only one per iteration.
 */
export class InputThrottle {
  #iterationBytes = 0;
  #isResetScheduled = false;
  #throttled: Set<ThrottledSocket> = new Set();

  countInput(socket: ThrottledSocket, bytes: number): void {
    if (bytes < COUNTED_CHUNK_BYTES_MIN) return;
    this.#iterationBytes += bytes;
    this.#scheduleReset();
    const mayContinue = this.#iterationBytes <= INPUT_ITERATION_BYTES_MAX && !acceptSlices.isRunning;
    if (mayContinue || this.#throttled.has(socket)) return;
    this.#throttled.add(socket);
    socket.throttle();
  }

  #scheduleReset(): void {
    if (this.#isResetScheduled) return;
    this.#isResetScheduled = true;
    setImmediate(() => acceptSlices.runBetween(() => this.#nextIteration()));
  }

  #nextIteration(): void {
    this.#isResetScheduled = false;
    this.#iterationBytes = 0;
    let count = 0;
    for (const socket of this.#throttled) {
      if (count === INPUT_ITERATION_SOCKETS_MAX) break;
      count += 1;
      this.#throttled.delete(socket);
      socket.unthrottle();
    }
    if (this.#throttled.size > 0) this.#scheduleReset();
  }
}

interface Pausable {
  pause(): unknown;
  resume(): unknown;
}

/** A socket that is read only while neither its `Connection` nor the port's `InputThrottle` has paused it. */
export class ThrottledInput implements ThrottledSocket {
  readonly #source: Pausable;
  #isPaused = false;
  #isThrottled = false;

  constructor(source: Pausable) {
    this.#source = source;
  }

  pause(): void {
    this.#isPaused = true;
    this.#source.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isThrottled) this.#source.resume();
  }

  throttle(): void {
    this.#isThrottled = true;
    this.#source.pause();
  }

  unthrottle(): void {
    this.#isThrottled = false;
    if (!this.#isPaused) this.#source.resume();
  }
}
