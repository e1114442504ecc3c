import {
  type GroupId,
  type Index,
  LEVEL_FIRST,
  mark,
  NO_REPLICA,
  REQUEST_MS_MAX,
  type ReplicaId,
  SherdError,
  type Term,
  index as toIndex,
  term as toTerm,
} from "../base/index.ts";
import type { Reply } from "../command/index.ts";
import { keptBehind, putVoterRows, type StateMachine } from "../machine/index.ts";
import { type ConfState, DropReason, type Entry, type Ready, Role } from "../raft/index.ts";
import type { Space, SpaceOwner } from "../store/index.ts";
import { ActiveExpiry } from "./active-expiry.ts";
import { Applying } from "./applying.ts";
import { logTimeOf } from "./batches.ts";
import { PageClearing } from "./page-clearing.ts";
import { Proposals } from "./proposals.ts";
import { ReadServing } from "./read-serving.ts";
import { ReadQueue } from "./reads.ts";
import { SnapshotTransfers } from "./snapshots.ts";
import type { NodeSite, Request } from "./types.ts";

const MIB = 1024 * 1024;
/** Commands (or bytes) that wait in one replica for a place in an entry; beyond it callers wait. */
const REPLICA_PENDING_COMMANDS_MAX = 16_384;
export const REPLICA_PENDING_BYTES_MAX: number = 16 * MIB;
/** Reads that one replica has taken and not answered; beyond it callers wait. */
export const REPLICA_PENDING_READS_MAX = 65_536;

const READ_TIMEOUT: Reply = { type: "error", kind: "CLUSTERDOWN", text: "The read could not be confirmed in time" };

