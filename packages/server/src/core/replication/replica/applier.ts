import {
  assert,
  coverageProbe,
  type Index,
  PREFETCH_ROWS_MAX,
  SherdError,
  index as toIndex,
} from "../../base/index.ts";
import type { CacheMiss, CommandGate, StateMachine } from "../../execution/state-machine/index.ts";
import { type ConfState, type Entry, EntryKind } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { ApplyLag } from "./apply-lag.ts";
import { ApplyQueue } from "./apply-queue.ts";
import { CommittedEntries } from "./committed-entries.ts";
import { type CommandStop, type FailureTracker } from "./failure-tracker.ts";
import type { Proposal } from "./proposal-builder.ts";
import type { Proposals } from "./proposals.ts";
import type { ReplicaRequests } from "./replica-requests.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** Fetching this many rows from the engine takes longer than one tick. */
const LONG_FETCH_ROWS = 4_096;

export interface ApplyingReplica extends ReplicaView {
  readonly failures: FailureTracker;
  readonly requests: Pick<ReplicaRequests, "lockWaits" | "applyRate">;
}

/**
 * Applies committed entries to one state machine, command by command. The work is done in time slices, so that it does
 * not block the event loop.
 */
export class Applier {
  /** Set when the next command has failed too often. Nothing is applied until the owner clears it. */
  stop: CommandStop | undefined;
  readonly entries: CommittedEntries;
  readonly lag: ApplyLag = new ApplyLag();
  readonly #node: NodeServices;
  readonly #replica: ApplyingReplica;
  readonly #keyspace: Keyspace;
  readonly #stateMachine: StateMachine;
  readonly #proposals: Proposals;
  readonly #queue: ApplyQueue;
  /** The index of the entry that is being applied, or that was applied last. */
  #currentIndex: Index = toIndex(0);
  /** The requests that wait for the current entry's replies. Undefined unless this replica has proposed the entry. */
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
    replica: ApplyingReplica,
    keyspace: Keyspace,
    stateMachine: StateMachine,
    proposals: Proposals,
    entries: CommittedEntries = new CommittedEntries(node, replica),
  ) {
    this.entries = entries;
    this.#node = node;
    this.#replica = replica;
    this.#keyspace = keyspace;
    this.#stateMachine = stateMachine;
    this.#proposals = proposals;
    this.#queue = new ApplyQueue(entries, node.store, keyspace, stateMachine, () => replica.wake());
  }

  /** The number of committed entries that have not been applied completely. */
  get length(): number {
    return this.#queue.length;
  }

  /** True if the next entry is from before the replica's term. One that is still being read counts as such. */
  get hasOldEntries(): boolean {
    const { term } = this.#replica;
    return this.#stateMachine.applied.term !== term && this.length > 0 && this.entries.first?.term !== term;
  }

  /** Call this in every tick. Returns true if the replica has begun or ceased to lag. */
  estimateLag(nowMs: number): boolean {
    const { serves, leads, term } = this.#replica;
    const wasLagging = this.lag.ms > 0;
    // A leader that is serving sets the pace, however long its commands take.
    if (!serves || (leads && this.#stateMachine.applied.term === term)) this.lag.reset();
    else this.lag.tick(this.entries, nowMs);
    return wasLagging !== this.lag.ms > 0;
  }

  get hasRecentMisses(): boolean {
    return this.#queue.hasRecentMisses;
  }

  /** True if recent entries had cache misses, so that the queued entries will probably need the engine too. */
  get needsEngine(): boolean {
    return this.#queue.length > 0 && this.#queue.hasRecentMisses;
  }

  /** True if the current command, such as a long EXEC, is suspended between time slices or waits for many rows. */
  get isInLongCommand(): boolean {
    return this.#isInLongCommand && this.#queue.length > 0;
  }

  /** Starts to fetch the rows of an entry that is not committed yet. It does so only after recent cache misses. */
  prefetch(entry: Entry): void {
    if (this.stop === undefined) this.#queue.prefetch(entry);
  }

  push(entries: readonly Entry[]): void {
    this.entries.push(entries);
    const last = entries.at(-1);
    if (last !== undefined) this.#replica.requests.applyRate.onCommitted(last.index, this.#node.env.monotonicMs());
  }

  /** Stops applying entries to this state machine. */
  close(): void {
    this.#queue.close();
    this.entries.clear();
  }

  /**
   * Drops all queued entries, including the rest of a partly applied one, because the Raft core has accepted a snapshot
   * that includes them. The old state machine stays in use until the snapshot is durable, but the Raft core switches to
   * the snapshot's configuration at once. A queued configuration change is older, and must not be applied on top of it.
   */
  discardForSnapshot(): void {
    // No configuration change can be in progress. The Raft core confirms a change at the start of its next run, and so
    // before it reports any snapshot.
    assert(this.#confChange === undefined, "the Raft core answers a membership change before it accepts a snapshot");
    this.close();
  }

  /**
   * Returns a new applier that passes the remaining entries to `stateMachine`. A replica whose rows are corrupt uses
   * this to switch to the state machine of a vote-only replica, which runs no commands.
   */
  continueWith(stateMachine: StateMachine): Applier {
    const next = new Applier(this.#node, this.#replica, this.#keyspace, stateMachine, this.#proposals, this.entries);
    next.#currentIndex = this.#currentIndex;
    next.#confChange = this.#confChange;
    this.#queue.close();
    return next;
  }

  /**
   * Applies what can be applied now. Returns true if the time slice ended first. Throws a SherdError for an entry that
   * cannot be decoded.
   */
  run(): boolean {
    if (this.#queue.length === 0 || this.stop !== undefined) return false;
    const { env, store } = this.#node;
    const startedMs = env.monotonicMs();
    this.#timeSliceEndMs = startedMs + this.#node.admission.limits.applyMs;
    const commandsBefore = this.#stateMachine.commandCount ?? 0;
    const isOutOfTime = this.#applyEntries();
    const endedMs = env.monotonicMs();
    const commands = (this.#stateMachine.commandCount ?? 0) - commandsBefore;
    const hasImported = (this.#stateMachine.commandCountAtImport ?? -1) >= commandsBefore;
    this.#replica.requests.applyRate.onApplied(commands, this.#queue.length === 0, endedMs, hasImported);
    // After a crash, replaying these entries would take as long again. The store flushes to keep that time short.
    store.addApplyTime(endedMs - startedMs);
    return isOutOfTime;
  }

  /**
   * Returns true if the time slice has ended although more could be applied, and false if there is nothing to do now.
   */
  #applyEntries(): boolean {
    while (this.#confChange === undefined) {
      // The memtable is checked before every entry, because even a small entry can fill it: a short APPEND rewrites a
      // whole value. A full memtable triggers a flush. This replica is woken when that flush ends, and on every tick.
      if (this.#node.store.full && this.#queue.length > 0) {
        coverageProbe("replica: applying waits for a flush");
        return false;
      }
      // The last applied entry has opened a cluster snapshot, for example for a backup. The rows must not change until
      // the next flush has captured them. That flush wakes this replica when it begins.
      if (this.#replica.clusterSnapshots.awaitsFlush) return false;
      const entry = this.#queue.next();
      // The indexes wake this replica when they have caught up, or when a search ends its pause.
      if (entry === undefined || this.#replica.indexes?.holdsApplying === true) return false;
      this.stop = this.#replica.failures.stopIn(entry, this.#stateMachine);
      if (this.stop !== undefined) return false;
      // After an election, the previous leader may still serve reads under its lease. Those reads would miss a write
      // that this replica applies and acknowledges now.
      if (this.#replica.lease.delaysApplying) {
        coverageProbe("replica: new leader waits for a lease to end");
        return false;
      }
      // Applying entries can take long, so the loop yields after each time slice. Heartbeats and the node's other
      // replicas run between time slices.
      if (this.#applyEntry(entry) && (this.#queue.length === 0 || !this.#isTimeSliceOver())) continue;
      // If the current command waits for rows, their arrival wakes the replica. Otherwise the time slice has ended, and
      // the replica schedules itself for the next iteration.
      const isWaitingForRows = this.#queue.next() === undefined;
      if (isWaitingForRows) return false;
      this.#replica.wake();
      return true;
    }
    return false;
  }

  readonly #isTimeSliceOver = (): boolean => this.#node.env.monotonicMs() >= this.#timeSliceEndMs;

  /** Returns false if the entry is only partly applied: a command waits for rows, or the time slice has ended. */
  #applyEntry(entry: Entry): boolean {
    const { group } = this.#replica;
    // An entry may take several calls, but its proposal is looked up only in the first.
    if (this.#currentIndex !== entry.index) this.#proposal = this.#proposalOf(entry);
    // The proposal counts each reply in the node's per-slot load statistics.
    if (this.#proposal !== undefined) {
      this.#proposal.load = this.#node.slotLoad;
      this.#proposal.gate = this.#node.replyGate;
    }
    this.#currentIndex = entry.index;
    if (entry.kind !== EntryKind.normal) {
      // The applied index does not advance yet. `onConfChangeApplied` changes it together with the configuration,
      // because a crash between the two updates would repeat or skip the change.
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
    const { failures } = this.#replica;
    const gate = this.#pausingForReads(failures.beginApply(entry, this.#stateMachine));
    try {
      // A blocking read would wait behind the entry's prefetch, and then read one of its rows again.
      const mayBlock = !this.#keyspace.hasSlowReads && !this.#queue.isPrefetching(entry);
      const result = this.#queue.run(() =>
        this.#stateMachine.apply(entry, this.#proposal, this.#isTimeSliceOver, gate, mayBlock),
      );
      this.#isInLongCommand = false;
      if (result.kind === "applied") return true;
      const hasFinishedCommands = applied.commandsApplied > commandsApplied;
      // The rows that were fetched for the finished commands may now be evicted from the cache.
      if (hasFinishedCommands) this.#queue.onCommandApplied();
      if (result.kind === "cacheMiss") this.#fetchMissing(result);
      else if (result.kind === "coldKeys") this.#queue.wait(result.rows);
      else coverageProbe("replica: applying yields within an entry");
      // A suspended command counts as long once it has had a whole time slice to itself.
      if (result.kind === "suspended" && !hasFinishedCommands) this.#isInLongCommand = true;
      return false;
    } catch (error) {
      if (error instanceof SherdError) throw error;
      return failures.fail(entry, this.#stateMachine, error);
    } finally {
      failures.endApply(entry);
      this.#replica.indexes?.sync();
      // This call tells the store that no command is half done, so that a flush may begin. It is in `finally` because
      // `apply` can throw at an undecodable command after it has applied earlier ones.
      if (applied.commandsApplied > commandsApplied) this.#keyspace.setAppliedIndex(applied.index);
    }
  }

  /**
   * Extends `gate` so that applying pauses after a `finish` for which reads wait. The next command may be a `prepare`
   * that locks their keys again, and a series of such batches would starve them.
   */
  #pausingForReads(gate: CommandGate | undefined): CommandGate | undefined {
    const { lockWaits } = this.#replica.requests;
    if (!lockWaits.hasLockedReads) return gate;
    return (lsn) => (lockWaits.hasUnlockedReads ? "stop" : (gate?.(lsn) ?? "run"));
  }

  #fetchMissing({ rows, keysToList, hasSuccessors }: CacheMiss): void {
    this.#isInLongCommand = keysToList !== undefined || rows.length >= LONG_FETCH_ROWS;
    if (keysToList !== undefined) this.#queue.waitForKeys(keysToList);
    if (rows.length === 0) return;
    this.#queue.wait(rows);
    // The engine is busy enough with many rows. A command without successors would only find its own rows again.
    if (rows.length >= PREFETCH_ROWS_MAX || !(hasSuccessors || this.#queue.length > 1)) return;
    const taken = { lastIndex: this.#currentIndex };
    const later = this.#stateMachine.lookAhead?.(this.#entriesToLookAhead(taken)) ?? [];
    if (later.length > 0) this.#queue.waitForLater(later, taken.lastIndex);
  }

  /** Records in `taken` how far the look-ahead has come. */
  *#entriesToLookAhead(taken: { lastIndex: Index }): Generator<Entry> {
    for (const entry of this.entries.inMemory()) {
      if (entry.kind !== EntryKind.normal || entry.data.length === 0) continue;
      if (!this.#replica.failures.beginLookAhead(entry)) return;
      taken.lastIndex = entry.index;
      yield entry;
    }
  }

  #finishEntry(entry: Entry): void {
    this.#proposal = undefined;
    this.#queue.applied(entry.index);
    this.#keyspace.setAppliedIndex(entry.index);
    this.#proposals.onEntryApplied();
    // An entry can open or close a cluster snapshot. `follow` then takes or releases this replica's engine snapshot.
    const steps = this.#stateMachine.takeClusterSnapshotSteps?.();
    if (steps !== undefined) for (const step of steps) this.#replica.clusterSnapshots.follow(step, this.#stateMachine);
    const compared = this.#stateMachine.comparison?.takeRange();
    if (compared !== undefined) this.#node.pinForComparison(this.#replica, compared);
  }

  /** Returns the entry's proposal if this replica made it. Also reroutes writes that can no longer be committed. */
  #proposalOf(entry: Entry): Proposal | undefined {
    const { own, lost } = this.#proposals.matchCommitted(entry);
    if (lost.length > 0) coverageProbe("replica: lost proposal requeued");
    if (lost.length > 0) this.#node.reroute(this.#replica.group, lost);
    return own;
  }

  /** Call this when the Raft core reports a new configuration. Returns the index of the pending change, if any. */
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
