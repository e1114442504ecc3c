import {
  coverageProbe,
  type GroupId,
  type Index,
  META_GROUP,
  NO_REPLICA,
  type NodeId,
  REQUEST_MS_MAX,
  type ReplicaId,
  SherdError,
  type Term,
  index as toIndex,
  term as toTerm,
} from "../../base/index.ts";
import { recordEvent } from "../../env/index.ts";
import type { ShardIndexes } from "../../execution/indexing/index.ts";
import type { AppliedState, StateMachine } from "../../execution/state-machine/index.ts";
import { type ConfState, type DropReason, type Entry, type Ready, Role } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { BackgroundRounds } from "./background-rounds.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import { type CommandStop, type FailureTracker } from "./failure-tracker.ts";
import { LogHistory } from "./log-history.ts";
import { ReadLease } from "./read-lease.ts";
import { RemovalBarrier } from "./removal-barrier.ts";
import { ReplicaRequests } from "./replica-requests.ts";
import { ReplicaState, type StateEvents } from "./replica-state.ts";
import { SnapshotTransfers } from "./snapshot-transfers.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** What a replica needs of its node. */
export interface HostingNode extends NodeServices {
  /** Schedules the replica for the next event-loop iteration. */
  wake(replica: Replica): void;
  /** The replica's role, leader or term has changed, or the replica has stopped. */
  roleChanged(replica: Replica): void;
  /** The replica has begun or ceased to lag in applying. */
  onLagChanged(): void;
  /** The replica no longer leads, and the outcome of all its proposals is known. */
  onWritesResolved(replica: Replica): void;
}

/**
 * One member of a Raft group. This class follows the Raft role and the lifecycle, and connects the three parts that do
 * the work: `ReplicaRequests`, `ReplicaState` and `SnapshotTransfers`.
 */
export class Replica implements ReplicaView, StateEvents {
  readonly group: GroupId;
  readonly id: ReplicaId;
  readonly requests: ReplicaRequests;
  readonly transfers: SnapshotTransfers;
  readonly lease: ReadLease;
  readonly backgroundRounds: BackgroundRounds;
  readonly failures: FailureTracker;
  readonly history: LogHistory;
  /** The size of the committed entries that have arrived since the replica stopped at a command. */
  backlogBytes = 0;
  role: Role = Role.follower;
  leader: ReplicaId = NO_REPLICA;
  term: Term = toTerm(0);
  /** The commit index (see `ReplicaView.committed`). It is 0 until the Raft core first reports one in this process. */
  committed: Index = toIndex(0);
  /** The number of Raft messages from peers. */
  messagesReceived = 0;
  /** The number of leader changes that this replica has seen. */
  leaderChanges = 0;
  /** A term has begun whose leader is not known yet. Some replica is campaigning, perhaps for a leadership transfer. */
  electing = false;
  /** Why the replica has stopped, for example at an entry that it cannot decode. The node's other replicas continue. */
  stopped: SherdError | undefined;
  /** The lowest match index in the group, if this replica leads. Otherwise it is the index in the leader's hints. */
  minMatchIndex: Index = toIndex(0);
  /** The WAL keeps the entries after this index for the slower members. */
  retainedAfter: Index = toIndex(0);
  /**
   * How many configuration changes this process has applied. Together with the term, this count identifies the present
   * configuration.
   */
  configurations = 0;
  /** The last time that the leader's node reported that it leads this group. */
  leaderHeardMs: number = Number.NEGATIVE_INFINITY;
  /** The ticks since the leader's last append or heartbeat, not counting quiescence. */
  leaderSilentTicks = 0;
  /** Whether the group was quiescent in the last tick. */
  isQuiescent = false;
  /** Each node's last Raft message, while it is recent. It does not age while the group is quiescent. */
  readonly lastMessages: Map<NodeId, { readonly term: number; ageTicks: number }> = new Map();
  /** When this replica last lost its leadership. */
  steppedDownMs: number = Number.NEGATIVE_INFINITY;
  readonly removals: RemovalBarrier;
  readonly #node: HostingNode;
  #state: ReplicaState;
  #lastLeader: ReplicaId = NO_REPLICA;
  /** The id of a proposed configuration change that the Raft core has neither accepted nor dropped yet. */
  #changeProposalId: number | undefined;

