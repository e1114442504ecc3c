import { coverageProbe, type Index, isServedLevel, META_GROUP, MIB, type Term } from "../../base/index.ts";
import { noEffectError, type Reply } from "../../execution/commands/index.ts";
import { RAISE_LEVEL } from "../../execution/state-machine/index.ts";
import { DropReason } from "../../raft/index.ts";
import { ApplyRate } from "./apply-rate.ts";
import { confirmsLeader } from "./confirmation.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import { type Clocks, rejectUnproposed } from "./proposal-builder.ts";
import { Proposals } from "./proposals.ts";
import { ReadIndexQueue } from "./read-index-queue.ts";
import type { ReadLease } from "./read-lease.ts";
import { ReadServer } from "./read-server.ts";
import type { NodeServices, PendingRequest, ReplicaView, Request } from "./types.ts";

/** The limits on the writes that wait in one replica to be proposed. Further requests wait in the router. */
const REPLICA_PENDING_COMMANDS_MAX = 16_384;
export const REPLICA_PENDING_BYTES_MAX: number = 16 * MIB;
/** The reads that may be in flight in one replica. Further requests wait in the router. */
export const REPLICA_PENDING_READS_MAX = 65_536;
/**
 * After its writes have waited for this many ticks, a leader may propose one entry beyond `Store.writeAllowanceBytes`.
 * All replicas of the node share that allowance, and the followers of busy shards could keep it used up.
 */
export const THROTTLED_TICKS_MAX = 5;

const READ_TIMEOUT: Reply = noEffectError("CLUSTERDOWN", "The read could not be confirmed in time");
const LEVEL_NOT_SERVED: Reply = noEffectError("LOADING", "The shard has not raised its format level yet");

/**
 * The requests in flight at one replica. The writes that wait at the same time are proposed as one entry (`Proposals`).
 * The reads that wait at the same time share one ReadIndex round (`ReadIndexQueue`), and are then run by `ReadServer`.
 */
export class ReplicaRequests {
  readonly proposals: Proposals;
  readonly applyRate: ApplyRate = new ApplyRate();
  readonly #node: NodeServices;
  readonly #clocks: Clocks;
  readonly #replica: ReplicaView;
  /** Reads that wait for their ReadIndex round, or for the state to reach its index. */
  readonly #readQueue: ReadIndexQueue = new ReadIndexQueue();
  readonly #readServer: ReadServer;
  readonly #lease: ReadLease;
  /** Why the Raft core has dropped a proposal, if nothing is proposed before the next tick. */
  #pause: "full" | "transferring" | undefined;
  /** Writes were last held back by `Store.writeAllowanceBytes`, which grows with time and after a flush. */
  isThrottled = false;
  /** For how many ticks writes have been waiting without any proposal. */
  #waitedTicks = 0;

  constructor(node: NodeServices, replica: ReplicaView, lease: ReadLease) {
    this.#lease = lease;
    this.#node = node;
    this.#clocks = { monotonicMs: () => node.env.monotonicMs(), timeMs: () => node.clock.timeMs() };
    this.#replica = replica;
    this.#readServer = new ReadServer(node, replica, this);
    // `largeRequests` sets the size from which a write counts as large and is split into parts. The simulator lowers
    // that size. The meta group cannot stage parts, so it keeps the default size, which its writes never reach.
    const largeLimits = replica.group === META_GROUP ? undefined : node.largeRequests;
    this.proposals = new Proposals(
      (slot, key) => replica.stateMachine.keyspace.lengthOf(slot, key) ?? 0,
      undefined,
      undefined,
      largeLimits,
      node.log.recordBytesMax,
    );
  }

  get leads(): boolean {
    return this.#replica.leads;
  }

