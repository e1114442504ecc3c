import { type Index, LEVEL_1, type Level, SherdError } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { Keyspace, RowToFetch, ScannedKey } from "../../storage/store/index.ts";
import { ABORTED, type CommandSpec, type Reply } from "../commands/index.ts";
import type { ScriptDependencies } from "../scripting/index.ts";
import { type AppliedState, LSNS_PER_ENTRY } from "./applied.ts";
import { type ChangeObserver, NO_WRITER, type WriterId } from "./change-observer.ts";
import type { ClusterSnapshotStep } from "./cluster-snapshot-format.ts";
import { CommandRunner, type RunnableSpec } from "./command-runner.ts";
import type { CommandState } from "./command-state.ts";
import { type DecodedCommand, EntryDecoder } from "./entry.ts";
import type { CommandGuard, JobReplica, JobServices, LeaderJob } from "./feature.ts";
import { type Features, featuresOf } from "./features/all.ts";
import type { Decisions } from "./features/decisions.ts";
import { KeyspaceStatistics } from "./keyspace-statistics.ts";
import { ShardKeyspaceView } from "./keyspace-view.ts";
import { APPLY_CLOCK_CHECK_BYTES, COMMAND_BASE_WORK_BYTES } from "./limits.ts";
import { loadState } from "./load-state.ts";
import type { SlotSource } from "./moves/source.ts";
import { Opcode } from "./opcodes.ts";
import type { ReadyKeyTracker } from "./ready-keys.ts";
import type { RestartTracker } from "./restart-tracker.ts";
import { ShardReader } from "./shard-reader.ts";
import type { LockingBatch } from "./two-phase/locking-batch.ts";
import type { KeyspaceView, ReplySink, ShardLimits, StateMachine, StateReader } from "./types.ts";

const NO_ROWS: readonly RowToFetch[] = [];
const NO_ENTRY = 0 as Index;

type CommandOf = (opcode: number) => CommandSpec | undefined;

/**
 * The state machine of a shard. This class is the apply loop, which runs the commands of a Raft entry one by one. A
 * client's command goes to `CommandRunner`. An internal command goes to a *feature*, which is a module of the state
 * machine, such as expiry or sessions. A feature may also have a *guard*, which sees each command first and may reply
 * in its place.
 *
 * Commands work on rows (the storage engine's records) in the replica's `Keyspace`. A command that needs a row that is
 * not in memory returns ABORTED without effect, and runs again when the row has been fetched.
 */
export class ShardStateMachine implements StateMachine {
  readonly applied: AppliedState;
  readonly keyspace: KeyspaceView;
  readonly reads: StateReader;
  missingKeyList: number | undefined;
  readonly #state: CommandState;
  readonly #commandOf: CommandOf;
  readonly #features: Features;
  readonly #guards: readonly CommandGuard[];
  readonly #runner: CommandRunner;
  readonly #clockCheckBytes: number;
  /** Holds the next command of the open entry (`#open`). */
  readonly #decoder: EntryDecoder = new EntryDecoder();
  /** The entry that has been partly applied. */
  #openIndex: Index = NO_ENTRY;
  #hasNextCommand = false;
  /** Set from the time that a cache miss aborts the next command until that command completes. */
  #restarts: RestartTracker | undefined;

  /**
   * Loads the state from the system rows, which hold the shard's metadata, such as its applied index and its sessions.
   * `statistics` is shared by all shards of a node. Without `dependencies`, no scripts run.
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
    this.#features = featuresOf(this.#state, limits);
    this.#guards = this.#features.all.flatMap(({ guard }) => guard ?? []);
    this.#runner = new CommandRunner(this.#state, this.#clockCheckBytes);
    this.keyspace = new ShardKeyspaceView(keyspace, this.#state.counts, this.#state.databases);
    this.reads = new ShardReader(this.#state);
  }

  get level(): Level {
    return this.#state.level.current;
  }

  get lockingBatch(): LockingBatch | undefined {
    return this.#state.participant.lockingBatch;
  }

  get allowsLeases(): boolean {
    return this.#features.leases.areAllowed;
  }

  get slotSource(): SlotSource {
    return this.#features.moves;
  }

  get decisions(): Decisions {
    return this.#features.decisions;
  }

  /** The number of open sessions. */
  get sessions(): number {
    return this.#features.sessions.size;
  }

