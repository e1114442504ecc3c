import { type Index, type ReplicaId, index as toIndex } from "../../base/index.ts";
import { SNAPSHOT_STALL_TICKS } from "./limits.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

interface Pin {
  from: Index;
  /**
   * The peer has installed its snapshot and is catching up to this index. It is undefined while the snapshot is in
   * transfer.
   */
  readonly until: Index | undefined;
  idleTicks: number;
}

/**
 * Keeps the WAL from dropping the entries that a peer needs after its snapshot. A pin lasts from before the snapshot is
 * opened until the peer has caught up with the log as it was at the installation. If the entries were dropped earlier,
 * the snapshot would be useless, and so might the next one. A peer that makes no progress loses its pin.
 */
export class WalPins {
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  readonly #pins: Map<ReplicaId, Pin> = new Map();

  constructor(node: NodeServices, replica: ReplicaView) {
    this.#node = node;
    this.#replica = replica;
  }

  /** Pins the entries from this index on. The peer's snapshot will include at least all earlier ones. */
  hold(peer: ReplicaId, from: Index): void {
    this.#pins.set(peer, { from, until: undefined, idleTicks: 0 });
    this.#updateWal();
  }

  /** The peer has installed its snapshot, and now needs the entries that were proposed meanwhile. */
  installed(peer: ReplicaId): void {
    const pin = this.#pins.get(peer);
    if (pin === undefined) return;
    this.#pins.set(peer, { from: pin.from, until: this.#node.log.last(this.#replica.group), idleTicks: 0 });
  }

  drop(peer: ReplicaId): void {
    if (this.#pins.delete(peer)) this.#updateWal();
  }

  clear(): void {
    this.#pins.clear();
    this.#updateWal();
  }

  tick(): void {
    if (this.#pins.size === 0) return;
    const followers = [...this.#pins].filter(([, pin]) => pin.until !== undefined);
    if (followers.length === 0) return;
    const progress = this.#node.raft.progress(this.#replica.group);
    for (const [peer, pin] of followers) {
      const matched = progress.find((other) => other.peer === peer)?.matched ?? 0;
      pin.idleTicks = matched >= pin.from ? 0 : pin.idleTicks + 1;
      if (matched >= pin.from) pin.from = toIndex(matched + 1);
      if (matched >= (pin.until as Index) || pin.idleTicks >= SNAPSHOT_STALL_TICKS) this.#pins.delete(peer);
    }
    this.#updateWal();
  }

  #updateWal(): void {
    let from: Index | undefined;
    for (const pin of this.#pins.values()) if (from === undefined || pin.from < from) from = pin.from;
    this.#node.log.pin(this.#replica.group, from);
  }
}
