import type { Server } from "node:net";
import { performance } from "node:perf_hooks";

/** The longest time for which other work waits while connections are accepted. */
export const ACCEPT_SLICE_MS_MAX = 20;

/**
 * Gives new connections a share of the thread. Since version 1.45, libuv accepts one connection per port in each turn of
 * its loop, so a thread whose turns take 5 ms would accept only 200 per second.
 *
 * An accepted connection therefore starts a time slice, in which long work waits and the turns are short. The slice ends
 * with the first turn that accepts nothing. It also ends once it has lasted as long as the other work before it, so
 * that a flood of connections gets about half of the thread.
 */
export class AcceptSlices {
  readonly #nowMs: () => number;
  /** Undefined between slices. */
  #endsMs: number | undefined;
  #lastEndMs: number = Number.NEGATIVE_INFINITY;
  #hasAcceptedInTurn = false;
  #waiting: (() => void)[] = [];

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** A connection beyond the server's limit counts too, because it has used the turn. */
  watch(server: Server): void {
    server.on("connection", this.onAccept).on("drop", this.onAccept);
  }

  readonly onAccept = (): void => {
    this.#hasAcceptedInTurn = true;
    if (this.#endsMs !== undefined) return;
    const nowMs = this.#nowMs();
    this.#endsMs = nowMs + Math.min(ACCEPT_SLICE_MS_MAX, nowMs - this.#lastEndMs);
    setImmediate(this.#endTurn);
  };

  get isRunning(): boolean {
    return this.#endsMs !== undefined;
  }

  /** Calls `run` when the running slice ends and before the next one begins, or at once if none is running. */
  runBetween(run: () => void): void {
    if (this.isRunning) this.#waiting.push(run);
    else run();
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#nowMs();
    const continues = this.#hasAcceptedInTurn && nowMs < (this.#endsMs as number);
    this.#hasAcceptedInTurn = false;
    if (continues) return void setImmediate(this.#endTurn);
    this.#endsMs = undefined;
    this.#lastEndMs = nowMs;
    for (const run of this.#waiting.splice(0)) run();
  };
}

/** All servers of a thread share its loop, and thus its slices. */
export const acceptSlices: AcceptSlices = new AcceptSlices();