  constructor(node: HostingNode, keyspace: Keyspace, failures: FailureTracker) {
    this.#node = node;
    this.failures = failures;
    this.group = keyspace.group;
    this.id = keyspace.replica;
    this.history = new LogHistory(node.env);
    this.lease = new ReadLease(node, this);
    this.backgroundRounds = new BackgroundRounds(node, this);
    this.requests = new ReplicaRequests(node, this, this.lease);
    this.removals = new RemovalBarrier(this.requests);
    this.transfers = new SnapshotTransfers(node, this);
    this.#state = new ReplicaState(node, this, this.requests, keyspace);
    this.#state.attach();
  }

  get stateMachine(): StateMachine {
    return this.#state.stateMachine;
  }

  get keyspace(): Keyspace {
    return this.#state.keyspace;
  }

  get clusterSnapshots(): ClusterSnapshotPins {
    return this.#state.clusterSnapshots;
  }

  get indexes(): ShardIndexes | undefined {
    return this.#state.indexes;
  }

  get applied(): Index {
    return this.#state.stateMachine.applied.index;
  }

  /** The end of the log, which may not be committed. */
  get lastIndex(): Index {
    return this.#node.log.last(this.group);
  }

  /** True if the Raft core has not delivered all committed entries. It delivers only those that are durable here. */
  get awaitsCommittedEntries(): boolean {
    return this.applied + this.#state.applier.length < this.committed;
  }

  /** The size of the committed entries that wait to be applied. */
  get unappliedBytes(): number {
    return this.#state.applier.entries.bytes;
  }

  /** True if some of those entries are only in the WAL. */
  get hasBacklog(): boolean {
    return this.#state.applier.entries.backlogLength > 0;
  }

  /** The estimated time to apply those entries, or 0 unless the replica serves and lags (see `ApplyLag`). */
  get applyLagMs(): number {
    return this.serves ? this.#state.applier.lag.ms : 0;
  }

  get leadsWithOldEntries(): boolean {
    return this.#state.applier.hasOldEntries && this.leads;
  }

  get hasRecentMisses(): boolean {
    return this.#state.applier.hasRecentMisses;
  }

  /** The applied index that the store has durably flushed. */
  get durable(): Index {
    return this.#state.durable;
  }

  /** The applied index up to which the rows are in SSTables, so that no restart applies those entries again. */
  get releasable(): Index {
    return this.#state.releasable;
  }

  get keys(): number {
    return this.stateMachine.keyspace.keys;
  }

  /**
   * The error that made the store discard this replica's corrupt rows, if any. The replica is then vote-only: it votes
   * and keeps its log, but never leads or serves requests.
   */
  get corruption(): SherdError | undefined {
    return this.#state.keyspace.corruption;
  }

  /** The command before which the replica waits, because it has failed too often. The replica keeps its data and votes. */
  get commandStop(): CommandStop | undefined {
    return this.stopped === undefined ? this.#state.applier.stop : undefined;
  }

  /** The replica is neither stopped nor corrupt, so it may serve requests. */
  get serves(): boolean {
    return this.stopped === undefined && this.corruption === undefined && this.#state.applier.stop === undefined;
  }

  /** The replica has stopped because it has committed entries that its leader lacks. Its data must be kept. */
  get hasDiverged(): boolean {
    return this.stopped?.code === "SHERD_REPLICA_DIVERGED";
  }

  get leads(): boolean {
    return this.role === Role.leader && this.serves;
  }

  // --- The event loop

