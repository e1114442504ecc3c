import type { ReplicaId, Term } from "../../base/index.ts";
import type { CopyFailure } from "./snapshot-progress.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** The name under which the store keeps a snapshot's chunks. `snapshot` is the sender's id of it. */
export const storedNameOf = (from: ReplicaId, snapshot: number): string => `${from}:${snapshot}`;

interface Source {
  readonly from: number;
  readonly snapshot: number;
  /** Unknown after a restart. */
  readonly term?: Term;
}

/**
 * Notices that the copy to this replica begins again in a later term, whose leader knows nothing of the earlier
 * attempt. Within a term, the leader reports that itself (`OutgoingCopies`).
 */
export class IncomingCopy {
  /** The bytes of all chunks that have arrived since the start of the process. */
  receivedBytes = 0;
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  /** Where the most recent chunk came from. */
  #source: Source | undefined;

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

  onChunk(from: ReplicaId, snapshot: number, sequence: number, bytes: number): void {
    const { group, id, term } = this.#replica;
    const source = { from, snapshot, term };
    const cause = sequence === 0 ? this.#causeOfRestart(source) : undefined;
    if (cause !== undefined) this.#node.onCopyRestarted(group, id, cause);
    this.#source = source;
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
  }
}
