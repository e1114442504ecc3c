import { type Index, type Level, rulesAt, SherdError } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { Entry } from "../../raft/index.ts";
import {
  type BlockingReadPolicy,
  type Keyspace,
  type MeasuredSize,
  type RowToFetch,
} from "../../storage/store/index.ts";
import { ABORTED, type CommandSpec, type EventPosition, isExec, type Reply } from "../commands/index.ts";
import type { ScriptDependencies } from "../scripting/index.ts";
import { type AppliedState } from "./applied.ts";
import { type ApplyResult, ENTRY_APPLIED, SUSPENDED, YIELDED } from "./apply-result.ts";
import { APPLY_AHEAD_COMMANDS } from "./cache-misses/prefetcher.ts";
import { QueueReadAhead } from "./cache-misses/queue-read-ahead.ts";
import { RestartTracker } from "./cache-misses/restart-tracker.ts";
import { type DecodedCommand, EntryDecoder } from "./entry.ts";
import type { CommandGuard, JobReplica, JobServices, LeaderJob, ShardFeature } from "./feature.ts";
import { type Features, featuresOf } from "./features/all.ts";
import type { ComparisonFeature } from "./features/comparison.ts";
import type { Decisions } from "./features/decisions.ts";
import { KeyspaceStatistics } from "./keyspace/keyspace-statistics.ts";
import { ShardKeyspaceView } from "./keyspace/keyspace-view.ts";
import { type KeyList } from "./keyspace/listed-slots.ts";
import {
  APPLY_CLOCK_CHECK_BYTES,
  COMMAND_BASE_WORK_BYTES,
  COSTLY_TRANSACTION_WORK_BYTES,
  FIRST_BLOCKING_READS_MS,
  LOOK_AHEAD_COMMANDS_MIN,
} from "./limits/limits.ts";
import { loadState } from "./load-state.ts";
import type { SlotSource } from "./moves/source.ts";
import { type ChangeObserver, NO_WRITER, type WriterId } from "./notifications/change-observer.ts";
import type { ReadyKeyTracker } from "./notifications/ready-keys.ts";
import { isImport, Opcode } from "./opcodes.ts";
import type { ClusterSnapshotStep } from "./reads/cluster-snapshot-format.ts";
import { DocumentSource } from "./reads/document-source.ts";
import { ShardReader } from "./reads/shard-reader.ts";
import { COMMAND_SKIPPED, type CommandGate, type LoggedCommand } from "./running/command-gate.ts";
import { CommandRunner, type RunnableSpec } from "./running/command-runner.ts";
import type { CommandState } from "./running/command-state.ts";
import type { LockingBatch } from "./two-phase/locking-batch.ts";
import { type BatchId } from "./two-phase/wire.ts";
import type { KeyspaceView, ReplySink, ShardLimits, StateMachine, StateReader } from "./types.ts";

const NO_ENTRY = 0 as Index;

type CommandOf = (opcode: number) => CommandSpec | undefined;

/**
 * The state machine of a shard. This class is the apply loop, which runs the commands of a Raft entry one by one.
 * The interface `StateMachine` documents the public methods.
 *
 * Each command passes through these steps:
 * 1. `#runAndTrackRestarts` keeps track of the command's cache misses.
 * 2. `#runWithGuards` passes the command to the *guards*, which are checks that features add to every command. A guard
 *    may reply instead of letting the command run. For example, the guard of sessions gives a retry its stored reply.
 * 3. `#dispatch` passes a client's command to `CommandRunner`, and a log operation to its `ShardFeature`.
 *
 * A command that needs a row that is not in memory aborts without effect. `apply` then returns the missing rows, and
 * the command restarts when the caller has fetched them.
 */
export class ShardStateMachine implements StateMachine {
  readonly applied: AppliedState;
  readonly keyspace: KeyspaceView;
  readonly reads: StateReader;
  readonly documents: DocumentSource;
  commandCount = 0;
  commandCountAtImport = -1;
  readonly #state: CommandState;
  readonly #commandOf: CommandOf;
  readonly #features: Features;
  readonly #guards: readonly CommandGuard[];
  /** The features that have a `beginEntry` or `endEntry` hook. */
  readonly #entryFeatures: readonly ShardFeature[];
  readonly #runner: CommandRunner;
  /** The amount of work, measured in bytes, after which the loop checks whether its time slice has ended. */
  readonly #clockCheckBytes: number;
  /** The decoder is positioned at the next command of the entry `#openIndex`. */
  readonly #decoder: EntryDecoder = new EntryDecoder();
  /** The index of the entry that is being applied, or NO_ENTRY between entries. */
  #openIndex: Index = NO_ENTRY;
  #hasNextCommand = false;
  /** The current command passes through the guards, but does not run. */
  #isSkipped = false;
  /** Exists from a command's first cache miss until the command completes. */
  #restarts: RestartTracker | undefined;
  /** Limits the blocking reads of the commands that `#restarts` does not allow any yet. It records no aborts. */
  readonly #firstReads: RestartTracker;
  readonly #queues: QueueReadAhead;
  /** The parameter `mayBlock` of the running `apply`. */
  #mayBlock = false;
  /** The open entry's commands before this position have had the rows of their keys fetched. */
  #keysFetchedUpTo = 0;

