import {
  type GroupId,
  type Index,
  type LargeRequestLimits,
  type NodeId,
  type ReplicaId,
  type SherdError,
  type Slot,
  type Term,
} from "../../base/index.ts";
import type { Clock, Env } from "../../env/index.ts";
import type { AdmissionControl, WorkMeter } from "../../execution/admission/index.ts";
import { type CommandSpec, type ExceptionHandler, type Reply } from "../../execution/commands/index.ts";
import type { IndexResources, ShardIndexes } from "../../execution/indexing/index.ts";
import type {
  ComparedRange,
  EvictionServices,
  SessionHeader,
  StateMachine,
  WriterId,
} from "../../execution/state-machine/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import type { Keyspace, Store } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import type { MoveLimits } from "./move-limits.ts";
import type { SlotLoad } from "./slot-load.ts";
import type { CopyFailure } from "./snapshot-progress.ts";

/**
 * A follower's current term, which it sends with a forwarded read. The follower looks the term up after the read has
 * arrived.
 */
export interface TermConfirmation {
  readonly replica: ReplicaId;
  readonly term: Term;
}

/** One command of a client while the node handles it. */
export interface Request {
  readonly spec: CommandSpec;
  /**
   * The arguments without the command's name. The caller must not change their bytes until the request is completed.
   */
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
  /** If set, the request goes to this shard instead of the one that owns `slot`. */
  readonly shard?: GroupId;
  /** The connection wants a MOVED reply instead of forwarding. */
  readonly redirect: boolean;
  /** The connection accepts reads from any local replica. */
  readonly allowStale: boolean;
  /** Identifies the client, whose requests must keep their order. It is undefined for a request that has no order. */
  readonly client?: number | string | undefined;
  /**
   * The session id and sequence number by which the shard deduplicates retries of a write. The session belongs to the
   * node that has forwarded the write, or to a client that numbers its own writes.
   */
  readonly sessionHeader?: SessionHeader | undefined;
  /**
   * Links the writes of one connection: after a shard has escalated one of them, it escalates the later ones too (see
   * `PipelineOrderFeature`). It is undefined or NO_PIPELINE for a request without an order.
   */
  readonly pipelineId?: number | undefined;
  /** Identifies a client with CLIENT TRACKING NOLOOP, which gets no invalidations for its own writes. */
  readonly writer?: WriterId | undefined;
  /** Identifies the message in which another node has forwarded the request. A node may repeat a message. */
  readonly forwardId?: string | undefined;
  /** The node that has forwarded the request. */
  readonly sender?: NodeId;
  /** Set for a forwarded read whose sender has a replica. It may replace a ReadIndex round (see `confirmsLeader`). */
  readonly confirmation?: TermConfirmation | undefined;
  /**
   * The reply must list the commands that scripts call (see `withScriptCalls`). MONITOR shows them, and CLIENT TRACKING
   * learns from them which keys a script has read.
   */
  readonly traced?: boolean;
  /**
   * The sender repeats this write for as long as the local replica leads. Meanwhile its replication has no timeout,
   * because each attempt would be just as slow. An entry that it shares with other writes still times out.
   */
  readonly isRetriedForever?: boolean;
  /** Called exactly once, possibly inside the call that submits the request. */
  complete(reply: Reply): void;
  /**
   * Reports that this read was delayed or retried, so that the client's later requests may have run before it. It may
   * be called any number of times before `complete`. Senders that keep their reads in order implement it. So do senders
   * of changes to the meta group. To them it means that another attempt may have taken effect.
   */
  retried?(): void;
  /** The client no longer waits for the reply, so a read is postponed instead of run. */
  readonly unwanted?: boolean;
  /**
   * Implemented by reads that can be run again later. It is called instead of `complete` when there is no memory for
   * the read or its reply. `bytes` is the size that is needed.
   */
  postpone?(bytes: number): void;
  /**
   * Returns a forwarded request to the node that sent it, which then looks for the leader again. The request must have
   * had no effect here. Only forwarded requests implement this, and they are never rerouted locally.
   */
  returnToSender?(): void;
}

/** A request that waits in a queue or for a reply. It may be routed again only if it has certainly had no effect. */
export interface PendingRequest {
  readonly request: Request;
  readonly args: readonly Uint8Array[];
  /** The monotonic time of its arrival. A request that finds no leader for too long fails. */
  readonly arrivedMs: number;
}

/** Completes requests, and may delay those whose scripts have published. */
export interface ReplyGate {
  /** Replies with the same `order` are completed in order. It defaults to the request's `pipelineId`. */
  complete(request: Request, reply: Reply, hasPublished: boolean, order?: number | string): void;
}