export class Replica implements SpaceOwner {
  readonly group: GroupId;
  readonly id: ReplicaId;
  role: Role = Role.follower;
  leader: ReplicaId = NO_REPLICA;
  term: Term = toTerm(0);
  /** How often a leader other than the one before became known. */
  leaderChanges = 0;
  /** A term has begun in which no leader is known yet: some replica asks for votes, perhaps because it was told to lead. */
  electing = false;
  /** Set when the replica has stopped: damaged, or an entry could not be decoded. Other replicas of the node go on. */
  stopped: SherdError | undefined;
  /** The highest index that all members are known to hold; entries above it are kept for the slower ones. */
  heldByAll: Index = toIndex(0);
  /** Changes of the group's configuration that this process has applied: with the term, a name for the present one. */
  configurations = 0;
  /** Of a change of the configuration that the core has yet to answer for. */
  #changeTicket: number | undefined;
  /** When the leader's node last named this group among those that it leads. */
  leaderHeardMs: number = Number.NEGATIVE_INFINITY;
  #lastLeader: ReplicaId = NO_REPLICA;
  readonly #site: NodeSite;
  #space: Space;
  #machine: StateMachine;
  #applying: Applying;
  readonly #proposals: Proposals = new Proposals((slot, key, mayMove) => {
    const { applied, level } = this.#machine;
    // Rows of an entry are in memory command by command: what is not known may be as long as it likes.
    if (level > LEVEL_FIRST) return this.#machine.lengthOf(slot, key) ?? 0;
    // Before it has applied an entry of its own term, those of its predecessors may be about to change any value.
    return applied.term === this.term && !mayMove ? this.#machine.lengthOf(slot, key) : undefined;
  });
  readonly #reads: ReadQueue = new ReadQueue();
  readonly #serving: ReadServing;
  readonly #expiry: readonly ActiveExpiry[];
  readonly #clearing: PageClearing;
  /** Log time of the state that a running flush carries. */
  #frozenLogTimeMs = 0;
  readonly #transfers: SnapshotTransfers;
  #durable: Index;
  /** Up to here the store needs neither the node's log nor the engine's. */
  #settled: Index;
  /** The core refused for want of room, or a transfer of leadership runs: nothing is proposed before the next tick. */
  #holdUntilTick = false;

  constructor(site: NodeSite, space: Space) {
    this.#site = site;
    this.group = space.group;
    this.id = space.replica;
    this.#space = space;
    this.#machine = site.makeMachine(space);
    this.#durable = this.#machine.applied.index;
    this.#settled = this.#durable;
    this.#applying = new Applying(site, this, space, this.#machine, this.#proposals);
    this.#transfers = new SnapshotTransfers(site, this);
    this.#serving = new ReadServing(site, this);
    this.#expiry = [new ActiveExpiry(site, this, "keys"), new ActiveExpiry(site, this, "members")];
    this.#clearing = new PageClearing(site, this);
    // A replica that applies nothing is never flushed, and may be the one that a peer needs before anything is.
    this.#transfers.frozen(this.#machine.applied);
    space.setOwner(this);
  }

  get machine(): StateMachine {
    return this.#machine;
  }

  get space(): Space {
    return this.#space;
  }

  get applied(): Index {
    return this.#machine.applied.index;
  }

  /** What the store has durably flushed. */
  get durable(): Index {
    return this.#durable;
  }

  /** Why its rows were given up, if they were: it votes and keeps its log, and never leads or answers. */
  get damage(): SherdError | undefined {
    return this.#space.damage;
  }

  /** It has the state of its group, and may show it. */
  get serves(): boolean {
    return this.stopped === undefined && this.damage === undefined;
  }

  get leads(): boolean {
    return this.role === Role.leader && this.serves;
  }

  get keys(): number {
    return this.#machine.keys;
  }

  /** Whether a request may be submitted now; otherwise it waits in the router. */
  get accepts(): boolean {
    return (
      this.leads &&
      !this.#holdUntilTick &&
      this.#proposals.commands < REPLICA_PENDING_COMMANDS_MAX &&
      this.#proposals.bytes < REPLICA_PENDING_BYTES_MAX &&
      this.hasRoomForReads
    );
  }

  /** The same for reads of the state as it is here, which need no leader. */
  get hasRoomForReads(): boolean {
    return this.#reads.open + this.#serving.open < REPLICA_PENDING_READS_MAX;
  }

  /** Writes that it proposed while it led and whose outcome is not known: none that came later may overtake them. */
  get unsettled(): boolean {
    return this.#proposals.unsettled;
  }

  get transfers(): SnapshotTransfers {
    return this.#transfers;
  }

  // --- requests

  submitWrite(request: Request, args: readonly Uint8Array[]): void {
    this.#proposals.add(request, args, this.#site.env, this.#machine.level);
    this.#site.wake(this);
  }

  submitRead(request: Request, args: readonly Uint8Array[], bornMs: number): void {
    this.#reads.add(request, args, bornMs);
    this.#site.wake(this);
  }

  /** A read of the state as it is here, however old. */
  readStale(request: Request, args: readonly Uint8Array[], bornMs: number): void {
    this.#serving.serve([{ request, args, bornMs }], true);
  }

  /** Once a pass: what waits becomes proposals and a read round. */
  feed(): void {
    if (!this.leads) return;
    const site = this.#site;
    if (this.#mayPropose()) this.#propose();
    else if (site.store.full) mark("store: memtable full");
    for (;;) {
      const context = this.#reads.begin(() => site.nextNumber(), site.env.monotonicMs());
      if (context === undefined) break;
      site.raft.readIndex(this.group, context);
    }
  }

  #propose(): void {
    const { env, raft } = this.#site;
    const ticket = this.#site.nextNumber();
    raft.propose(this.group, ticket, this.#proposals.next(ticket, logTimeOf(env)));
  }

  /** Something waits that `feed` could hand to the core now. */
  get wantsFeed(): boolean {
    return this.leads && (this.#mayPropose() || this.#reads.mayBegin);
  }

  #mayPropose(): boolean {
    return !this.#holdUntilTick && !this.#site.store.full && this.#proposals.isNextDue(this.term);
  }

  // --- events of the core

  /**
   * Proposes another configuration. What comes of it is seen in the configuration alone. Orders that were late may come together:
   * the first of them counts.
   */
  reconfigure(change: Uint8Array): void {
    if (this.#changeTicket !== undefined) return;
    this.#changeTicket = this.#site.nextNumber();
    this.#site.raft.proposeConfChange(this.group, this.#changeTicket, change);
    this.#site.wake(this);
  }

  onProposed(ticket: number, term: Term, index: Index): void {
    if (this.#answersChange(ticket)) return;
    this.#proposals.placed(ticket, term, index);
    if (this.leads && this.#mayPropose()) this.#propose();
  }

  onDropped(ticket: number, reason: DropReason): void {
    if (this.#answersChange(ticket)) return;
    if (reason === DropReason.full) mark("replica: proposal refused for want of room");
    if (reason === DropReason.full || reason === DropReason.transferring) this.#holdUntilTick = true;
    this.#site.reroute(this.group, this.#proposals.dropped(ticket));
  }

  #answersChange(ticket: number): boolean {
    if (ticket !== this.#changeTicket) return false;
    this.#changeTicket = undefined;
    return true;
  }

  onReadReady(context: number, index: Index): void {
    this.#reads.confirm(context, index);
    this.#site.wake(this);
  }

  onReadDropped(context: number): void {
    mark("replica: read round dropped");
    this.#site.reroute(this.group, [...this.#reads.drop(context)]);
  }

  onRole(role: Role, leader: ReplicaId, term: Term): void {
    // What was gathered in one term was weighed by what was known in it.
    const lost = this.role === Role.leader && (role !== Role.leader || term !== this.term);
    this.electing = leader === NO_REPLICA && (this.electing || term > this.term);
    if (leader !== NO_REPLICA && leader !== this.#lastLeader) {
      if (this.#lastLeader !== NO_REPLICA) this.leaderChanges += 1;
      this.#lastLeader = leader;
    }
    this.role = role;
    this.leader = leader;
    this.term = term;
    if (lost) this.#giveUpLeadership();
    this.#site.roleChanged(this);
    this.#site.wake(this);
  }

  /** What was not proposed had no effect. What was proposed may still be committed by the next leader. */
  #giveUpLeadership(): void {
    // While the core has yet to answer for a batch, those behind it wait for that, or they might overtake it.
    const writes = this.#proposals.awaitsCore ? [] : this.#proposals.takeUnproposed();
    // Those that are confirmed could be served here, but by then the new leader may have answered what came after them.
    const items = writes.concat(this.#serving.takeLinearizable(), this.#reads.takeAll());
    this.#transfers.stopSending();
    for (const expiry of this.#expiry) expiry.leadershipLost();
    this.#clearing.leadershipLost();
    this.#site.reroute(this.group, items);
  }

  onCommitted(entries: readonly Entry[]): void {
    this.#applying.push(entries);
    this.#site.wake(this);
  }

  onReady(ready: Ready): void {
    if (ready.snapshot !== undefined) this.#applying.supersede();
    for (const entry of ready.entries) this.#applying.prefetch(entry);
  }

  /** MsgSnapshot leaves only when its rows have arrived; see `snapshots.ts`. */
  onSnapshotWanted(peer: ReplicaId, _atLeast: Index): void {
    this.#transfers.send(peer);
  }

  // --- applying

  /** It leads, and serves nobody before it has applied what its predecessors left, for which it reads the engine. */
  get isAwaited(): boolean {
    return this.#applying.needsEngine && this.leads && this.#machine.applied.term < this.term;
  }

  /** It reads the engine for entries that none of its clients waits for. */
  get mayWait(): boolean {
    return this.#applying.needsEngine && !this.leads && !this.unsettled;
  }

  /**
   * Applies what can be applied, answers writes, serves reads. Called in the pass, after the messages left. True: it has
   * used its time, and has not applied all.
   */
  work(): boolean {
    if (this.stopped !== undefined) return false;
    const before = this.applied;
    const othersWait = !this.leads && this.unsettled;
    let usedUp = false;
    try {
      usedUp = this.#applying.run();
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      this.stop(error);
      return false;
    }
    if (this.applied > before) {
      this.#site.gate.others.entries += this.applied - before;
      this.#site.raft.applied(this.group, this.applied);
    }
    if (othersWait && !this.unsettled) this.#site.settled(this);
    const reads = this.#reads.takeServable(this.applied);
    if (reads !== undefined) this.#serving.serve(reads, false);
    this.#serving.resume();
    return usedUp;
  }

  onConfState(confState: ConfState): void {
    const at = this.#applying.changed(confState);
    if (at === undefined) return;
    this.configurations += 1;
    this.#site.raft.applied(this.group, at);
    this.#site.wake(this);
  }

  // --- flushing, compaction, damage

  onFreeze(): void {
    this.#machine.freeze();
    this.#frozenLogTimeMs = this.#machine.applied.logTimeMs;
    this.#transfers.frozen(this.#machine.applied);
  }

  onDurable(applied: Index): void {
    this.#durable = applied;
    for (const expiry of this.#expiry) expiry.flushed(this.#frozenLogTimeMs);
    if (this.#applying.length > 0) this.#site.wake(this);
  }

  onSettled(applied: Index): void {
    this.#settled = applied;
    this.release();
  }

  /**
   * Tells the log what it may drop: nothing that the store would miss if the engine lost its own log, which it may without
   * an error (see `EngineWatcher`). Transfers pin what they need.
   */
  release(): void {
    if (this.stopped !== undefined) return;
    // What it acknowledged since its rows were given up is nowhere else here.
    const settled = this.damage === undefined ? this.#settled : (keptBehind(this.#space) ?? this.#settled);
    const wanted = toIndex(Math.min(this.heldByAll, settled) + 1);
    this.#site.log.release(this.group, settled, wanted);
  }

  get hasRows(): boolean {
    return this.#machine.hasRows;
  }

  get isOnlyCopy(): boolean {
    const { voters, votersOutgoing } = this.#machine.applied.confState;
    return voters.length === 1 && votersOutgoing.length === 0;
  }

  /** From here on it votes and keeps what it acknowledges, for as long as the log has room for that. */
  onDamaged(error: SherdError): void {
    if (this.damage === undefined) return this.stop(error);
    const { applied } = this.#machine;
    putVoterRows(this.#space, applied, applied.confState, applied.logTimeMs, applied.index);
    this.#machine = this.#site.makeMachine(this.#space);
    this.#applying = this.#applying.goOnWith(this.#machine);
    this.#transfers.stopSending();
    for (const expiry of this.#expiry) expiry.leadershipLost();
    this.#clearing.leadershipLost();
    this.#abstain(error);
    this.#giveBack();
  }

  /** The core has opened the group. */
  opened(): void {
    if (this.damage !== undefined) this.#abstain(this.damage);
  }

  #abstain({ code, detail, advice }: SherdError): void {
    const { group } = this;
    this.#site.env.log("error", "replica damaged: it votes and does not serve", { group, code, detail, advice });
    this.#site.raft.abstain(group, true);
  }

  /** Who waits is served elsewhere; what became of proposed writes will not be known here. */
  #giveBack(): void {
    const items = this.#proposals.takeUnproposed().concat(this.#serving.takeAll(), this.#reads.takeAll());
    this.#proposals.fail();
    this.#site.roleChanged(this);
    this.#site.reroute(this.group, items);
  }

  /**
   * The log has no more room for what it acknowledges, and nothing else here has it: so it must not acknowledge any more.
   * The log tells at the next start, because it begins too late.
   */
  stopVoting(): void {
    const { applied, damage } = this;
    const detail = `${damage?.detail ?? ""} The log that group ${this.group} keeps instead takes too much of the disk.`;
    this.stop(new SherdError("SHERD_STORE_DAMAGED", detail));
    this.#site.log.release(this.group, applied, toIndex(applied + 1));
  }

  /** This replica serves no more; the node's others do. */
  stop(error: SherdError): void {
    if (this.stopped !== undefined) return;
    this.#site.env.log("error", "replica stopped", { group: this.group, code: error.code, detail: error.message });
    this.#end(error);
  }

  /** The group goes on without it, for good. */
  leave(): void {
    this.#site.env.log("info", "replica removed", { group: this.group, replica: this.id });
    if (this.stopped === undefined) this.#end(new SherdError("SHERD_REPLICA_REMOVED", `Group ${this.group}.`));
  }

  #end(error: SherdError): void {
    this.stopped = error;
    this.role = Role.follower;
    this.leader = NO_REPLICA;
    this.#site.raft.close(this.group);
    this.#applying.close();
    this.#transfers.close();
    for (const expiry of this.#expiry) expiry.leadershipLost();
    this.#clearing.leadershipLost();
    this.#giveBack();
  }

  // --- snapshots arriving

  /** The rows of a snapshot have been switched in: everything here now stands at its position. */
  replaceSpace(space: Space): void {
    const abstained = this.damage !== undefined;
    this.#applying.close();
    if (this.#proposals.outstanding > 0) mark("replica: outcome lost with a snapshot");
    this.#proposals.fail();
    this.#space = space;
    this.#machine = this.#site.makeMachine(space);
    this.#durable = this.#machine.applied.index;
    this.#settled = this.#durable;
    this.#applying = new Applying(this.#site, this, space, this.#machine, this.#proposals);
    this.#serving.stateReplaced();
    this.#transfers.frozen(this.#machine.applied);
    space.setOwner(this);
    if (space.damage !== undefined) this.#abstain(space.damage);
    else if (abstained) this.#site.raft.abstain(this.group, false);
  }

  // --- time

  tick(nowMs: number): void {
    if (this.stopped !== undefined) return;
    this.#holdUntilTick = false;
    if (this.damage !== undefined && this.#site.log.holdsTooMuch(this.group)) return this.stopVoting();
    this.#transfers.tick();
    for (const expiry of this.#expiry) expiry.tick(nowMs);
    this.#clearing.tick();
    this.#serving.tick(nowMs);
    const limit = nowMs - REQUEST_MS_MAX;
    this.#proposals.expire(limit);
    for (const read of this.#reads.takeOlder(limit)) read.request.complete(READ_TIMEOUT);
    // The flush that made room may have been one of other groups alone.
    if (!this.#proposals.empty || !this.#reads.idle || this.#applying.length > 0) this.#site.wake(this);
  }
}
