import { median } from "../../core/base/index.ts";

/** The analysis of a failover benchmark, as pure functions of the recorded events, without a clock or network. */

/** Measures the longest time without an acknowledged write on one shard, around one kill. */
export class GapMeter {
  #lastMs: number | undefined;
  #longestMs = 0;
  #acks = 0;

  /** The total number of acknowledged writes. */
  get acks(): number {
    return this.#acks;
  }

  ack(nowMs: number): void {
    if (this.#lastMs !== undefined) this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.#acks += 1;
  }

  /** Resets the longest gap. The current gap still counts from the last acknowledgement. */
  begin(): void {
    this.#longestMs = 0;
  }

  /** Returns the longest gap since `begin`, including the current gap. */
  longest(nowMs: number): number {
    return this.#lastMs === undefined ? this.#longestMs : Math.max(this.#longestMs, nowMs - this.#lastMs);
  }
}

/** A key to which one writer writes 1, 2, 3 and so on, one write at a time. */
export interface WrittenKey {
  readonly key: string;
  /** The last acknowledged number, or 0 if there is none. */
  acked: number;
  /** The last number sent. It equals `acked`, or `acked + 1` if the outcome of that write is unknown. */
  attempted: number;
}

export interface LostWrite {
  readonly key: string;
  readonly acked: number;
  /** The number that the key holds, or null if it holds none. */
  readonly found: number | null;
}

/**
 * Checks that a key holds the last acknowledged number, or the next number if the outcome of that write is unknown. A
 * writer abandons a key after an unknown outcome, so a write that takes effect late cannot be mistaken for a lost
 * write.
 */
export function findLostWrite(written: WrittenKey, found: number | null): LostWrite | undefined {
  const kept = found === null ? written.acked === 0 : found >= written.acked && found <= written.attempted;
  return kept ? undefined : { key: written.key, acked: written.acked, found };
}

export interface Kill {
  readonly node: string;
  /** The longest gap of each shard that the node led when it was killed. */
  readonly ledGapsMs: Readonly<Record<string, number>>;
  /** The longest gap of each other shard, which shows how the failover affects unrelated shards. */
  readonly otherGapsMs: Readonly<Record<string, number>>;
  /** The time from the kill until every node was ready and every shard had acknowledged a write again. */
  readonly wholeAfterMs: number;
}

export interface Spread {
  readonly count: number;
  readonly min: number;
  readonly median: number;
  readonly max: number;
}

export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null;
  return { count: values.length, min: Math.min(...values), median: median(values), max: Math.max(...values) };
}

export interface FailoverSummary {
  /** The gaps of all shards that lost their leader, over all kills. */
  readonly ledGapsMs: Spread | null;
  readonly otherGapsMs: Spread | null;
  readonly wholeAfterMs: Spread | null;
}

export function summarizeKills(kills: readonly Kill[]): FailoverSummary {
  return {
    ledGapsMs: spread(kills.flatMap((kill) => Object.values(kill.ledGapsMs))),
    otherGapsMs: spread(kills.flatMap((kill) => Object.values(kill.otherGapsMs))),
    wholeAfterMs: spread(kills.map((kill) => kill.wholeAfterMs)),
  };
}
