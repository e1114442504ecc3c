import { assert, coverageProbe, type Index, index as toIndex } from "../../base/index.ts";
import type { StateMachine } from "../../execution/state-machine/index.ts";
import { type ConfState, type Entry, EntryKind } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { ApplyQueue } from "./apply-queue.ts";
import type { Proposal } from "./proposal-builder.ts";
import type { Proposals } from "./proposals.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** Fetching this many rows from the engine takes longer than one tick. */
const LONG_FETCH_ROWS = 4_096;

/**
 * Applies committed entries to one state machine, command by command. The work is done in time slices, so that it does
 * not block the event loop.
 */
export class Applier {
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  readonly #keyspace: Keyspace;
  readonly #stateMachine: StateMachine;
  readonly #proposals: Proposals;
  readonly #queue: ApplyQueue;
  /** The index of the entry that is being applied or was applied last, and its proposal if this replica proposed it. */
  #currentIndex: Index = toIndex(0);
  #proposal: Proposal | undefined;
  /**
   * A configuration change that the Raft core is about to apply. No later entry is applied until the Raft core has
   * reported the new configuration.
   */
  #confChange: Entry | undefined;
  #timeSliceEndMs = 0;
  #isInLongCommand = false;

  constructor(
    node: NodeServices,
    replica: ReplicaView,
    keyspace: Keyspace,
    stateMachine: StateMachine,
    proposals: Proposals,
  ) {
    this.#node = node;
    this.#replica = replica;
    this.#keyspace = keyspace;
    this.#stateMachine = stateMachine;
    this.#proposals = proposals;
    this.#queue = new ApplyQueue(node.store, keyspace, stateMachine, () => replica.wake());
  }

  /** The entries that have not been applied completely. */
  get length(): number {
    return this.#queue.length;
  }

  /** The remaining entries will probably have to read rows from the engine. */
  get needsEngine(): boolean {
    return this.#queue.length > 0 && this.#queue.hasRecentMisses;
  }

  /** The current command is paused between time slices, as a long transaction is, or it waits for thousands of rows. */
  get isInLongCommand(): boolean {
    return this.#isInLongCommand && this.#queue.length > 0;
  }

  prefetch(entry: Entry): void {
    this.#queue.prefetch(entry);
  }

  push(entries: readonly Entry[]): void {
    this.#queue.push(entries);
  }

  /** Stops applying entries to this state machine. */
  close(): void {
    this.#queue.close();
  }