  /** The pages of deleted or replaced large values are waiting for garbage collection. */
  get hasUnlinkedPages(): boolean {
    return !this.#state.context.pages.garbage.isEmpty;
  }

  get hasRows(): boolean {
    return this.keyspace.keys > 0 || this.hasUnlinkedPages || this.#state.ownership.hasMoved;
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

  provideKeyList(database: number, keys: readonly ScannedKey[]): void {
    this.missingKeyList = undefined;
    this.#state.context.keyLists.set(database, keys);
  }

  apply(entry: Entry, replies: ReplySink | undefined, shouldYield?: () => boolean): readonly RowToFetch[] | undefined {
    const { applied, context } = this.#state;
    if (this.#openIndex !== entry.index) this.#openEntry(entry);
    context.notifier.isProposer = replies !== undefined;
    this.#runner.transactions.shouldYield = shouldYield;
    const nowMs = Math.max(applied.logTimeMs, this.#decoder.logTimeMs);
    // Applying an entry can pause, and reads use the same context during the pause. The context is therefore set up
    // again each time the entry continues.
    context.setClock(nowMs, nowMs);
    context.level = this.level;
    if (context.level === LEVEL_1) {
      this.#runner.level1.scanEntry(entry.data, this.#locationOf(entry), (opcode) => this.#specOf(opcode, entry));
      if (context.missingRows.length > 0) return context.missingRows;
    }
    for (const feature of this.#features.all) feature.beginEntry?.(nowMs);
    const missing = this.#applyCommands(entry, nowMs, replies, shouldYield);
    this.#countExpired(replies);
    if (missing !== undefined) return missing;
    this.#openIndex = NO_ENTRY;
    applied.logTimeMs = nowMs;
    applied.advance(entry.index, entry.term);
    for (const feature of this.#features.all) feature.endEntry?.();
    return undefined;
  }

  /** Skips the commands that were applied before a restart or a snapshot. */
  #openEntry(entry: Entry): void {
    const decoder = this.#decoder;
    decoder.open(entry.data, this.#locationOf(entry));
    for (let left = this.applied.commandsApplied; left > 0; left -= 1) decoder.next();
    this.#hasNextCommand = decoder.next();
    this.#openIndex = entry.index;
  }

  /** Applies the remaining commands of the open entry. The result has the same meaning as that of `apply`. */
  #applyCommands(
    entry: Entry,
    nowMs: number,
    replies: ReplySink | undefined,
    shouldYield?: () => boolean,
  ): readonly RowToFetch[] | undefined {
    const { applied, context, prefetcher } = this.#state;
    const decoder = this.#decoder;
    const runner = this.#runner;
    const { staging } = this.#features;
    for (let prefetched = 0; this.#hasNextCommand; prefetched -= 1) {
      if (prefetched <= 0) prefetched = prefetcher.warmCpuCacheForEntry(decoder);
      if (decoder.command.opcode === Opcode.runStaged) staging.substituteStagedCommand(decoder.command);
      if (context.notifier.observer !== undefined) context.notifier.writer = this.#nextWriter(replies);
      const reply = this.#runAndTrackRestarts(decoder.command, entry);
      if (reply === ABORTED) {
        if (runner.transactions.isSuspended) return NO_ROWS;
        this.missingKeyList = context.missingKeyList;
        return prefetcher.addFollowing(decoder, context.missingRows);
      }
      if (context.keyLists.size > 0) context.keyLists.clear();
      if (replies !== undefined) replies.reply(applied.commandsApplied, reply);
      applied.commandDone(nowMs);
      if (context.readyKeys?.hasReadyKeys === true)
        this.#wakeBlockedClients(context.readyKeys, decoder.command, replies);
      staging.commandDone();
      this.#hasNextCommand = decoder.next();
      if (runner.workBytes < this.#clockCheckBytes || !this.#hasNextCommand) continue;
      runner.workBytes = 0;
      if (context.level !== LEVEL_1 && shouldYield?.() === true) return NO_ROWS;
    }
    return undefined;
  }

  /**
   * Returns the id of the client that sent the next command, so that CLIENT TRACKING NOLOOP can skip that client's
   * invalidation. A transaction that resumes after a pause no longer knows whether it has seen an expired key. It
   * therefore gets NO_WRITER, and its own client receives the invalidation too.
   */
  #nextWriter(replies: ReplySink | undefined): WriterId {
    if (this.#runner.transactions.isSuspended) return NO_WRITER;
    return replies?.writerAt?.(this.applied.commandsApplied) ?? NO_WRITER;
  }

  /**
   * Runs a command. If an earlier run was aborted by a cache miss, this run may read missing rows synchronously from
   * the storage engine.
   */
  #runAndTrackRestarts(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const reply =
      this.#restarts === undefined
        ? this.#runWithGuards(command, entry)
        : this.#runRestarted(command, entry, this.#restarts);
    if (reply !== ABORTED) this.#restarts = undefined;
    else if (!this.#runner.transactions.isSuspended) {
      this.#restarts ??= this.#state.newRestartTracker();
      this.#restarts.recordAbort(this.#state.context);
    }
    return reply;
  }

  #runRestarted(command: DecodedCommand, entry: Entry, restarts: RestartTracker): Reply | typeof ABORTED {
    const { keyspace, context } = this.#state;
    if (!this.#runner.transactions.isSuspended) restarts.beginRun();
    keyspace.allowBlockingReads?.(restarts.policyFor(context));
    try {
      return this.#runWithGuards(command, entry);
    } finally {
      keyspace.allowBlockingReads?.(undefined);
    }
  }

  #runWithGuards(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const guards = this.#guards;
    let passed = 0;
    let reply: Reply | typeof ABORTED | undefined;
    for (; passed < guards.length; passed += 1) {
      reply = (guards[passed] as CommandGuard).before(command);
      if (reply !== undefined) break;
    }
    reply ??= this.#dispatch(command, entry);
    if (reply === ABORTED) return reply;
    for (passed -= 1; passed >= 0; passed -= 1) (guards[passed] as CommandGuard).after(command, reply);
    return reply;
  }

  #dispatch(command: DecodedCommand, entry: Entry): Reply | typeof ABORTED {
    const position = this.applied.commandsApplied;
    this.#runner.workBytes += COMMAND_BASE_WORK_BYTES;
    const operation = this.#features.operationOf(command.opcode);
    if (operation !== undefined) return operation(command, entry.index * LSNS_PER_ENTRY + position);
    return this.#runner.run(this.#specOf(command.opcode, entry), command, entry.index, position);
  }

  /** Serving blocked clients may run reads, which change the shared context, so the context is restored afterwards. */
  #wakeBlockedClients(tracker: ReadyKeyTracker, { opcode }: DecodedCommand, replies: ReplySink | undefined): void {
    const { context } = this.#state;
    const { nowMs, level } = context;
    this.#countExpired(replies);
    tracker.serveBlocked(this.#commandOf(opcode)?.blocks !== undefined);
    context.setClock(nowMs, nowMs);
    context.level = level;
  }

  /** Only the replica that proposed the entry counts expired keys, so that each is counted once in the cluster. */
  #countExpired(replies: ReplySink | undefined): void {
    if (replies !== undefined) this.#state.statistics.expired += this.#state.context.expiredRemoved;
  }

  /** Called when a flush begins. Writes the in-memory metadata to the system rows, so that the flush includes it. */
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