  /** False until the replica has applied the entry that raises its group to a level that this release serves. */
  get hasServedLevel(): boolean {
    return isServedLevel(this.#replica.stateMachine.level);
  }

  /** Whether a request may be submitted now. If not, it has to wait in the router. */
  get canSubmit(): boolean {
    return (
      this.#replica.leads &&
      this.hasServedLevel &&
      this.#pause !== "full" &&
      this.proposals.commands < REPLICA_PENDING_COMMANDS_MAX &&
      this.proposals.bytes < REPLICA_PENDING_BYTES_MAX &&
      this.hasRoomForReads
    );
  }

  /** Whether the replica can take another read. A follower checks this too, before `readStale` is called. */
  get hasRoomForReads(): boolean {
    return this.#readQueue.size + this.#readServer.size < REPLICA_PENDING_READS_MAX;
  }

  /** Whether the outcome of some proposed writes is still unknown. No later write may overtake them. */
  get hasWritesInDoubt(): boolean {
    return this.proposals.hasWritesInDoubt;
  }

  /** Whether a large write is waiting to be proposed, or some of its entries have not been applied. */
  get isStaging(): boolean {
    return this.proposals.isStaging;
  }

  /** Whether the replica is sending the rows of slots that move to another shard, or did so within the last minute. */
  get isExportingSlots(): boolean {
    return this.#readServer.isExportingSlots;
  }

  hasOverdue(check: OverdueCheck): boolean {
    return this.proposals.hasOverdue(check) || this.#readQueue.hasOverdue(check) || this.#readServer.hasOverdue(check);
  }

  get lockWaits(): Pick<ReadServer, "hasLockedReads" | "hasUnlockedReads"> {
    return this.#readServer;
  }

  /** Whether any read or blocked client is waiting here. */
  get hasReaders(): boolean {
    return this.#readQueue.size + this.#readServer.size > 0 || this.#readServer.hasBlockedClients;
  }

  submitWrite(request: Request, args: readonly Uint8Array[]): void {
    this.queueWrite(request, args);
    this.#replica.wake();
  }

  /** Adds a write that is proposed only when something else wakes the replica. */
  queueWrite(request: Request, args: readonly Uint8Array[]): void {
    // No other code knows what an entry of such a level may contain.
    if (!this.hasServedLevel && request.spec !== RAISE_LEVEL) return rejectUnproposed(request, LEVEL_NOT_SERVED);
    this.#node.slotLoad.countRequest(request, args);
    this.applyRate.countWrite(request.sender);
    const { level } = this.#replica.stateMachine;
    const isOverCeiling = this.#node.dataSize?.isFull === true;
    const isDiskFull = this.#node.isDiskNearlyFull();
    this.proposals.add(request, args, this.#clocks, level, isDiskFull, isOverCeiling, this.#node.memoryShare);
  }

  submitRead(request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.#node.slotLoad.countRequest(request, args);
    const { confirmation } = request;
    // A follower sends its term with a forwarded read (`confirmation`). If that is this leader's term, and the two
    // replicas are a quorum, the read needs no ReadIndex round.
    if (confirmation !== undefined && confirmsLeader(confirmation, this.#replica)) {
      this.#readQueue.addConfirmed({ request, args, arrivedMs }, this.#replica.committed, this.#node.env);
    } else this.#readQueue.add(request, args, arrivedMs);
    this.#replica.wake();
  }

  /** Runs the read on the local state, however old that is, without a ReadIndex round. */
  readStale(request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.#readServer.serve([{ request, args, arrivedMs }], true);
  }

  // --- Proposals and ReadIndex rounds

  /** Hands the waiting writes to the Raft core as a proposal, and the waiting reads as a ReadIndex round. */
  submitToRaft(): void {
    if (!this.#replica.leads) return;
    const node = this.#node;
    if (this.#mayPropose()) this.#propose();
    else if (node.store.full) coverageProbe("store: memtable full");
    if (this.#readQueue.hasWaiting) this.#confirmReads();
  }

  /**
   * Starts a ReadIndex round for the waiting reads. Under a valid lease the reads need no round, and a round is started
   * only to renew the lease.
   */
  #confirmReads(): void {
    const node = this.#node;
    const lease = this.#lease.check();
    const nowMs = node.env.monotonicMs();
    // As in raft-rs, the context is the id of a ReadIndex round.
    let context: number | undefined;
    if (lease === "none") context = this.#readQueue.beginRound(() => node.nextNumber(), nowMs);
    else this.#readQueue.confirmWaiting(this.#replica.committed, nowMs);
    if (lease === "renew") {
      coverageProbe("replica: read lease renewed");
      context = node.nextNumber();
    }
    if (context === undefined) return;
    this.#lease.onRoundBegun(context);
    node.raft.readIndex(this.#replica.group, context, false);
  }

  /** Whether `submitToRaft` has something to submit now. */
  get wantsToSubmit(): boolean {
    return this.#replica.leads && (this.#mayPropose() || this.#readQueue.mayBeginRound);
  }

  #mayPropose(): boolean {
    const { store } = this.#node;
    // Unproposed writes can still follow the leadership if this replica hands it over because of its old entries.
    if (this.#replica.leadsWithOldEntries) return false;
    const hasRoom = !store.full && this.#replica.indexes?.slowsWrites !== true;
    const isReady = this.#pause === undefined && hasRoom && this.proposals.canPropose(this.#replica.term);
    const isOverdue = this.#waitedTicks >= THROTTLED_TICKS_MAX && this.proposals.inLogCount === 0;
    this.isThrottled = isReady && !isOverdue && this.proposals.inLogBytes >= store.writeAllowanceBytes;
    return isReady && !this.isThrottled;
  }

  #propose(): void {
    this.#waitedTicks = 0;
    const { raft } = this.#node;
    const proposalId = this.#node.nextNumber();
    raft.propose(this.#replica.group, proposalId, this.proposals.next(proposalId, this.#replica.term, this.#clocks));
  }

  onProposed(proposalId: number, term: Term, index: Index): void {
    this.proposals.accepted(proposalId, term, index);
    this.applyRate.onProposed(index, this.#node.env);
    if (this.#replica.leads && this.#mayPropose()) this.#propose();
  }

  onDropped(proposalId: number, reason: DropReason): void {
    if (reason === DropReason.transferring && this.#replica.leads) return this.#holdDuringTransfer(proposalId);
    if (reason === DropReason.full) {
      coverageProbe("replica: proposal refused at capacity");
      this.#pause = "full";
    }
    const keepsLargeWrites = reason === DropReason.full && this.#replica.leads;
    this.#node.reroute(this.#replica.group, this.proposals.dropped(proposalId, keepsLargeWrites));
  }

  /**
   * Writes wait here until a leadership transfer has ended, because it may fail. A forwarded write that was returned
   * would then cross the link again, and a full link is a likely reason for the failure.
   */
  #holdDuringTransfer(proposalId: number): void {
    this.#pause = "transferring";
    this.proposals.putBack(proposalId);
  }

  onReadReady(context: number, index: Index): void {
    this.#lease.onRoundConfirmed(context);
    this.#readQueue.confirm(context, index);
    this.#replica.wake();
  }

  onReadDropped(context: number): void {
    coverageProbe("replica: read round dropped");
    this.#lease.onRoundDropped(context);
    this.#node.reroute(this.#replica.group, [...this.#readQueue.drop(context)]);
  }

  // --- Changes of the state and of the role

  /**
   * Serves the reads whose read index has been applied. It also resumes two kinds of waiting reads:
   * - reads of a key that a cross-shard batch has locked
   * - reads of a key that has expired by the leader's clock, but not yet by log time (see `LogTimeWaits`)
   */
  serveReads(applied: Index): void {
    const reads = this.#readQueue.takeServable(applied);
    if (reads !== undefined) this.#readServer.serve(reads, false);
    this.#readServer.resume();
  }

  /** A snapshot has replaced the state. Reads in flight continue on the new one. */
  onStateReplaced(): void {
    this.#readServer.stateReplaced();
  }

  /**
   * Removes and returns the unproposed writes and the linearizable reads, so that they can be routed to the next
   * leader. Proposed writes stay, because that leader may commit them.
   */
  takeOnStepDown(): PendingRequest[] {
    // Until the Raft core has accepted or dropped the last proposed entry, later writes stay too. Otherwise they could
    // overtake the writes in that entry.
    const writes = this.proposals.awaitsRaftCore ? [] : this.proposals.takeUnproposed();
    // Even a read whose ReadIndex round is confirmed is rerouted. If it stayed, it might run here only after the new
    // leader has served later requests of the same client.
    return writes.concat(this.#readServer.takeLinearizable(), this.#readQueue.takeAll());
  }

  /**
   * Removes and returns all reads and all unproposed writes, because the replica stops serving. Proposed writes fail as
   * INDETERMINATE, because this replica will not learn their outcome.
   */
  takeAll(): PendingRequest[] {
    const items = this.proposals.takeUnproposed().concat(this.#readServer.takeAll(), this.#readQueue.takeAll());
    this.proposals.fail();
    return items;
  }

  /** Passes a follower's waiting reads on to the leader, because the local disk does not answer. */
  rerouteReads(): void {
    if (this.#readServer.size > 0) this.#node.reroute(this.#replica.group, this.#readServer.takeAll());
  }

  /**
   * Allows proposals again. It is called at the start of a tick, so that the leader's background jobs may propose in
   * that tick.
   */
  resume(): void {
    this.#pause = undefined;
  }

  /** Fails the requests that have waited too long. */
  tick(nowMs: number, arrivedBeforeMs: number): void {
    this.#readServer.tick(nowMs, arrivedBeforeMs);
    this.proposals.expire(arrivedBeforeMs, this.leads ? this.#replica.term : undefined);
    this.#waitedTicks = this.proposals.empty ? 0 : this.#waitedTicks + 1;
    for (const read of this.#readQueue.takeOlder(arrivedBeforeMs)) read.request.complete(READ_TIMEOUT);
  }

  get isIdle(): boolean {
    return this.proposals.empty && this.#readQueue.idle;
  }
}
