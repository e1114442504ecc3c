import { coverageProbe } from "../../base/index.ts";
import { noEffectError } from "../../execution/commands/index.ts";
import { type Claim, footprintOf, UNKNOWN_FOOTPRINT } from "../order/index.ts";
import { errorFrame } from "../wire/index.ts";
import type { Shared, Task, Waiter } from "./context.ts";
import type { Input } from "./input.ts";
import type { Upstream } from "./upstream.ts";

/** A close that was sent before a write has arrived this long after it, even if TCP had to send it three times. */
const LATE_CLOSE_MS = 1_000;
const CONGESTED_MS = 1_000;

const WAITED_TOO_LONG = errorFrame(
  noEffectError(
    "CLUSTERDOWN",
    "The command had no effect: it has waited too long for an earlier write that may use its keys, and whose shard does not answer",
  ),
);

/** Orders one client's unfinished writes with those of other clients. */
export class PendingWrites {
  readonly #shared: Shared;
  readonly #client: Waiter;
  readonly #input: Input;
  /** When the client's last input arrived. It had not closed its connection before that. */
  #inputStamp = 0;
  /** Oldest first. Each further one covers the input that has arrived since the one before, so none is scanned twice. */
  #claims: Claim[] = [];
  /** A failed wait does not reset this, so that a pipeline does not wait the longest time again for each round. */
  #heldSinceMs: number | undefined;

  /** The current job has waited for a claim. */
  #wasHeld = false;

  constructor(shared: Shared, client: Waiter, input: Input) {
    this.#shared = shared;
    this.#client = client;
    this.#input = input;
  }

  /** If this is true, the caller must run `awaitTurn` before it sends a new write. */
  get mayHaveToWait(): boolean {
    return this.#shared.order.hasClaimsBefore(this.#inputStamp);
  }

  /**
   * The job has been held for long, while other clients time out. That counts as a pause, because the writes of clients
   * that have left run one at a time, and their resends could arrive faster.
   */
  get isCongested(): boolean {
    if (this.#heldSinceMs === undefined) return false;
    const sinceMs = this.#shared.env.monotonicMs() - CONGESTED_MS;
    return this.#heldSinceMs <= sinceMs && this.#shared.order.lastTimeoutMs > sinceMs;
  }

  /** Waits for the earlier claims on the keys of the current job. Returns false after the longest pause. */
  *awaitTurn({ pause, login }: Upstream): Task<boolean> {
    const { order, cancellations, env, limits } = this.#shared;
    const stamp = this.#inputStamp;
    const footprint = footprintOf(this.#input.taken);
    if (footprint === undefined) return true;
    this.#renewIfOutdated();
    const weakUntilMs = env.monotonicMs() + LATE_CLOSE_MS;
    for (let claim = order.conflictOf(footprint, stamp, false); claim !== undefined || cancellations.isFull; ) {
      coverageProbe("proxy: write waits for an earlier one");
      this.#wasHeld = true;
      this.#heldSinceMs ??= env.monotonicMs();
      if (env.monotonicMs() - this.#heldSinceMs >= limits.pauseMsMax) {
        pause.lastError = WAITED_TOO_LONG;
        return false;
      }
      cancellations.offerLogin(login);
      claim?.waiters.add(this.#client);
      try {
        do yield pause.wakeAtTick();
        while (this.#client.abandonIfTimedOut());
      } finally {
        claim?.waiters.delete(this.#client);
      }
      const skipsWeak = env.monotonicMs() >= weakUntilMs;
      if (claim?.isReleased !== false || (skipsWeak && claim.isWeak))
        claim = order.conflictOf(footprint, stamp, skipsWeak);
    }
    this.#heldSinceMs = undefined;
    return true;
  }

  onInput(isOverdue: boolean): void {
    this.#inputStamp = this.#shared.order.nextStamp();
    if (!isOverdue) this.release();
  }

  onJobEnd(): void {
    const [claim] = this.#claims;
    this.#wasHeld = false;
    // The claim of a client that has failed to log in must end.
    if (claim !== undefined && this.#input.parser.unauthenticated) this.#replaceClaims(claim.isAbandoned);
    else this.#renewIfOutdated();
  }

  /** A write has been sent, or the client has run out of commands. */
  resetWait(): void {
    this.#heldSinceMs = undefined;
  }

  /** The client may close its connection before the proxy can know. Writes that arrive from now on wait. */
  claimAsOverdue(isSocketPaused: boolean): void {
    const { order } = this.#shared;
    const last = this.#claims.at(-1);
    const isWeak = this.#wasHeld && !isSocketPaused;
    if (last?.isWeak !== isWeak) for (const claim of this.#claims) claim.isWeak = isWeak;
    if (last !== undefined && (last.stamp >= this.#inputStamp || !order.isIndexed(last))) return;
    const footprint = () => (last === undefined ? this.#input.footprint() : this.#input.addedFootprint());
    const claim = order.claim(order.nextStamp(), false, footprint);
    claim.isWeak = isWeak;
    this.#claims.push(claim);
  }

  /** The client has closed its connection, at some time since its last input. */
  claimAsAbandoned(): void {
    if (this.#claims[0]?.isAbandoned !== true) this.#replaceClaims(true);
  }

  release(): void {
    if (this.#claims.length > 0) for (const claim of this.#claims.splice(0)) this.#shared.order.release(claim);
  }

  /** The writes that arrived before the client's last input need not wait for it, and it may have to wait for them. */
  #renewIfOutdated(): void {
    if (this.#claims.length > 0 && (this.#claims[0] as Claim).stamp < this.#inputStamp) this.#replaceClaims(false);
  }

  #replaceClaims(isAbandoned: boolean): void {
    const { order } = this.#shared;
    const input = this.#input;
    const previous = this.#claims;
    const footprint = () => (isAbandoned && input.isTooLongToScan ? UNKNOWN_FOOTPRINT : input.footprint());
    this.#claims = [order.claim(this.#inputStamp, isAbandoned, footprint)];
    for (const claim of previous) order.release(claim);
  }
}
