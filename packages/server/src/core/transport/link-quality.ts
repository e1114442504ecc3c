import type { BootCounter } from "../base/index.ts";

/** A ping measures one round trip each second. */
const ROUND_TRIPS_KEPT = 5;
/** A link is unstable while its last two breaks lie within this time before now. */
const UNSTABLE_MS = 120_000;
/** A relayed link that is down for less than this has only changed its route. */
const REROUTE_MS_MAX = 1_000;

/** Records a link's round trips, and how often it breaks. */
export class LinkQuality {
  breaks = 0;
  #roundTripsMs: number[] = [];
  #lastBreakMs: number = Number.NEGATIVE_INFINITY;
  #unstableUntilMs: number = Number.NEGATIVE_INFINITY;
  #peerBoot: BootCounter | undefined;
  /** The link has broken if it returns at this time or later. */
  #brokenFromMs = 0;

  get roundTripMs(): number | undefined {
    return this.#roundTripsMs.length === 0 ? undefined : Math.min(...this.#roundTripsMs);
  }

  isUnstable(nowMs: number): boolean {
    return nowMs < this.#unstableUntilMs;
  }

  onRoundTrip(ms: number): void {
    if (this.#roundTripsMs.push(ms) > ROUND_TRIPS_KEPT) this.#roundTripsMs.shift();
  }

  onDown(nowMs: number, wasRelayed: boolean): void {
    this.#roundTripsMs = [];
    this.#brokenFromMs = nowMs + (wasRelayed ? REROUTE_MS_MAX : 0);
  }

  /** Only the return of the same process shows that the link has failed, and not the peer. */
  onUp(nowMs: number, peerBoot: BootCounter): void {
    if (peerBoot === this.#peerBoot && nowMs >= this.#brokenFromMs) {
      this.breaks += 1;
      this.#unstableUntilMs = this.#lastBreakMs + UNSTABLE_MS;
      this.#lastBreakMs = nowMs;
    }
    this.#peerBoot = peerBoot;
  }
}
