import { type NodeId } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";

/** A node gives up leadership if its clock is further than this from the median. NTP keeps clocks within 100 ms. */
export const CLOCK_OFFSET_MS_MAX = 5_000;
/** Number of recent samples kept per node. The least delayed sample is used. */
export const CLOCK_SAMPLES = 4;

/**
 * Measures the skew of this host's clock. Log time follows the leaders' clocks and never goes back, so a leader whose
 * clock is ahead would expire keys early. A node whose clock is far from the median of all clocks therefore gives up
 * leadership. The median includes the node's own clock: two nodes cannot tell whose clock is wrong, so only a majority
 * can declare a clock skewed.
 */
export class ClockSkewMonitor {
  /** Recent samples for each node: its clock minus the local clock when the message arrived. */
  readonly #heard: Map<NodeId, number[]> = new Map();
  #offsetMs = 0;
  /**
   * Whether the clock was skewed at the last call of `changed`. This is the state that is logged and reported to peers.
   */
  reportedSkewed = false;

  /** Records a sample: the peer's clock when it sent the message, and the local clock now. */
  heard(node: NodeId, theirWallMs: number, ownWallMs: number): void {
    const samples = this.#heard.get(node) ?? [];
    this.#heard.set(node, samples);
    samples.push(theirWallMs - ownWallMs);
    if (samples.length > CLOCK_SAMPLES) samples.shift();
    this.#updateOffset();
  }

  /** Drops the samples of a node whose link is down, because they would become stale. */
  forget(node: NodeId): void {
    if (this.#heard.delete(node)) this.#updateOffset();
  }

  /** The local clock minus the median of all clocks. Positive if the local clock is ahead. */
  get offsetMs(): number {
    return this.#offsetMs;
  }

  get isSkewed(): boolean {
    return Math.abs(this.#offsetMs) > CLOCK_OFFSET_MS_MAX;
  }

  /** Returns true, and logs the change, if the clock has become skewed or has recovered since the last call. */
  changed(env: Pick<Env, "log">): boolean {
    if (this.isSkewed === this.reportedSkewed) return false;
    this.reportedSkewed = this.isSkewed;
    const offset = { offsetMs: Math.round(this.#offsetMs) };
    if (this.isSkewed)
      env.log(
        "warn",
        "this host's clock differs from the other nodes' clocks, so this node gives up leadership",
        offset,
      );
    else env.log("info", "this host's clock agrees with the other nodes' clocks again", offset);
    return true;
  }

  #updateOffset(): void {
    const clocks = [0];
    // A delayed message makes its sender's clock appear to be behind, so use the least delayed sample.
    for (const samples of this.#heard.values()) clocks.push(Math.max(...samples));
    clocks.sort((left, right) => left - right);
    const upper = clocks[clocks.length >> 1] as number;
    const lower = clocks[(clocks.length - 1) >> 1] as number;
    // With an even number of clocks, any value between the middle two is a median. Choose the one closest to the local
    // clock.
    const median = lower > 0 ? lower : Math.min(upper, 0);
    this.#offsetMs = median === 0 ? 0 : -median;
  }
}
