import { DISK_RESERVE_BYTES, type ReplicaId, SNAPSHOT_KEPT_MS, type Term } from "../../base/index.ts";
import type { CopyFailure } from "./snapshot-progress.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** The name under which the store keeps a snapshot's chunks. `snapshot` is the sender's id of it. */
export const storedNameOf = (from: ReplicaId, snapshot: number): string => `${from}:${snapshot}`;

/** A nearly full disk still takes this many chunks, because a small snapshot may replace many rows or restore a quorum. */
const FULL_DISK_CHUNKS_MAX = 32;
/** A copy that has filled the disk is tried again with this multiple of the space that it had. */
const RETRY_SPACE_FACTOR = 1.1;
/** It is also tried again after this time, because the shard may have shrunk. */
const RETRY_MS = 3_600_000;
/** Stored chunks are assumed to take at most this multiple of their size. Other files have taken the rest. */
const STORED_FACTOR_MAX = 4;

interface Source {
  readonly from: number;
  readonly snapshot: number;
  /** Unknown after a restart. */
  readonly term?: Term;
}

/**
 * Follows the copy to this replica across its attempts. It remembers that one did not fit on the disk. It also notices
 * that the copy begins again in a later term, whose leader knows nothing of the earlier attempt. Within a term, the
 * leader reports that itself (`OutgoingCopies`).
 */
export class IncomingCopy {
  /** The bytes of all chunks that have arrived since the start of the process. */
  receivedBytes = 0;
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  /** Where the most recent chunk came from. */
  #source: Source | undefined;
  #atFirstChunk = { freeBytes: Number.POSITIVE_INFINITY, receivedBytes: 0 };
  #shortage: { readonly neededBytes: number; readonly retryAtMs: number } | undefined;

  constructor(node: NodeServices, replica: ReplicaView) {
    this.#node = node;
    this.#replica = replica;
  }

  /** Call this before a new transfer discards what the store has kept from before a restart. */
  recall(): void {
    const kept = this.#node.store.keptSnapshot(this.#replica.keyspace);
    if (this.#source !== undefined || kept === undefined || kept.chunks === 0) return;
    const [from = 0, snapshot = 0] = kept.snapshotId.split(":").map(Number);
    this.#source = { from, snapshot };
  }

  /** The free disk space that the next attempt waits for, if the last one did not fit. */
  get neededFreeBytes(): number | undefined {
    return this.#shortage?.neededBytes;
  }

  /** Returns false if the disk has no room for this chunk, and then postpones further attempts. */
  admits(sequence: number): boolean {
    if (sequence < FULL_DISK_CHUNKS_MAX || !this.#node.isDiskNearlyFull()) return true;
    const { freeBytes, receivedBytes } = this.#atFirstChunk;
    const storedBytesMax = STORED_FACTOR_MAX * (this.receivedBytes - receivedBytes);
    const usedBytes = Math.max(0, Math.min(freeBytes - DISK_RESERVE_BYTES, storedBytesMax));
    this.#shortage = {
      neededBytes: RETRY_SPACE_FACTOR * (DISK_RESERVE_BYTES + usedBytes),
      // An attempt that has ended at the first opportunity costs little to repeat.
      retryAtMs: this.#node.env.monotonicMs() + (sequence === FULL_DISK_CHUNKS_MAX ? SNAPSHOT_KEPT_MS : RETRY_MS),
    };
    return false;
  }

  onChunk(from: ReplicaId, snapshot: number, sequence: number, bytes: number): void {
    const { group, id, term } = this.#replica;
    const source = { from, snapshot, term };
    const cause = sequence === 0 ? this.#causeOfRestart(source) : undefined;
    if (cause !== undefined) this.#node.onCopyRestarted(group, id, cause);
    this.#source = source;
    if (sequence === 0)
      this.#atFirstChunk = { freeBytes: this.#node.log.room.diskFreeBytes, receivedBytes: this.receivedBytes };
    this.receivedBytes += bytes;
  }

  #causeOfRestart({ from, snapshot, term }: Source): CopyFailure | undefined {
    const before = this.#source;
    if (before === undefined) return undefined;
    if (before.from !== from) return "leader-changed";
    if (!this.#node.areOfOneBoot(before.snapshot, snapshot)) return "sender-restarted";
    return (before.term ?? term) === term ? undefined : "leader-changed";
  }

  /** Once the replica is current, any later copy is a new one. */
  tick(): void {
    if (this.#source !== undefined && this.#node.isCaughtUp(this.#replica.group)) this.#source = undefined;
    if (this.#shortage === undefined) return;
    const node = this.#node;
    const hasRoom = !node.isDiskNearlyFull() && node.log.room.diskFreeBytes >= this.#shortage.neededBytes;
    const isCurrent = this.#replica.serves && node.isCaughtUp(this.#replica.group);
    if (hasRoom || isCurrent || node.env.monotonicMs() >= this.#shortage.retryAtMs) this.#shortage = undefined;
  }
}