  /**
   * Drops all queued entries, including the rest of a partly applied one, because the Raft core has accepted a snapshot
   * that includes them. The old rows stay in use until the snapshot is durable, but the Raft core switches to the
   * snapshot's configuration at once. Applying a queued configuration change would corrupt that configuration.
   */
  discardForSnapshot(): void {
    // No configuration change can be pending here. This class passes a change to the Raft core only between two calls
    // of `RaftCore.exec`. The next call reports that the change has been applied before it reports any Ready, including
    // the Ready with this snapshot.
    assert(this.#confChange === undefined, "the Raft core answers a membership change before it accepts a snapshot");
    this.#queue.close();
  }

  /**
   * Hands the remaining entries to a new state machine. This happens when the replica's rows are corrupt. The replica
   * then becomes vote-only: it votes and keeps its log, but never leads or serves requests.
   */
  continueWith(stateMachine: StateMachine): Applier {
    const next = new Applier(this.#node, this.#replica, this.#keyspace, stateMachine, this.#proposals);
    next.#currentIndex = this.#currentIndex;
    next.#confChange = this.#confChange;
    next.push(this.#queue.close());
    return next;
  }

  /**
   * Applies what can be applied now. Returns true if the time slice ended first. Throws a SherdError for an entry that
   * cannot be decoded.
   */
  run(): boolean {
    if (this.#queue.length === 0) return false;
    const { env, store } = this.#node;
    const startedMs = env.monotonicMs();
    this.#timeSliceEndMs = startedMs + this.#node.admission.limits.applyMs;
    const isOutOfTime = this.#applyEntries();
    // A restart would spend this time again on replaying the entries, so the store flushes when the total gets long.
    store.addApplyTime(env.monotonicMs() - startedMs);
    return isOutOfTime;
  }

  /**
   * Returns true if the time slice has ended although more could be applied, and false if there is nothing to do now.
   */
  #applyEntries(): boolean {
    while (this.#confChange === undefined) {
      // Check before every entry, because an entry can write far more than its own size: a short APPEND rewrites a
      // whole value. If the memtable is full, a flush is already running, and it wakes this replica when it ends.
      if (this.#node.store.full && this.#queue.length > 0) {
        coverageProbe("replica: applying waits for a flush");
        return false;
      }
      // A cluster snapshot has just been opened, for example for a backup. The rows must not change until the next
      // flush has captured them. That flush wakes this replica when it begins.
      if (this.#replica.clusterSnapshots.awaitsFlush) return false;
      const entry = this.#queue.next();
      if (entry === undefined) return false;
      // The previous leader may still serve reads under its lease, and those reads would miss a new write.
      if (this.#replica.lease.delaysApplying) {
        coverageProbe("replica: new leader waits for a lease to end");
        return false;
      }
      // Applying entries can take long, so the loop yields after each time slice. Heartbeats and the node's other
      // replicas run between time slices.
      if (this.#applyEntry(entry) && (this.#queue.length === 0 || !this.#isTimeSliceOver())) continue;
      // If the current command waits for rows, their arrival wakes the replica. Otherwise the time slice has ended.
      if (this.#queue.next() === undefined) return false;
      this.#replica.wake();
      return true;
    }
    return false;
  }

  readonly #isTimeSliceOver = (): boolean => this.#node.env.monotonicMs() >= this.#timeSliceEndMs;

  /** Returns false if the entry is only partly applied, because a command waits for rows or the time slice has ended. */
  #applyEntry(entry: Entry): boolean {
    const { group } = this.#replica;
    // An entry may take several calls, but its proposal is looked up only in the first.
    if (this.#currentIndex !== entry.index) this.#proposal = this.#proposalOf(entry);
    if (this.#proposal !== undefined) this.#proposal.load = this.#node.slotLoad;
    this.#currentIndex = entry.index;
    if (entry.kind !== EntryKind.normal) {
      // The applied index and the configuration must change atomically. A crash in between would repeat or skip the
      // change.
      this.#confChange = entry;
      this.#node.raft.applyConfChange(group, entry);
      this.#replica.wake();
      return true;
    }
    // An empty entry is a new leader's no-op.
    if (entry.data.length === 0) this.#stateMachine.applied.advance(entry.index, entry.term);
    else if (!this.#applyCommands(entry)) return false;
    this.#finishEntry(entry);
    return true;
  }

  #applyCommands(entry: Entry): boolean {
    const { applied } = this.#stateMachine;
    const { commandsApplied } = applied;
    try {
      const missing = this.#stateMachine.apply(entry, this.#proposal, this.#isTimeSliceOver);
      // `missing` is undefined if the whole entry has been applied, and otherwise lists the rows that the next command
      // needs. If it is empty and no command has finished, a long command was suspended at the end of the time slice.
      const isSuspended = missing?.length === 0 && applied.commandsApplied === commandsApplied;
      this.#isInLongCommand = isSuspended || (missing?.length ?? 0) >= LONG_FETCH_ROWS;
      if (missing === undefined) return true;
      if (applied.commandsApplied > commandsApplied) this.#queue.onCommandApplied();
      // A command such as KEYS may also need the list of all keys of a database.
      const { databaseToList } = this.#stateMachine;
      if (databaseToList !== undefined) this.#queue.waitForKeys(databaseToList);
      if (missing.length > 0) this.#queue.wait(missing);
      else if (databaseToList === undefined) coverageProbe("replica: applying yields within an entry");
      return false;
    } finally {
      // This also runs if the next command cannot be decoded, because the earlier ones have been applied.
      if (applied.commandsApplied > commandsApplied) this.#keyspace.setAppliedIndex(applied.index);
    }
  }

  #finishEntry(entry: Entry): void {
    this.#proposal = undefined;
    this.#queue.applied(entry.index);
    this.#keyspace.setAppliedIndex(entry.index);
    this.#proposals.onEntryApplied();
    // If the entry has opened a cluster snapshot, the replica must keep the present state of its rows readable. If it
    // has closed one, the replica releases that state.
    const steps = this.#stateMachine.takeClusterSnapshotSteps?.();
    if (steps !== undefined) for (const step of steps) this.#replica.clusterSnapshots.follow(step, this.#stateMachine);
  }

  #proposalOf(entry: Entry): Proposal | undefined {
    const { own, lost } = this.#proposals.matchCommitted(entry);
    if (lost.length > 0) coverageProbe("replica: lost proposal requeued");
    if (lost.length > 0) this.#node.reroute(this.#replica.group, lost);
    return own;
  }

  /** The Raft core has applied the configuration change. Returns its index, or undefined if none was pending. */
  onConfChangeApplied(confState: ConfState): Index | undefined {
    const entry = this.#confChange;
    if (entry === undefined) return undefined;
    this.#confChange = undefined;
    this.#stateMachine.applied.confState = confState;
    this.#stateMachine.applied.advance(entry.index, entry.term);
    this.#finishEntry(entry);
    return entry.index;
  }
}
