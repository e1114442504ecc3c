import {
  type GroupId,
  type Index,
  type NodeId,
  type ReplicaId,
  type SherdError,
  type Slot,
  type Term,
} from "../base/index.ts";
import type { CommandSpec, Reply } from "../command/index.ts";
import type { Env } from "../env/index.ts";
import type { Gate } from "../gate/index.ts";
import type { Log } from "../log/index.ts";
import type { CommandOrigin, StateMachine } from "../machine/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Space, Store } from "../store/index.ts";

/** One command of a client, on its way through the node. */
export interface Request {
  readonly spec: CommandSpec;
  /** Without the name. Whoever gives the request to a node leaves the bytes as they are, until it is completed. */
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
  /** The connection wants MOVED instead of forwarding. */
  readonly redirect: boolean;
  /** The connection accepts reads from any replica that is here. */
  readonly stale: boolean;
  /** Who sees the order of what it sent: the same for all requests of one client. Undefined: it stands alone. */
  readonly client?: number | string | undefined;
  /** Of what another node forwarded, or its client numbered: the session that makes its retries harmless. */
  readonly origin?: CommandOrigin | undefined;
  /** A MONITOR on the client's node wants the commands that its scripts call: see `withScriptCalls`. */
  readonly traced?: boolean;
  /** Exactly once; may happen inside the call that hands the request over. */
  complete(reply: Reply): void;
  /**
   * Set where order matters: this read did not happen when it was given here, but is tried again, so what came after it
   * may have happened before it. Before `complete`, any number of times.
   */
  retried?(): void;
  /** Nobody waits for its reply any more: a read need not run, and is postponed instead. */
  readonly unwanted?: boolean;
  /**
   * Set where a read can be executed again later: called instead of `complete` when nobody has room for its reply, or for
   * the read; `bytes` is how much it is.
   */
  postpone?(bytes: number): void;
  /** Set on forwarded requests, instead of rerouting: it had no effect here, the sender finds another way. */
  giveBack?(): void;
}

/** A request that certainly had no effect yet. */
export interface Rerouted {
  readonly request: Request;
  readonly args: readonly Uint8Array[];
  /** Monotonic time of its arrival: what finds no leader for too long is answered. */
  readonly bornMs: number;
}

/** What the parts of a replica use of their node. */
export interface NodeServices {
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  /** Admission control for expensive work. */
  readonly gate: Gate;
  /** Expired keys are deleted in the background, even if no command accesses them. */
  readonly activeExpiry: boolean;
  /** Returns a number that is unique for the life of the node, as a ticket of a proposal or the context of a ReadIndex round. */
  nextNumber(): number;
  /** Routes requests again that had no effect here. They keep their order and go before any later request. */
  reroute(group: GroupId, items: readonly Rerouted[]): void;
  makeMachine(space: Space): StateMachine;
  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined;
  /** Sends one message of a snapshot transfer to another replica of the group. */
  sendTransfer(group: GroupId, to: ReplicaId, bytes: Uint8Array): void;
  readonly transferTurns: {
    /** A node sends one snapshot and receives one at a time. Returns false if another replica has the slot. */
    claim(direction: "send" | "receive", holder: TransferHolder): boolean;
    release(direction: "send" | "receive", holder: TransferHolder): void;
    /** The holder keeps the snapshot of an interrupted transfer open. The node keeps only one, so it closes any other. */
    holdsSnapshot(holder: TransferHolder): void;
  };
}

/** The snapshot transfers of one replica. */
export interface TransferHolder {
  /** Closes the snapshot that is kept open for another attempt. */
  letGo(): void;
}

/** What the parts of a replica use of the replica itself. */
export interface ReplicaView {
  readonly group: GroupId;
  readonly term: Term;
  readonly leads: boolean;
  readonly serves: boolean;
  readonly stopped: SherdError | undefined;
  readonly space: Space;
  readonly machine: StateMachine;
  readonly durable: Index;
  /** Schedules the replica for the next event-loop iteration, because it has something to propose, read or apply. */
  wake(): void;
}