  wake(): void {
    this.#node.wake(this);
  }

  /**
   * Hands waiting requests to the Raft core. The node calls this once per event-loop iteration, before it runs the
   * Raft core.
   */
  submitToRaft(): void {
    this.requests.submitToRaft();
  }

  get wantsToSubmit(): boolean {
    return this.requests.wantsToSubmit;
  }

  /**
   * True if this is a new leader that must read rows from the engine to apply the entries of earlier terms. Its clients
   * wait meanwhile.
   */
  get isLeaderCatchingUp(): boolean {
    return this.#state.applier.needsEngine && this.leads && this.stateMachine.applied.term < this.term;
  }

  /** True if applying needs reads from the engine, and no client on this node waits for the result. */
  get mayDeferApplying(): boolean {
    return this.#state.applier.needsEngine && !this.leads && !this.requests.hasWritesInDoubt;
  }

  /** The replica leads, and is applying a command that takes many iterations of the event loop. */
  get leadsLongCommand(): boolean {
    return this.#state.applier.isInLongCommand && this.leads;
  }

  /**
   * Applies committed entries, replies to their writes and serves reads. The node calls it after the iteration's
   * messages have been sent. Returns true if the time slice ended before all entries were applied.
   */
  applyAndServe(): boolean {
    if (this.stopped !== undefined || this.commandStop !== undefined) return false;
    const { index: before, term: termBefore } = this.stateMachine.applied;
    const wasInDoubt = !this.leads && this.requests.hasWritesInDoubt;
    let isOutOfTime = false;
    try {
      isOutOfTime = this.#state.applier.run();
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      this.stop(error);
      return false;
    }
    if (this.applied > before) {
      this.#node.admission.foregroundLoad.entries += this.applied - before;
      this.#node.raft.applied(this.group, this.applied);
      // The coordinator and the Raft core have already run in this iteration. They act on a new map or term.
      if (this.group === META_GROUP || this.stateMachine.applied.term !== termBefore) this.wake();
    }
    if (this.#state.applier.stop !== undefined) this.#stopAtCommand();
    if (wasInDoubt && !this.requests.hasWritesInDoubt) this.#node.onWritesResolved(this);
    this.requests.serveReads(this.applied);
    return isOutOfTime;
  }

  /** `pausedMs` is the time that does not count against the timeouts of requests (see `Timeouts`). */
  tick(nowMs: number, pausedMs = 0): void {
    if (this.stopped !== undefined) return;
    this.requests.resume();
    if (this.#state.applier.estimateLag(nowMs)) this.#node.onLagChanged();
    this.failures.forgetThrough(this.applied);
    if (this.corruption !== undefined && this.#node.log.exceedsRetention(this.group)) return this.stopVoting();
    this.transfers.tick();
    this.#state.tickJobs(nowMs);
    if (this.leads) this.removals.tick();
    this.lease.tick(this.requests);
    this.requests.tick(nowMs, nowMs - pausedMs - REQUEST_MS_MAX);
    // This replica may be waiting for room in the memtable. A flush wakes only the replicas whose rows it wrote, so
    // every replica with pending work also wakes on each tick.
    if (!this.requests.isIdle || this.#state.applier.length > 0) this.wake();
  }

  // --- The Raft core

  /**
   * Proposes a configuration change, without reporting the outcome. The call is ignored while an earlier change is
   * still pending in the Raft core. That happens when several delayed requests for membership changes arrive together.
   */
  reconfigure(change: Uint8Array): void {
    if (this.#changeProposalId !== undefined) return;
    this.#changeProposalId = this.#node.nextNumber();
    this.#node.raft.proposeConfChange(this.group, this.#changeProposalId, change);
    this.wake();
  }

  onProposed(proposalId: number, term: Term, index: Index): void {
    if (proposalId === this.#changeProposalId) this.#changeProposalId = undefined;
    else this.requests.onProposed(proposalId, term, index);
  }

  onDropped(proposalId: number, reason: DropReason): void {
    if (proposalId === this.#changeProposalId) this.#changeProposalId = undefined;
    else this.requests.onDropped(proposalId, reason);
  }

  onRole(role: Role, leader: ReplicaId, term: Term): void {
    // A new term counts as a loss of leadership even if this replica leads the new term too. The costs of its queued
    // writes were estimated in the old term, and another leader may have changed the values since.
    const hasLostLeadership = this.role === Role.leader && (role !== Role.leader || term !== this.term);
    if (role === Role.leader && (this.role !== Role.leader || hasLostLeadership)) this.lease.onElected();
    this.electing = leader === NO_REPLICA && (this.electing || term > this.term);
    if (leader !== NO_REPLICA && leader !== this.#lastLeader) {
      if (this.#lastLeader !== NO_REPLICA) this.leaderChanges += 1;
      this.#lastLeader = leader;
    }
    this.role = role;
    this.leader = leader;
    this.term = term;
    if (hasLostLeadership) this.#stepDown();
    this.#node.roleChanged(this);
    this.wake();
  }

  #stepDown(): void {
    this.steppedDownMs = this.#node.env.monotonicMs();
    this.lease.onStepDown();
    this.backgroundRounds.onStepDown();
    const requests = this.requests.takeOnStepDown();
    this.transfers.stopSending();
    this.#state.stopJobs();
    this.#node.reroute(this.group, requests);
  }

  onReady(ready: Ready): void {
    const { applier } = this.#state;
    if (ready.snapshot !== undefined) {
      applier.discardForSnapshot();
      this.history.load(this.transfers.acceptedRows, ready.snapshot);
    }
    if (ready.hardState !== undefined) {
      this.committed = ready.hardState.commit;
      this.history.committed = this.committed;
    }
    for (const entry of ready.entries) {
      this.history.append(entry);
      this.failures.onAppended(entry);
      applier.prefetch(entry);
    }
  }

  onCommitted(entries: readonly Entry[]): void {
    this.#state.applier.push(entries);
    if (this.commandStop !== undefined) for (const { data } of entries) this.backlogBytes += data.length;
    this.wake();
  }

  onConfState(confState: ConfState): void {
    const before = this.stateMachine.applied.confState;
    const at = this.#state.applier.onConfChangeApplied(confState);
    if (at === undefined) return;
    this.configurations += 1;
    if (this.role === Role.leader) this.removals.onConfChange(before, confState);
    this.#node.raft.applied(this.group, at);
    // The Raft core leaves a joint configuration when it gets this report, which does not ask for a call by itself.
    this.#node.env.requestIteration();
    this.wake();
  }

  /** The Raft core sends MsgSnapshot only after the rows have arrived at the peer (see `snapshot-sender.ts`). */
  onSnapshotNeeded(peer: ReplicaId, _atLeast: Index): void {
    this.transfers.send(peer);
  }

  // --- The store and the WAL

  onFrozen(applied: AppliedState): void {
    this.transfers.onFrozen(applied);
  }

  onReleasable(): void {
    this.release();
  }

  /** Tells the WAL which entries it may drop. A snapshot transfer separately pins the entries that it needs. */
  release(): void {
    if (this.stopped !== undefined) return;
    const { releasable } = this.#state;
    this.#node.log.release(this.group, releasable, toIndex(Math.min(this.retainedAfter, releasable) + 1));
  }

  /** The rows of a snapshot have been installed, so the state continues from the snapshot's position. */
  replaceKeyspace(keyspace: Keyspace): void {
    const wasVoteOnly = this.corruption !== undefined || this.commandStop !== undefined;
    const { proposals } = this.requests;
    this.#state.close();
    if (proposals.inLogCount > 0) coverageProbe("replica: snapshot hides the outcome of a proposal");
    proposals.fail();
    this.#state = new ReplicaState(this.#node, this, this.requests, keyspace);
    this.history.onKeyspaceReplaced();
    this.requests.onStateReplaced();
    this.#state.attach();
    if (keyspace.corruption !== undefined) this.#becomeVoteOnly(keyspace.corruption);
    else if (wasVoteOnly) this.#node.raft.setVoteOnly(this.group, false);
  }

  // --- Corruption and stopping

  /** The Raft core has opened the group. */
  opened(): void {
    if (this.corruption !== undefined) this.#becomeVoteOnly(this.corruption);
  }

  /**
   * If the store has discarded the rows, the replica goes on voting and keeps its log for as long as the WAL has room.
   * Otherwise the replica stops.
   */
  onCorrupt(error: SherdError): void {
    if (this.corruption === undefined) return this.stop(error);
    this.#state.becomeVoteOnly();
    this.transfers.stopSending();
    this.#becomeVoteOnly(error);
    this.#rerouteAll();
  }

  #becomeVoteOnly({ code, detail, advice }: SherdError): void {
    const { group } = this;
    const text = "a replica is corrupt: it votes, but does not serve";
    recordEvent(this.#node.env, { kind: "replica-corrupt", group, text, error: code }, { code, detail, advice });
    this.failures.forgetThrough(Number.POSITIVE_INFINITY);
    this.#node.raft.setVoteOnly(group, true);
  }

  #stopAtCommand(): void {
    coverageProbe("failed command: replica stopped");
    this.backlogBytes = 0;
    this.#node.raft.setVoteOnly(this.group, true);
    this.transfers.stopSending();
    this.#state.stopJobs();
    this.#rerouteAll();
  }

  /** Makes one more attempt at the command of `commandStop`, or skips it if the cluster map says so. */
  resume({ record }: CommandStop): void {
    this.failures.allowRetry(record);
    this.#state.applier.stop = undefined;
    this.#node.raft.setVoteOnly(this.group, false);
    this.#node.roleChanged(this);
    this.wake();
  }

  /**
   * Stops a vote-only replica because the WAL has no more room for its entries. Such a replica has no rows, so it would
   * forget the entries that the WAL drops, and must not acknowledge any more. After a restart it finds a gap at the
   * start of its log, and stops again.
   */
  stopVoting(): void {
    const { corruption } = this;
    // The unapplied entries must go too. A backlog is too large to rewrite, and would keep all later segments.
    const last = toIndex(this.applied + this.#state.applier.length);
    const detail = `${corruption?.detail ?? ""} The log that group ${this.group} keeps instead takes too much of the disk.`;
    this.stop(new SherdError("SHERD_STORE_DAMAGED", detail));
    this.#node.log.release(this.group, last, toIndex(last + 1));
  }

  /** Stops this replica. The node's other replicas continue. */
  stop(error: SherdError): void {
    if (this.stopped !== undefined) return;
    const event = { kind: "replica-stopped", group: this.group, text: "replica stopped", error: error.code } as const;
    recordEvent(this.#node.env, event, { code: error.code, detail: error.message });
    this.#close(error);
  }

  /** The replica has been removed from its group for good. */
  leave(): void {
    this.failures.forgetThrough(Number.POSITIVE_INFINITY);
    this.#node.env.log("info", "replica removed", { group: this.group, replica: this.id });
    if (this.stopped === undefined) this.#close(new SherdError("SHERD_REPLICA_REMOVED", `Group ${this.group}.`));
  }

  #close(error: SherdError): void {
    this.stopped = error;
    this.role = Role.follower;
    this.leader = NO_REPLICA;
    this.#node.raft.close(this.group);
    this.#state.close();
    this.transfers.close();
    this.#state.stopJobs();
    this.#rerouteAll();
  }

  #rerouteAll(): void {
    const requests = this.requests.takeAll();
    this.#node.roleChanged(this);
    this.#node.reroute(this.group, requests);
  }
}