/** The services of a node that the components of a replica use. Without a `replyGate`, no reply is delayed. */
export interface NodeServices {
  readonly env: Env;
  readonly clock: Clock;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  /** Admission control for expensive work. */
  readonly admission: AdmissionControl;
  /** Counts long-running work, so that the node can warn its peers before it blocks its event loop. */
  readonly meter: WorkMeter;
  readonly largeRequests: LargeRequestLimits;
  /** A follower keeps about this much of its unapplied entries in memory (see `CommittedEntries`). */
  readonly queuedEntryBytesMax: number;
  readonly slotLoad: SlotLoad;
  readonly replyGate?: ReplyGate | undefined;
  readonly exceptions: ExceptionHandler;
  /** Defaults to the production limits. */
  readonly moveLimits?: MoveLimits | undefined;
  /** Expired keys are deleted in the background, even if no command accesses them. */
  readonly activeExpiry: boolean;
  readonly eviction?: EvictionServices;
  readonly indexing: IndexResources;
  isDiskNearlyFull(): boolean;
  /** `isFull` means that the cluster's data exceeds `max-data-size`, and that nothing can be evicted. */
  readonly dataSize?: { readonly isFull: boolean };
  /** See `ShardLimits.memoryShare`. */
  readonly memoryShare?: number | undefined;
  /** Whether the cluster's settings ask for read leases in this group. */
  wantsLeases(group: GroupId): boolean;
  /**
   * Returns a number that is unique for the life of the node, as the id of a proposal or the context of a ReadIndex
   * round.
   */
  nextNumber(): number;
  /** Reroutes requests that had no effect here. They keep their order and go before any later request. */
  reroute(group: GroupId, items: readonly PendingRequest[]): void;
  createStateMachine(keyspace: Keyspace): StateMachine;
  /** The entry that the replica has just applied asks it to pin its rows, to compare them with the other replicas. */
  pinForComparison(replica: ReplicaView, range: ComparedRange): void;
  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined;
  /** Sends one message of a snapshot transfer to another replica of the group. */
  sendTransfer(group: GroupId, to: ReplicaId, bytes: Uint8Array): void;
  /** The limit for the uncompressed bytes of a snapshot transfer, or 0 for none. */
  readonly copyBytesPerSecond: number;
  /** Records that the copy to a replica begins again from its start. */
  onCopyRestarted(group: GroupId, to: ReplicaId, cause: CopyFailure): void;
  /** Whether a node has drawn these two results of `nextNumber` without a restart in between. */
  areOfOneBoot(left: number, right: number): boolean;
  /** Whether the local replica has caught up with its leader. */
  isCaughtUp(group: GroupId): boolean;
  readonly transferLocks: {
    /**
     * A node sends at most one shard's snapshot and receives at most one at a time. Returns false if it is another
     * replica's turn.
     */
    claim(direction: "send" | "receive", holder: TransferHolder): boolean;
    release(direction: "send" | "receive", holder: TransferHolder): void;
    /**
     * Reports that the holder keeps the snapshot of an interrupted transfer open. A node keeps only one such snapshot,
     * so it closes any other.
     */
    holdsSnapshot(holder: TransferHolder): void;
  };
}

/** The snapshot transfers of one replica. */
export interface TransferHolder {
  /** Closes the snapshot that is kept open for another attempt. */
  closeKeptSnapshot(): void;
  /** The number of chunks after which an interrupted transfer could resume. */
  resumableChunks(direction: "send" | "receive"): number;
}

/** The view of a replica that its components have. */
export interface ReplicaView {
  readonly group: GroupId;
  readonly id: ReplicaId;
  readonly term: Term;
  /** The commit index, as the Raft core last reported it. This replica has told no other replica a higher one. */
  readonly committed: Index;
  readonly lease: { readonly delaysApplying: boolean };
  /** The replica leads, and must apply committed entries of earlier terms before it can answer anything. */
  readonly leadsWithOldEntries: boolean;
  /** The replica is the Raft leader, and `serves` is true. */
  readonly leads: boolean;
  /** The replica is neither stopped nor corrupt. */
  readonly serves: boolean;
  readonly stopped: SherdError | undefined;
  readonly keyspace: Keyspace;
  readonly stateMachine: StateMachine;
  readonly history: { checksumBetween(since: Term, last: Index): number | undefined };
  /** The applied index up to which the store has flushed the rows. */
  readonly durable: Index;
  readonly clusterSnapshots: ClusterSnapshotPins;
  /** It is undefined in the meta group and in a vote-only replica. */
  readonly indexes?: ShardIndexes | undefined;
  /** Schedules the replica for the next event-loop iteration, because it has something to propose, read or apply. */
  wake(): void;
}
