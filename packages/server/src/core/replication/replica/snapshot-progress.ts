import type { ReplicaId } from "../../base/index.ts";

/** The progress of a snapshot on its way to a peer. Bytes are those of the uncompressed rows. */
export interface SnapshotProgress {
  readonly peer: ReplicaId;
  /** What the peer has stored. */
  readonly bytes: number;
  /** An estimate, which improves as the rows are read. It is undefined at first, and never below `bytes`. */
  readonly totalBytes: number | undefined;
  /** Undefined during the first second. */
  readonly bytesPerSecond: number | undefined;
  /** Undefined while the total or the rate is unknown, and while the rate is 0. */
  readonly remainingMs: number | undefined;
  /** The time since the peer last stored a new chunk, or the transfer last waited for its rate limit. */
  readonly idleMs: number;
}

/** Why a transfer has ended early, or a snapshot was given up. The keys are public, as the `error` of an event. */
export const COPY_FAILURES = {
  "leader-changed": "the leader has changed",
  "sender-restarted": "the sender has restarted",
  "receiver-unreachable": "the receiver was unreachable",
  "receiver-silent": "the receiver stopped answering",
  "receiver-refused": "the receiver ended the transfer",
  "read-failed": "the sender could not read its rows",
  "log-truncated": "the sender's WAL no longer had the writes since the copy began",
  "no-room": "the sender had no room for the writes since the copy began",
} as const;

export type CopyFailure = keyof typeof COPY_FAILURES;

const SAMPLE_INTERVAL_MS = 1_000;
const SAMPLES_MAX = 30;

/** Measures how fast a number has grown over the last half minute. */
export class RecentRate {
  readonly #samples: { readonly value: number; readonly atMs: number }[] = [];

  /** Call this regularly, also while the value does not change. */
  sample(value: number, atMs: number): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && atMs - last.atMs < SAMPLE_INTERVAL_MS) return;
    if (this.#samples.push({ value, atMs }) > SAMPLES_MAX) this.#samples.shift();
  }

  get perSecond(): number | undefined {
    const first = this.#samples[0];
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined || first === last) return undefined;
    return Math.round((1_000 * (last.value - first.value)) / (last.atMs - first.atMs));
  }

  /** The time in which the value grows by `amount`, or undefined if it does not grow. */
  msFor(amount: number): number | undefined {
    const { perSecond = 0 } = this;
    return perSecond > 0 ? Math.round((1_000 * amount) / perSecond) : undefined;
  }
}
