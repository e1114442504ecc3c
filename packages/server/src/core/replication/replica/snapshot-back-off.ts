import type { ReplicaId } from "../../base/index.ts";

/** A peer that has refused a snapshot is asked again after this many ticks. The delay doubles with every refusal. */
export const SNAPSHOT_BACK_OFF_TICKS_MIN = 4;
/** The longest delay. The peer may be busy with another snapshot for minutes. */
export const SNAPSHOT_BACK_OFF_TICKS_MAX = 64;

interface Wait {
  readonly ticks: number;
  /** A negative number says how long ago the delay ended. */
  ticksLeft: number;
}

/** Exponential backoff for peers that did not take a snapshot. */
export class SnapshotBackOff {
  readonly #waits: Map<ReplicaId, Wait> = new Map();

  waits(peer: ReplicaId): boolean {
    return (this.#waits.get(peer)?.ticksLeft ?? 0) > 0;
  }

  failed(peer: ReplicaId): void {
    const before = this.#waits.get(peer)?.ticks ?? SNAPSHOT_BACK_OFF_TICKS_MIN / 2;
    const ticks = Math.min(before * 2, SNAPSHOT_BACK_OFF_TICKS_MAX);
    this.#waits.set(peer, { ticks, ticksLeft: ticks });
  }

  succeeded(peer: ReplicaId): void {
    this.#waits.delete(peer);
  }

  clear(): void {
    this.#waits.clear();
  }

  tick(): void {
    for (const [peer, wait] of this.#waits) {
      wait.ticksLeft -= 1;
      // The last failure is so old that it says nothing about the peer any more.
      if (wait.ticksLeft < -SNAPSHOT_BACK_OFF_TICKS_MAX) this.#waits.delete(peer);
    }
  }
}
