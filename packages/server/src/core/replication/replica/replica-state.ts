import { type Index, type SherdError } from "../../base/index.ts";
import { ShardIndexes } from "../../execution/indexing/index.ts";
import {
  type AppliedState,
  type LeaderJob,
  putVoteOnlyRows,
  type StateMachine,
  walKeptAfter,
} from "../../execution/state-machine/index.ts";
import type { Keyspace, KeyspaceOwner } from "../../storage/store/index.ts";
import { Applier, type ApplyingReplica } from "./applier.ts";
import { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import type { LogHistory } from "./log-history.ts";
import type { ReplicaRequests } from "./replica-requests.ts";
import type { NodeServices } from "./types.ts";

/** What the state reports to its replica. */
export interface StateEvents {
  readonly history: Pick<LogHistory, "save">;
  /** A flush has frozen the memtable at this applied position, so an engine snapshot may be opened exactly there. */
  onFrozen(applied: AppliedState): void;
  /** `releasable` has advanced. */
  onReleasable(): void;
  onCorrupt(error: SherdError): void;
}

/**
 * The part of a replica that a snapshot replaces: its keyspace in the store, the state machine, the applier, and the
 * leader's background jobs. It also tracks how much of the state is durable, and so which entries the WAL may drop.
 */
export class ReplicaState implements KeyspaceOwner {
  readonly keyspace: Keyspace;
  readonly clusterSnapshots: ClusterSnapshotPins;
  stateMachine: StateMachine;
  applier: Applier;
  indexes: ShardIndexes | undefined;
  /** The applied index that the store has durably flushed. */
  durable: Index;
  /** Up to this index the rows are in SSTables, so the store needs neither the node's WAL nor the engine's. */
  #lastIndexInSSTables: Index;
  /** The log time of the state that the running flush writes. */
  #frozenLogTimeMs = 0;
  #jobs: readonly LeaderJob[];
  readonly #node: NodeServices;
  readonly #replica: ApplyingReplica & StateEvents;
  readonly #requests: ReplicaRequests;

  /** The caller must call `attach` as soon as `replica` refers to this state. */
  constructor(
    node: NodeServices,
    replica: ApplyingReplica & StateEvents,
    requests: ReplicaRequests,
    keyspace: Keyspace,
  ) {
    this.#node = node;
    this.#replica = replica;
    this.#requests = requests;
    this.keyspace = keyspace;
    this.clusterSnapshots = new ClusterSnapshotPins(node, keyspace);
    this.stateMachine = node.createStateMachine(keyspace);
    this.durable = this.stateMachine.applied.index;
    this.#lastIndexInSSTables = this.durable;
    this.applier = new Applier(node, replica, keyspace, this.stateMachine, requests.proposals);
    this.#jobs = this.stateMachine.leaderJobs(node, requests);
  }

  attach(): void {
    // The initial position counts as frozen. A replica that applies nothing is never flushed, but a peer may still need
    // a snapshot of it.
    this.#replica.onFrozen(this.stateMachine.applied);
    this.keyspace.setOwner(this);
    const { keyspace, stateMachine } = this;
    if (stateMachine.documents !== undefined)
      this.indexes = new ShardIndexes(this.#node, keyspace, stateMachine.documents, () => this.#replica.wake());
  }

  /**
   * The WAL may drop the entries up to this index. Only rows in SSTables count, because the engine treats a corrupt
   * record in its own log as a torn write, and silently drops all later records (see `EngineWatcher`). A corrupt
   * replica keeps every entry after the point at which its rows were discarded.
   */
  get releasable(): Index {
    return this.keyspace.corruption === undefined
      ? this.#lastIndexInSSTables
      : (walKeptAfter(this.keyspace) ?? this.#lastIndexInSSTables);
  }

  /** Stops applying entries and releases the pinned rows, because the state is replaced or the replica stops. */
  close(): void {
    this.applier.close();
    this.clusterSnapshots.close();
    this.#closeIndexes();
  }

  #closeIndexes(): void {
    const { indexes } = this;
    this.indexes = undefined;
    indexes?.close();
  }

  tickJobs(nowMs: number): void {
    this.clusterSnapshots.tick(nowMs);
    this.indexes?.tick(nowMs);
    for (const job of this.#jobs) job.tick(nowMs);
  }

  stopJobs(): void {
    for (const job of this.#jobs) job.leadershipLost();
  }

  /**
   * The store has discarded the corrupt rows. From now on the state is only the applied position and the membership.
   */
  becomeVoteOnly(): void {
    const { applied } = this.stateMachine;
    this.clusterSnapshots.close();
    this.#closeIndexes();
    putVoteOnlyRows(this.keyspace, applied, applied.confState, applied.logTimeMs, applied.index);
    this.stateMachine = this.#node.createStateMachine(this.keyspace);
    this.applier = this.applier.continueWith(this.stateMachine);
    this.stopJobs();
    this.#jobs = this.stateMachine.leaderJobs(this.#node, this.#requests);
  }

  // --- KeyspaceOwner

  get hasRows(): boolean {
    return this.stateMachine.hasRows;
  }

  get isOnlyCopy(): boolean {
    const { voters, votersOutgoing } = this.stateMachine.applied.confState;
    return voters.length === 1 && votersOutgoing.length === 0;
  }

  onFreeze(): void {
    this.stateMachine.saveSystemRows();
    this.indexes?.onFreeze();
    if (this.keyspace.corruption === undefined) this.#replica.history.save(this.keyspace);
    this.#frozenLogTimeMs = this.stateMachine.applied.logTimeMs;
    this.#replica.onFrozen(this.stateMachine.applied);
    if (this.clusterSnapshots.awaitsFlush) this.#replica.wake();
    this.clusterSnapshots.awaitsFlush = false;
  }

  onDurable(applied: Index): void {
    this.durable = applied;
    for (const job of this.#jobs) job.flushed?.(this.#frozenLogTimeMs);
    if (this.applier.length > 0 || this.#requests.isThrottled) this.#replica.wake();
  }

  onFlushedToTables(applied: Index): void {
    this.#lastIndexInSSTables = applied;
    this.#replica.onReleasable();
  }

  onCorruption(error: SherdError): void {
    this.#replica.onCorrupt(error);
  }
}
