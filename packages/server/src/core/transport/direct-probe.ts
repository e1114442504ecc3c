import type { PeerStream } from "./stream.ts";

const PROBE_INTERVAL_MS = 1_000;
/** The direct path takes over after this many successful probes in a row. */
const PROBES_NEEDED = 5;
const PROBES_NEEDED_IF_UNSTABLE = 60;
/** While the direct path answers, the relayed stream is pinged at this interval, so that its silence means a fault. */
export const RELAY_PING_MS = 100;
/** After this silence, one probe is enough. The link must work again when the election for a hung relay begins. */
const RELAY_STALL_MS = 400;

/** Tests the direct path of a relayed link. A probe is a connection that exchanges hellos, like one to a seed. */
export class DirectProbe {
  /** The last probe, unless it has been answered. */
  #stream: PeerStream | undefined;
  #nextMs = 0;
  #successes = 0;
  /** "bypassed" means that the peer has answered a probe since the relayed stream stalled. */
  #relay: "working" | "stalled" | "bypassed" = "working";

  get isAnswered(): boolean {
    return this.#successes > 0;
  }

  /** Call every tick, before `hasPassed`, with the time for which the relayed stream has been silent. */
  watchRelay(silentMs: number): void {
    if (silentMs < RELAY_STALL_MS) this.#relay = "working";
    else if (this.#relay === "working" && this.isAnswered) {
      this.#relay = "stalled";
      this.#nextMs = 0;
    }
  }

  /** Call every tick. `dial` is told whether the previous probe has failed. */
  tick(nowMs: number, dial: (hasFailed: boolean) => PeerStream): void {
    if (nowMs < this.#nextMs || this.#stream?.closed === false) return;
    const hasFailed = this.#stream !== undefined;
    if (hasFailed) this.#successes = 0;
    this.#nextMs = nowMs + PROBE_INTERVAL_MS;
    this.#stream = dial(hasFailed);
  }

  /** Call when the peer has sent its hello on a stream that expected no particular node. */
  onAnswer(stream: PeerStream): void {
    if (stream !== this.#stream) return;
    this.#stream = undefined;
    this.#successes += 1;
    if (this.#relay === "stalled") this.#relay = "bypassed";
  }

  hasPassed(isUnstable: boolean): boolean {
    return this.#relay === "bypassed" || this.#successes >= (isUnstable ? PROBES_NEEDED_IF_UNSTABLE : PROBES_NEEDED);
  }
}
