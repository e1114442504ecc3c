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
import type { Env } from "../../env/index.ts";
import type { AdmissionControl, WorkMeter } from "../../execution/admission/index.ts";
import type { CommandSpec, Reply } from "../../execution/commands/index.ts";
import type { SessionHeader, StateMachine, WriterId } from "../../execution/state-machine/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import type { Keyspace, Store } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import type { MoveLimits } from "./move-limits.ts";
import type { SlotLoad } from "./slot-load.ts";

/** The statement that a replica was in this term at some moment after a read had arrived. */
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
  /** Set if the request is for this shard, even if it does not own `slot`. */
  readonly shard?: GroupId;
  /** The connection wants a MOVED reply instead of forwarding. */
  readonly redirect: boolean;
  /** The connection accepts reads from any local replica. */
  readonly stale: boolean;
  /** Identifies the client, whose requests must keep their order. It is undefined for a request that has no order. */
  readonly client?: number | string | undefined;
  /** The session that deduplicates retries of a forwarded write, or of a write that its client has numbered. */
  readonly sessionHeader?: SessionHeader | undefined;
  /**
   * Links the writes of one connection: after a shard has refused one of them, it refuses the later ones too (see
   * `PipelineOrderFeature`). It is undefined or NO_PIPELINE for a request without an order.
   */
  readonly pipelineId?: number | undefined;
  /** Set for a write whose client is not told of its own changes. */
  readonly writer?: WriterId | undefined;
  /** Identifies the message in which another node has forwarded the request. A node may repeat a message. */
  readonly forwardId?: string | undefined;
  /** Set for a forwarded read whose sender has a replica. It may replace a ReadIndex round (see `confirmsLeader`). */
  readonly confirmation?: TermConfirmation | undefined;
  /** A MONITOR on the client's node wants the commands that its scripts call: see `withScriptCalls`. */
  readonly traced?: boolean;
  /** Called exactly once, possibly inside the call that submits the request. */
  complete(reply: Reply): void;
  /**
   * Notifies the sender that this read is being retried, so that later requests may have run before it. It is called
   * any number of times before `complete`. Only senders that keep their reads in order implement it.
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

/** A request that has certainly had no effect yet. */
export interface PendingRequest {
  readonly request: Request;
  readonly args: readonly Uint8Array[];
  /** The monotonic time of its arrival. A request that finds no leader for too long fails. */
  readonly arrivedMs: number;
}

/** The services of a node that the components of a replica use. */
export interface NodeServices {
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  /** Admission control for expensive work. */
  readonly admission: AdmissionControl;
  readonly meter: WorkMeter;
  readonly largeRequests: LargeRequestLimits;
  readonly slotLoad: SlotLoad;
  /** Defaults to the production limits. */
  readonly moveLimits?: MoveLimits | undefined;
  /** Expired keys are deleted in the background, even if no command accesses them. */
  readonly activeExpiry: boolean;
  isDiskNearlyFull(): boolean;
  /** Whether the cluster's settings ask for read leases in this group. */
  wantsLeases(group: GroupId): boolean;
  /**
   * Returns a number that is unique for the life of the node, as the id of a proposal or the context of a ReadIndex
   * round.
   */
  nextNumber(): number;
  /** Routes requests again that had no effect here. They keep their order and go before any later request. */
  reroute(group: GroupId, items: readonly PendingRequest[]): void;
  createStateMachine(keyspace: Keyspace): StateMachine;
  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined;
  /** Sends one message of a snapshot transfer to another replica of the group. */
  sendTransfer(group: GroupId, to: ReplicaId, bytes: Uint8Array): void;
  readonly transferLocks: {
    /**
     * A node sends at most one snapshot and receives at most one at a time. Returns false if another replica holds the
     * lock.
     */
    claim(direction: "send" | "receive", holder: TransferHolder): boolean;
    release(direction: "send" | "receive", holder: TransferHolder): void;
    /**
     * The holder keeps the snapshot of an interrupted transfer open. The node keeps only one, so it closes any other.
     */
    holdsSnapshot(holder: TransferHolder): void;
  };
}

/** The snapshot transfers of one replica. */
export interface TransferHolder {
  /** Closes the snapshot that is kept open for another attempt. */
  closeKeptSnapshot(): void;
}

/** The view of a replica that its components have. */
export interface ReplicaView {
  readonly group: GroupId;
  readonly id: ReplicaId;
  readonly term: Term;
  /** The highest index that is known to be committed. No other replica has learned a higher one from this one. */
  readonly committed: Index;
  readonly lease: { readonly delaysApplying: boolean };
  readonly leads: boolean;
  readonly serves: boolean;
  readonly stopped: SherdError | undefined;
  readonly keyspace: Keyspace;
  readonly stateMachine: StateMachine;
  readonly durable: Index;
  readonly clusterSnapshots: ClusterSnapshotPins;
  /** Schedules the replica for the next event-loop iteration, because it has something to propose, read or apply. */
  wake(): void;
}
