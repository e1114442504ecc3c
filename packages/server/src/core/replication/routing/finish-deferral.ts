import { coverageProbe } from "../../base/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

/** This covers the time in which a nearby client reads its reply and sends its next request. */
export const FINISH_DELAY_MS_MAX = 5;

type Dependencies = Pick<RoutingDependencies, "env" | "eligibility">;

/**
 * Lets the `finish` of a cross-shard batch share a disk write and a frame with the next write that this node proposes,
 * which is usually the next `prepare`. The `finish` takes its place among the replica's waiting writes at once, and
 * only the replica's wake-up is deferred. The locks stay meanwhile, so this affects only speed.
 */
export class FinishDeferral {
  readonly #deps: Dependencies;
  /** The replicas that have a deferred `finish`. */
  #deferred: Replica[] = [];
  /** Set from a `finish`, deferred or not, until the next other request or the end of the delay. */
  #deadlineMs: number | undefined;
  /** Whether a write has followed the previous `finish` in time. A read would only have waited longer for the locks. */
  #expectsWrite = false;
  #hasTimer = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  submit(replica: Replica, finish: Request, args: readonly Uint8Array[]): void {
    const nowMs = this.#deps.env.monotonicMs();
    this.#expire(nowMs);
    this.#deadlineMs ??= nowMs + FINISH_DELAY_MS_MAX;
    replica.requests.queueWrite(finish, args);
    if (!this.#expectsWrite || !this.#mayDefer(replica)) return replica.wake();
    coverageProbe("router: finish deferred");
    this.#deferred.push(replica);
    this.#setTimer(nowMs);
  }

  /** Whether nobody is known to wait for the replica's `finish`. */
  #mayDefer({ stateMachine, requests }: Replica): boolean {
    const prepared = stateMachine.lockingBatch?.prepared;
    // After a batch that has fetched, the next one probably fetches too, and so waits for the `finish`.
    if (prepared?.unfetched === undefined || (prepared.changes.events?.length ?? 0) > 0) return false;
    return !requests.hasReaders && !this.#deps.eligibility.shuttingDown;
  }

  /** Call this for every other request that goes to the leader of a shard on this node. */
  onRequest({ spec }: Request): void {
    if (this.#deadlineMs === undefined) return;
    this.#release(spec.flags.includes("write") && this.#deps.env.monotonicMs() < this.#deadlineMs);
  }

  #expire(nowMs: number): void {
    if (this.#deadlineMs !== undefined && nowMs >= this.#deadlineMs) this.#release(false);
  }

  #release(hasWriteFollowed: boolean): void {
    this.#expectsWrite = hasWriteFollowed;
    this.#deadlineMs = undefined;
    for (const replica of this.#deferred) replica.wake();
    this.#deferred = [];
  }

  /** Timers cannot be canceled, so one timer serves all batches that end while it runs. */
  #setTimer(nowMs: number): void {
    const deadlineMs = this.#deadlineMs;
    if (this.#hasTimer || deadlineMs === undefined) return;
    this.#hasTimer = true;
    this.#deps.env.setTimer(Math.max(0, deadlineMs - nowMs), () => {
      this.#hasTimer = false;
      this.#expire(deadlineMs);
      this.#setTimer(this.#deps.env.monotonicMs());
    });
  }
}
