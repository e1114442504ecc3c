import {
  coverageProbe,
  type Index,
  type ReplicaId,
  SNAPSHOT_KEPT_MS,
  TICK_MS,
  index as toIndex,
} from "../../base/index.ts";
import type { PeerProgress } from "../../raft/index.ts";
import { SNAPSHOT_STALL_TICKS } from "./limits.ts";
import type { OpenSnapshot } from "./open-snapshot.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** A peer is current once it reaches an index within this many ticks after that index was the end of the log. */
export const CURRENT_TICKS = 20;
/** A peer that is catching up may pause for as long as the receiver of a snapshot, for example to restart. */
export const PIN_IDLE_TICKS_MAX: number = SNAPSHOT_KEPT_MS / TICK_MS;
/** The interval at which a leader looks for peers that are catching up without a snapshot. */
const SEARCH_TICKS = 10;

/** A peer that catches up from the log. It does so in rounds, like a new server in the Raft thesis (section 4.2.1). */
interface Follower {
  from: Index;
  /** The end of the log when the current round began. */
  until: Index;
  roundTicks: number;
  idleTicks: number;
}

/** A peer that needs the entries from an index on. */
export interface PinnedPeer {
  readonly peer: ReplicaId;
  readonly from: Index;
}

/**
 * Keeps the WAL from dropping the entries that a lagging peer needs. A pin lasts from before the peer's snapshot is
 * opened until the peer is current. If the entries were dropped earlier, the snapshot would be useless, and so might
 * the next one. A peer that catches up without a snapshot gets a pin too. A peer that makes no progress loses it.
 */
export class WalPins {
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  readonly #snapshots: () => readonly (OpenSnapshot | undefined)[];
  readonly #transfers: Map<ReplicaId, Index> = new Map();
  readonly #followers: Map<ReplicaId, Follower> = new Map();
  #lastSearch: readonly PeerProgress[] = [];
  #ticksSinceSearch = 0;
  #isPinning = false;

  /** The entries after each of the `snapshots` stay pinned while it is open, even between its transfers. */
  constructor(node: NodeServices, replica: ReplicaView, snapshots: () => readonly (OpenSnapshot | undefined)[]) {
    this.#node = node;
    this.#replica = replica;
    this.#snapshots = snapshots;
  }

  /** The peers whose snapshots are in transfer. */
  get copying(): PinnedPeer[] {
    return Array.from(this.#transfers, ([peer, from]) => ({ peer, from }));
  }

  /** The peers that are catching up from the log, and have recently made progress. */
  get following(): PinnedPeer[] {
    return [...this.#followers].flatMap(([peer, { from, idleTicks }]) =>
      idleTicks < SNAPSHOT_STALL_TICKS ? { peer, from } : [],
    );
  }

  /** Pins the entries from this index on. The peer's snapshot will include at least all earlier ones. */
  hold(peer: ReplicaId, from: Index): void {
    this.#followers.delete(peer);
    this.#transfers.set(peer, from);
    this.#updateWal();
  }

  /** The peer has installed its snapshot, and now needs the entries that were proposed meanwhile. */
  installed(peer: ReplicaId): void {
    const from = this.#transfers.get(peer);
    this.#transfers.delete(peer);
    if (from !== undefined) this.#follow(peer, from);
  }

  /** The peer's transfer has ended early. */
  drop(peer: ReplicaId): void {
    this.#transfers.delete(peer);
    this.#updateWal();
  }

  /** The replica no longer leads. If it is healthy it may soon lead again, so its followers' pins only expire. */
  clear(): void {
    this.#transfers.clear();
    if (!this.#replica.serves) this.#followers.clear();
    this.#updateWal();
  }

  tick(): void {
    this.#ticksSinceSearch = (this.#ticksSinceSearch + 1) % SEARCH_TICKS;
    if (this.#ticksSinceSearch === 0 && this.#replica.leads) this.search();
    if (this.#followers.size > 0) this.#advance();
    if (this.#isPinning || this.#followers.size > 0) this.#updateWal();
  }

  /** Pins the entries of the peers that are far behind, and have advanced since the last search. */
  search(): void {
    const { log, raft } = this.#node;
    const { group, id } = this.#replica;
    const farBytes = log.room.usualBytes / 2;
    const before = this.#lastSearch;
    this.#lastSearch = log.retainedBytes > farBytes ? raft.progress(group) : [];
    for (const { peer, matched } of this.#lastSearch) {
      if (peer === id || this.#followers.has(peer) || this.#transfers.has(peer)) continue;
      const from = toIndex(matched + 1);
      const hasAdvanced = before.some((other) => other.peer === peer && other.matched < matched);
      if (!hasAdvanced || log.bytesFrom(group, from) <= farBytes) continue;
      coverageProbe("replica: entries pinned for a peer without a snapshot");
      this.#follow(peer, from);
    }
  }

  #follow(peer: ReplicaId, from: Index): void {
    this.#followers.set(peer, { from, until: this.#node.log.last(this.#replica.group), roundTicks: 0, idleTicks: 0 });
  }

  #advance(): void {
    const { log, raft } = this.#node;
    const { group, leads } = this.#replica;
    const progress = leads ? raft.progress(group) : [];
    for (const [peer, follower] of this.#followers) {
      const known = progress.find((other) => other.peer === peer);
      const matched = known?.matched ?? 0;
      follower.roundTicks += 1;
      follower.idleTicks = matched >= follower.from ? 0 : follower.idleTicks + 1;
      if (matched >= follower.from) follower.from = toIndex(matched + 1);
      const isCurrent = matched >= follower.until && follower.roundTicks <= CURRENT_TICKS;
      const isGone = (leads && known === undefined) || follower.idleTicks >= PIN_IDLE_TICKS_MAX;
      if (isCurrent || isGone || follower.from < log.first(group)) this.#followers.delete(peer);
      else if (matched >= follower.until) this.#follow(peer, follower.from);
    }
  }

  #updateWal(): void {
    const { log } = this.#node;
    const { group } = this.#replica;
    const pins: number[] = [...this.#transfers.values()];
    for (const { from } of this.#followers.values()) pins.push(from);
    for (const snapshot of this.#snapshots()) {
      if (snapshot !== undefined && snapshot.position.index + 1 >= log.first(group))
        pins.push(snapshot.position.index + 1);
    }
    this.#isPinning = pins.length > 0;
    log.pin(group, this.#isPinning ? toIndex(Math.min(...pins)) : undefined);
  }
}
