import { assert, coverageProbe } from "../../base/index.ts";
import { noEffectError } from "../../execution/commands/index.ts";
import { ALL_KEYS, type Claim, type Footprint, footprintOf } from "../order/index.ts";
import { errorFrame } from "../wire/index.ts";
import type { Shared, Task, Waiter } from "./context.ts";
import type { Input } from "./input.ts";
import type { Upstream } from "./upstream.ts";

/** A close that was sent before a write has arrived this long after it, even if TCP had to send it three times. */
const LATE_CLOSE_MS = 1_000;
/** A pipeline with more commands left than this would hold up others for too long if its claim outlasted a job. */
const SHORT_PIPELINE_COMMANDS_MAX = 32;

const WAITED_TOO_LONG = errorFrame(
  noEffectError(
    "CLUSTERDOWN",
    "The command had no effect: it has waited too long for an earlier write that may use its keys, and whose shard does not answer",
  ),
);

/** A connected client claims all keys only for its current job, and not for a FLUSHDB further on in its input. */
const declaredOnly = (footprint: Footprint | undefined): Footprint | undefined =>
  footprint && { hashes: footprint.hashes, hasAllKeys: false };

/** Orders one client's unfinished writes with those of other clients. */
export class PendingWrites {
  readonly #shared: Shared;
  readonly #client: Waiter;
  readonly #input: Input;
  /** When the client's last input arrived. It had not closed its connection before that. */
  #inputStamp = 0;
  /** Oldest first. Each further one covers the input that has arrived since the one before, so none is scanned twice. */
  #claims: Claim[] = [];
  /** It covers more than the declared keys, and ends with the current job. */
  #jobClaim: Claim | undefined;
  /** If the claims are those of a client that has left, the size of the input that they cover. */
  #abandonedBytes: number | undefined;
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
    const sinceMs = this.#shared.env.monotonicMs() - LATE_CLOSE_MS;
    return this.#heldSinceMs <= sinceMs && this.#shared.order.lastTimeoutMs > sinceMs;
  }

  /** Waits for the earlier claims on the keys of the current job. Returns false after the longest pause. */
  *awaitTurn({ pause, login }: Upstream): Task<boolean> {
    const { order, cancellations, env, limits } = this.#shared;
    const stamp = this.#inputStamp;
    const { taken } = this.#input;
    const footprint = footprintOf(taken);
    if (footprint === undefined) return true;
    this.#renewIfOutdated();
    const weakUntilMs = env.monotonicMs() + LATE_CLOSE_MS;
    for (let claim = order.conflictOf(taken, footprint, stamp, false); claim !== undefined || cancellations.isFull; ) {
      assert(claim?.owner !== this, "a client never waits for its own claim");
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
      if (claim?.owner === undefined || (skipsWeak && claim.isWeak))
        claim = order.conflictOf(taken, footprint, stamp, skipsWeak);
    }
    this.#heldSinceMs = undefined;
    return true;
  }

  onInput(isOverdue: boolean): void {
    this.#inputStamp = this.#shared.order.nextStamp();
    if (!isOverdue) this.release();
  }

  /** Call this after the input has forgotten the job's commands. */
  onJobEnd(hasTakenAllKeys: boolean): void {
    const input = this.#input;
    this.#wasHeld = false;
    this.#setJobClaim(undefined);
    if (this.#claims.length === 0) return;
    // The claim of a client that has failed to log in must end.
    if (input.parser.unauthenticated) this.#replaceClaims();
    else if (this.#abandonedBytes !== undefined) {
      // The keys of the commands that have run are freed each time that half of the input is done, which takes linear time.
      if (hasTakenAllKeys || 2 * input.untakenBytes <= this.#abandonedBytes) this.#abandon();
    } else if (input.hasBacklogBeyond(SHORT_PIPELINE_COMMANDS_MAX)) this.release();
    else this.#renewIfOutdated();
  }

  /** A write has been sent, or the client has run out of commands. */
  resetWait(): void {
    this.#heldSinceMs = undefined;
  }

  /** The client may close its connection before the proxy can know. Writes that arrive from now on wait. */
  claimAsOverdue(isSocketPaused: boolean): void {
    const { order } = this.#shared;
    const input = this.#input;
    const last = this.#claims.at(-1);
    const isWeak = this.#wasHeld && !isSocketPaused;
    if (input.hasTakenAllKeys) {
      this.#jobClaim ??= order.claim(this, order.nextStamp(), () => ALL_KEYS);
      this.#jobClaim.isWeak = isWeak;
    }
    if (last?.isWeak !== isWeak) for (const claim of this.#claims) claim.isWeak = isWeak;
    if (last !== undefined && (last.stamp >= this.#inputStamp || !order.isIndexed(last))) return;
    const footprint = () => declaredOnly(last === undefined ? input.footprint() : input.addedFootprint());
    const claim = order.claim(this, order.nextStamp(), footprint);
    claim.isWeak = isWeak;
    this.#claims.push(claim);
  }

  /** The client has closed its connection, at some time since its last input. */
  claimAsAbandoned(): void {
    if (this.#abandonedBytes === undefined) this.#abandon();
  }

  /** The client has timed out. The writes of its job are in doubt from now on, and not only once they are dropped. */
  claimAsInDoubt(): void {
    const input = this.#input;
    // During the handshake, the first job has not taken its commands yet.
    const commands = input.taken.length > 0 ? input.taken : input.unfinished();
    this.#setJobClaim(this.#shared.order.claimInDoubt(this, this.#inputStamp, commands));
  }

  release(): void {
    this.#abandonedBytes = undefined;
    this.#setJobClaim(undefined);
    if (this.#claims.length > 0) for (const claim of this.#claims.splice(0)) this.#shared.order.release(this, claim);
  }

  #abandon(): void {
    this.#abandonedBytes = this.#input.untakenBytes;
    this.#replaceClaims();
  }

  /** The writes that arrived before the client's last input need not wait for it, and it may have to wait for them. */
  #renewIfOutdated(): void {
    const stamp = this.#inputStamp;
    if (this.#claims.length > 0 && (this.#claims[0] as Claim).stamp < stamp) this.#replaceClaims();
    // A claim for a write in doubt is never outdated, because no input follows it.
    if (this.#jobClaim !== undefined && this.#jobClaim.stamp < stamp)
      this.#setJobClaim(this.#shared.order.claim(this, stamp, () => ALL_KEYS));
  }

  #replaceClaims(): void {
    const { order } = this.#shared;
    const input = this.#input;
    const previous = this.#claims;
    const footprint =
      this.#abandonedBytes === undefined
        ? () => declaredOnly(input.footprint())
        : () => (input.isTooLongToScan ? ALL_KEYS : input.footprint());
    this.#claims = [order.claim(this, this.#inputStamp, footprint)];
    for (const claim of previous) order.release(this, claim);
  }

  #setJobClaim(claim: Claim | undefined): void {
    const previous = this.#jobClaim;
    this.#jobClaim = claim;
    if (previous !== undefined) this.#shared.order.release(this, previous);
  }
}