  /**
   * Loads the state from the system rows, which hold the shard's metadata, such as its applied index and its sessions.
   * `statistics` is shared by all shards of a node. `dependencies` provides Lua, and without it no scripts can run.
   */
  constructor(
    env: Env,
    keyspace: Keyspace,
    commands: CommandOf,
    statistics: KeyspaceStatistics = new KeyspaceStatistics(),
    limits: ShardLimits = {},
    dependencies?: ScriptDependencies,
  ) {
    this.#state = loadState(env, keyspace, commands, statistics, limits, dependencies);
    this.applied = this.#state.applied;
    this.#commandOf = commands;
    this.#clockCheckBytes = limits.clockCheckBytes ?? APPLY_CLOCK_CHECK_BYTES;
    this.#firstReads = new RestartTracker(env, undefined, limits.firstBlockingReadsMs ?? FIRST_BLOCKING_READS_MS);
    this.#queues = new QueueReadAhead(env, this.#state, limits.queueWindowJobs);
    keyspace.missObserver = this.#queues;
    this.#features = featuresOf(this.#state, limits);
    this.#guards = this.#features.all.flatMap(({ guard }) => guard ?? []);
    this.#entryFeatures = this.#features.all.filter((feature) => "beginEntry" in feature || "endEntry" in feature);
    this.#runner = new CommandRunner(this.#state, this.#features.messages, this.#clockCheckBytes);
    this.keyspace = new ShardKeyspaceView(keyspace, this.#state.counts, this.#state.databases);
    this.reads = new ShardReader(this.#state, this.#features.fence, this.#features.idleTimes);
    this.documents = new DocumentSource(this.#state, this.#features.fence);
  }

  get level(): Level {
    return this.#state.level.current;
  }

  get lockingBatch(): LockingBatch | undefined {
    return this.#state.participant.lockingBatch;
  }

  get lastBatch(): BatchId {
    const { lockingBatch, finished } = this.#state.participant;
    return lockingBatch?.prepared === undefined ? finished : lockingBatch.id;
  }

  /** The last cross-shard batch whose changes the shard has applied. */
  get lastAppliedBatch(): BatchId {
    return this.#state.participant.applied;
  }

  /** Tells an observer of rows which command is running. */
  get runningOpcode(): number {
    return this.#decoder.command.opcode;
  }

  get lastMessage(): number {
    return this.#features.messages.last;
  }

  get eventsEnd(): EventPosition | undefined {
    return this.#state.context.notifier.end;
  }

  get allowsLeases(): boolean {
    return this.#features.leases.areAllowed;
  }

  get fence(): Features["fence"] {
    return this.#features.fence;
  }

  get comparison(): ComparisonFeature {
    return this.#features.comparison;
  }

  get slotSource(): SlotSource {
    return this.#features.moves;
  }

  /** The coordinator's commit records. Its Raft group uses this class too. In a shard, there are no such records. */
  get decisions(): Decisions {
    return this.#features.decisions;
  }

  /** The number of open sessions. */
  get sessions(): number {
    return this.#features.sessions.size;
  }

  /** Whether pages of deleted or replaced values are waiting for garbage collection. */
  get hasUnlinkedPages(): boolean {
    return !this.#state.context.pages.garbage.isEmpty;
  }

  /**
   * Whether the shard may have any rows besides its system rows. A shard that has taken part in a move of slots may
   * have rows that its key count does not include, so the result is then always true.
   */
  get hasRows(): boolean {
    return this.keyspace.keys > 0 || this.hasUnlinkedPages || this.#state.ownership.hasTakenPartInMove;
  }

  dataSize(): MeasuredSize {
    return this.#state.size.measure();
  }

  trackReadyKeys(tracker: ReadyKeyTracker | undefined): void {
    this.#state.context.readyKeys = tracker;
  }

  takeClusterSnapshotSteps(): readonly ClusterSnapshotStep[] {
    return this.#features.snapshots.takeSteps();
  }

  observeChanges(observer: ChangeObserver | undefined): void {
    this.#state.context.notifier.observer = observer;
  }

  leaderJobs(node: JobServices, replica: JobReplica): readonly LeaderJob[] {
    return this.#features.all.flatMap((feature) => feature.leaderJobs?.(node, replica) ?? []);
  }

  rowsToPrefetch(entry: Entry): RowToFetch[] {
    return this.#state.prefetcher.rowsOf(entry.data, this.#locationOf(entry));
  }

  lookAhead(entries: Iterable<Entry>): RowToFetch[] {
    return rulesAt(this.level).appliesCommandByCommand ? this.#state.lookAhead(entries) : [];
  }

  commandAt(entry: Entry, position: number): LoggedCommand | undefined {
    const decoder = new EntryDecoder();
    decoder.open(entry.data, this.#locationOf(entry));
    for (let at = 0; at <= position; at += 1) if (!decoder.next()) return undefined;
    const { command } = decoder;
    const staged = command.opcode === Opcode.runStaged ? this.#features.staging.stagedCommandOf(command) : undefined;
    const { opcode, args } = staged ?? command;
    const operation = Object.entries(Opcode).find(([, code]) => code === opcode)?.[0];
    const name = operation ?? this.#commandOf(opcode)?.name.toUpperCase() ?? `opcode ${opcode}`;
    return { opcode, name, slot: command.slot, args };
  }

  provideKeyList(list: KeyList): void {
    this.#state.context.addKeyList(list);
  }

  apply(
    entry: Entry,
    replies: ReplySink | undefined,
    shouldYield?: () => boolean,
    gate?: CommandGate,
    mayBlock = false,
  ): ApplyResult {
    const { applied, context } = this.#state;
    this.#mayBlock = mayBlock && rulesAt(this.level).appliesCommandByCommand;
    if (this.#openIndex !== entry.index) this.#openEntry(entry);
    // `replies` is defined only on the replica that has proposed the entry.
    context.notifier.isProposer = replies !== undefined;
    this.#runner.transactions.shouldYield = shouldYield;
    const nowMs = Math.max(applied.logTimeMs, this.#decoder.logTimeMs);
    // Reads use the same `context` between two calls of this method, so its clock and level are set again each time.
    context.setClock(nowMs, nowMs);
    context.level = this.level;
    if (!rulesAt(context.level).appliesCommandByCommand) {
      this.#state.level.lastLevel1Version = applied.nextVersion;
      // Format level 1 cannot pause inside an entry, so all rows must be in memory before the first command runs.
      this.#runner.level1.scanEntry(entry.data, this.#locationOf(entry), (opcode) => this.#specOf(opcode, entry));
      if (context.missingRows.length > 0)
        return { kind: "cacheMiss", rows: context.missingRows, keysToList: undefined };
    }
    for (const feature of this.#entryFeatures) feature.beginEntry?.(nowMs);
    const result = this.#applyCommands(entry, nowMs, replies, shouldYield, gate);
    this.#countExpired(replies);
    this.#queues.run();
    if (result !== ENTRY_APPLIED) return result;
    this.#openIndex = NO_ENTRY;
    applied.logTimeMs = nowMs;
    applied.advance(entry.index, entry.term);
    for (const feature of this.#entryFeatures) feature.endEntry?.();
    if (rulesAt(this.level).countsVersions) applied.startCountingVersions();
    return ENTRY_APPLIED;
  }

  /**
   * Starts to decode an entry. A flush or a snapshot can capture the state in the middle of an entry. A state machine
   * that was loaded from that state must skip the commands that are already applied.
   */
  #openEntry(entry: Entry): void {
    const decoder = this.#decoder;
    decoder.open(entry.data, () => this.#locationOf(entry));
    for (let left = this.applied.commandsApplied; left > 0; left -= 1) decoder.next();
    this.#hasNextCommand = decoder.next();
    this.#openIndex = entry.index;
    this.#keysFetchedUpTo = 0;
  }

  /** Applies the remaining commands of the open entry. */
  #applyCommands(
    entry: Entry,
    nowMs: number,
    replies: ReplySink | undefined,
    shouldYield?: () => boolean,
    gate?: CommandGate,
  ): ApplyResult {
    const { applied, context, prefetcher } = this.#state;
    const decoder = this.#decoder;
    const runner = this.#runner;
    const { staging } = this.#features;
    for (let prefetchedLeft = 0; this.#hasNextCommand; prefetchedLeft -= 1) {
      const verdict = gate === undefined ? "run" : gate(applied.lsn);
      if (verdict === "stop") return YIELDED;
      this.#isSkipped = verdict === "skip";
      // The keys of the next few commands are loaded into the CPU cache together, so that the memory accesses overlap.
      // `prefetchedLeft` is the number of those commands that have not run yet.
      if (prefetchedLeft <= 0) prefetchedLeft = prefetcher.warmCpuCacheForEntry(decoder);
      // The final entry of a large write has the log operation `runStaged`. That operation is replaced here by the
      // write itself, which is assembled from the staged parts.
      if (decoder.command.opcode === Opcode.runStaged) staging.substituteStagedCommand(decoder.command);
      if (context.notifier.observer !== undefined) context.notifier.writer = this.#nextWriter(replies);
      if (isImport(decoder.command.opcode)) this.commandCountAtImport = this.commandCount;

      const reply = this.#runAndTrackRestarts(decoder.command, entry);
      if (reply === ABORTED) {
        // Either a long transaction has used up its time slice, or the command has had a cache miss.
        if (runner.transactions.isSuspended) return SUSPENDED;
        // The rows that the entry's next commands will miss are added to the list, so that they are fetched together.
        const rows = this.#addRowsOfFollowingKeys(context.missingRows);
        return { kind: "cacheMiss", rows, keysToList: context.keysToList, hasSuccessors: decoder.commandsLeft > 0 };
      }

      context.dropKeyLists();
      if (replies !== undefined) replies.reply(applied.commandsApplied, reply, runner.hasPublished);
      runner.hasPublished = false;
      applied.commandDone(nowMs);
      this.commandCount += 1;
      // Redis calls a key *ready* if it has just been written and a client is blocked on it, for example in BLPOP.
      if (context.readyKeys?.hasReadyKeys === true)
        this.#wakeBlockedClients(context.readyKeys, decoder.command, replies);
      staging.commandDone();
      if (this.#firstReads.hasBlocked) {
        const result = this.#afterBlockingReads(shouldYield);
        if (result !== undefined) return result;
        continue;
      }
      this.#hasNextCommand = decoder.next();

      // `shouldYield` reads the clock, which is too slow to do after every command.
      if (runner.workBytes < this.#clockCheckBytes || !this.#hasNextCommand) continue;
      runner.workBytes = 0;
      if (rulesAt(context.level).appliesCommandByCommand && shouldYield?.() === true) return YIELDED;
    }
    return ENTRY_APPLIED;
  }

  #addRowsOfFollowingKeys(rows: RowToFetch[]): RowToFetch[] {
    this.#keysFetchedUpTo = this.applied.commandsApplied + APPLY_AHEAD_COMMANDS;
    return this.#state.prefetcher.addFollowing(this.#decoder, rows);
  }

  /**
   * Advances past a command that has used blocking reads, and returns a result if applying should pause. The rows of
   * the next commands' keys are known without running them, and one fetch gets them faster than blocking reads would.
   */
  #afterBlockingReads(shouldYield?: () => boolean): ApplyResult | undefined {
    const rows = this.applied.commandsApplied < this.#keysFetchedUpTo ? [] : this.#addRowsOfFollowingKeys([]);
    this.#hasNextCommand = this.#decoder.next();
    if (rows.length > 0) return { kind: "coldKeys", rows };
    // The charged work does not show how long the reads have taken.
    return this.#hasNextCommand && shouldYield?.() === true ? YIELDED : undefined;
  }

  /**
   * Identifies the client that has sent the next command, for CLIENT TRACKING NOLOOP: that client gets no invalidation
   * for its own write. NO_WRITER means that every client gets the invalidations.
   */
  #nextWriter(replies: ReplySink | undefined): WriterId {
    // NOLOOP does not apply to a command that finds an expired key, because its client must learn of the expiry. What a
    // transaction has found before it was suspended is not recorded, so NOLOOP does not apply when it resumes.
    if (this.#runner.transactions.isSuspended) return NO_WRITER;
    return replies?.writerAt?.(this.applied.commandsApplied) ?? NO_WRITER;
  }

  /**
   * Runs a command, and records a cache miss in the command's `RestartTracker`. A *blocking read* gets a row from the
   * engine without an abort. A command may use a few on a fast disk, and more after several restarts, because a script
   * that follows a chain of keys would otherwise restart once per key.
   */
  #runAndTrackRestarts(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const { keyspace, context } = this.#state;
    if (!this.#runner.transactions.isSuspended) this.#restarts?.beginRun();
    this.#firstReads.beginRun();
    keyspace.allowBlockingReads?.(this.#restarts?.policyFor(context) ?? this.#firstReadsOf(command));
    let reply: Reply | typeof ABORTED;
    try {
      reply = this.#runWithGuards(command, entry);
    } finally {
      keyspace.allowBlockingReads?.(undefined);
    }
    if (reply !== ABORTED) this.#restarts = undefined;
    else if (!this.#runner.transactions.isSuspended) {
      this.#restarts ??= this.#state.newRestartTracker();
      this.#restarts.recordAbort(this.#state.context);
    }
    return reply;
  }

  /** A look-ahead finds rows faster than blocking reads get them, unless it has to run scripts or has little to run. */
  #firstReadsOf({ opcode }: DecodedCommand): BlockingReadPolicy | undefined {
    const { context } = this.#state;
    if (this.#mayBlock && this.#decoder.commandsLeft < LOOK_AHEAD_COMMANDS_MIN)
      return this.#firstReads.policyFor(context);
    const spec = this.#commandOf(opcode);
    if (this.#mayBlock && spec?.hasUndeclaredKeys === true) return this.#firstReads.policyFor(context);
    return spec !== undefined && isExec(spec)
      ? this.#firstReads.policyFor(context, this.#mayTransactionBlock)
      : undefined;
  }

  readonly #mayTransactionBlock = (): boolean =>
    this.#state.scripts.ran && (this.#mayBlock || this.#state.context.usedWorkBytes >= COSTLY_TRANSACTION_WORK_BYTES);

  /**
   * Calls the guards like nested middleware: each guard's `before` in order, then the command, then each guard's
   * `after` in reverse order. If a `before` replies, the command does not run, and only the earlier guards get `after`.
   */
  #runWithGuards(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const guards = this.#guards;
    let passed = 0;
    let reply: Reply | typeof ABORTED | undefined;
    for (; passed < guards.length; passed += 1) {
      reply = (guards[passed] as CommandGuard).before(command);
      if (reply !== undefined) break;
    }
    reply ??= this.#isSkipped ? COMMAND_SKIPPED : this.#dispatch(command, entry);
    if (reply === ABORTED) return reply;
    for (passed -= 1; passed >= 0; passed -= 1) (guards[passed] as CommandGuard).after(command, reply);
    return reply;
  }

  #dispatch(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const position = this.applied.commandsApplied;
    this.#runner.workBytes += COMMAND_BASE_WORK_BYTES;
    const operation = this.#features.operationOf(command.opcode);
    if (operation !== undefined) return this.#runner.runOperation(operation, command, this.applied.nextVersion);
    const spec = this.#specOf(command.opcode, entry);
    return this.#runner.run(spec, command, entry.index, position, this.#features.sessions.replyBytesMax);
  }

  /** Serving blocked clients may run reads, which change the clock and level in `context`. Both are restored. */
  #wakeBlockedClients(
    tracker: ReadyKeyTracker,
    { opcode, args }: DecodedCommand,
    replies: ReplySink | undefined,
  ): void {
    const { context } = this.#state;
    const { nowMs, level } = context;
    this.#countExpired(replies);
    tracker.serveBlocked(this.#commandOf(opcode), args);
    context.setClock(nowMs, nowMs);
    context.level = level;
  }

  /** Only the replica that proposed the entry counts expired keys, so that each is counted once in the cluster. */
  #countExpired(replies: ReplySink | undefined): void {
    if (replies !== undefined) this.#state.statistics.expired += this.#state.context.expiredRemoved;
  }

  saveSystemRows(): void {
    const { keyspace, counts } = this.#state;
    const put = (name: string, bytes: Uint8Array): void => keyspace.putSystem(name, bytes);
    const rows = { put, remove: (name: string): void => keyspace.deleteSystem(name) };
    this.applied.write(put);
    counts.writeChanges(put);
    for (const feature of this.#features.all) feature.save?.(rows);
  }

  /** An unknown command stops the replica. Skipping it would make this replica differ from those that know it. */
  #specOf(opcode: number, entry: Entry): RunnableSpec {
    const spec = this.#commandOf(opcode);
    if (spec?.run !== undefined) return spec as RunnableSpec;
    throw new SherdError("SHERD_ENTRY_UNREADABLE", `${this.#locationOf(entry)}: unknown command ${opcode}.`);
  }

  #locationOf(entry: Entry): string {
    return `shard ${this.#state.keyspace.group}, index ${entry.index}`;
  }
}
