import { assert, LEVEL_NEWEST, LSNS_PER_ENTRY, type Slot } from "../../../base/index.ts";
import type { RowToFetch } from "../../../storage/store/index.ts";
import {
  ABORTED,
  type CommandSpec,
  keysOf,
  type Reply,
  replyBytes,
  runCommand,
  scripts as scriptCommands,
  slotFor,
  transactions,
} from "../../commands/index.ts";
import type { RestartTracker } from "../cache-misses/restart-tracker.ts";
import type { IdleTimeFeature } from "../features/idle-times.ts";
import type { WriteFenceFeature } from "../features/write-fence.ts";
import { FETCH, VALIDATE } from "../internal-commands.ts";
import { ShardKeyHistory } from "../keyspace/key-history.ts";
import { type CommandState } from "../running/command-state.ts";
import type { SlicedRead } from "../running/sliced-transaction.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { FetchRun } from "../two-phase/fetch.ts";
import { FETCH_CODEC } from "../two-phase/fetch-format.ts";
import { ValidationRun } from "../two-phase/validation.ts";
import { VALIDATION_CODEC } from "../two-phase/validation-format.ts";
import type { Read, StateReader } from "../types.ts";

const SCRIPT_QUERIES: ReadonlySet<CommandSpec> = new Set([
  scriptCommands.exists,
  scriptCommands.list,
  scriptCommands.show,
]);

/** Runs read-only commands on a shard's current state, outside the log. `StateReader` documents its members. */
export class ShardReader implements StateReader {
  wasPreempted = false;
  isBlockedByLock = false;
  readonly #state: CommandState;
  readonly #history: ShardKeyHistory;
  readonly #fence: Pick<WriteFenceFeature, "current">;
  readonly #idleTimes: IdleTimeFeature;

  constructor(state: CommandState, fence: Pick<WriteFenceFeature, "current">, idleTimes: IdleTimeFeature) {
    this.#state = state;
    this.#fence = fence;
    this.#idleTimes = idleTimes;
    const { keyspace, applied, databases, context, ownership } = state;
    this.#history = new ShardKeyHistory(keyspace, applied, databases, context, ownership);
    context.history = this.#history;
  }

  get missingRows(): readonly RowToFetch[] {
    return this.#state.context.missingRows;
  }

  get awaitsLogTime(): boolean {
    return this.#state.context.awaitsLogTime;
  }

  warmCpuCache(reads: readonly Read[], from: number): void {
    this.#state.prefetcher.warmCpuCacheForReads(reads, from);
  }

  run(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    clockMs: number,
    workMax: number,
    seed: number,
    slices?: SlicedRead,
    restarts?: RestartTracker,
    isLinearizable = false,
  ): Reply | typeof ABORTED {
    this.isBlockedByLock = false;
    const { keyspace, context } = this.#state;
    try {
      // FETCH is the read by which the cross-shard coordinator gets rows.
      if (spec === FETCH) return this.#fetch(args[0] as Uint8Array);
      if (spec === VALIDATE) return this.#validate(args[0] as Uint8Array, clockMs);
      if (restarts !== undefined) {
        if (slices?.hasPaused !== true) restarts.beginRun();
        keyspace.allowBlockingReads?.(restarts.policyFor(context));
      }
      const reply = this.#run(spec, slot, args, clockMs, workMax, seed, slices, isLinearizable);
      // Measuring visits every part of the reply, so a missing part throws here and not in the code that sends it.
      if (reply !== ABORTED) replyBytes(reply);
      return reply;
    } catch (error) {
      return this.#fail(spec, error);
    } finally {
      if (restarts !== undefined) keyspace.allowBlockingReads?.(undefined);
    }
  }

  /** Discards what a read has recorded before it threw, such as its missing rows and the messages of its scripts. */
  #fail(spec: CommandSpec, error: unknown): Reply {
    const { exceptions, keyspace, context, limits, scripts } = this.#state;
    const reply = exceptions.contain(error, "read", spec.name, keyspace.group);
    context.begin(limits);
    scripts.begin(true);
    this.wasPreempted = false;
    return reply;
  }

  recordCacheMiss(restarts: RestartTracker = this.#state.newRestartTracker()): RestartTracker {
    restarts.recordAbort(this.#state.context);
    return restarts;
  }

  #run(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    clockMs: number,
    workMax: number,
    seed: number,
    slices: SlicedRead | undefined,
    isLinearizable: boolean,
  ): Reply | typeof ABORTED {
    assert(spec.run !== undefined, "a read is a command that runs on a shard");
    const { applied, context, readLimits, scripts, databases, level } = this.#state;
    context.setClock(applied.logTimeMs, Math.max(applied.logTimeMs, clockMs));
    // A read is not logged, so it follows the newest rules at any level. WATCH is the exception, because the versions
    // in its reply are later logged with the EXEC.
    context.level = spec === transactions.watch ? level.current : LEVEL_NEWEST;
    context.seed = seed;
    context.begin(readLimits, level.current);
    context.isStandbyRead = this.#fence.current?.isStandby === true;
    context.idleTimes = this.#idleTimes;
    context.replyBytesMax = Math.min(context.replyBytesMax, this.#state.readBytesMax);
    // A read that returns a single value, as GET does, would share its rows anyway.
    if (slices === undefined && spec.replies[0] !== "bulk") context.pages.borrowed.begin(spec.replies);
    context.isPreemptible = workMax < context.limits.workBytesMax;
    if (context.isPreemptible) context.limitWork(workMax);
    const locks = isLinearizable ? this.#state.participant.lockingBatch?.reads.begin() : undefined;
    context.locks = locks;
    if (locks !== undefined && SCRIPT_QUERIES.has(spec)) locks.readsScripts();
    context.slices = slices;
    scripts.begin(true);
    context.notifier.beginRead(context);
    slices?.beginSlice(context, scripts);
    const reply = runCommand(spec, context, databases.physicalSlotOf(slot), args);
    if (locks?.mustWait(context.hasSeenExpiry) === true) {
      this.isBlockedByLock = true;
      this.wasPreempted = false;
      return ABORTED;
    }
    if (reply !== ABORTED) {
      context.pages.borrowed.end(reply);
      return reply;
    }
    if (slices?.isSuspended === true) slices.suspend(scripts);
    // A read that has only exceeded the lowered limit `workMax` has not failed. It runs again once it is admitted.
    this.wasPreempted = slices?.isSuspended ?? context.isPreempted;
    return this.wasPreempted ? ABORTED : context.resultOfAbort();
  }

  #beginForCoordinator(): void {
    const { context, limits, scripts } = this.#state;
    context.begin(limits);
    scripts.begin(true);
    this.wasPreempted = false;
  }

  #validate(bytes: Uint8Array, clockMs: number): Reply | typeof ABORTED {
    const { applied, context } = this.#state;
    context.setClock(applied.logTimeMs, Math.max(applied.logTimeMs, clockMs));
    this.#beginForCoordinator();
    return withDecoded(VALIDATION_CODEC, bytes, (one) => new ValidationRun(this.#state, this.#history).run(one));
  }

  #fetch(bytes: Uint8Array): Reply | typeof ABORTED {
    this.#beginForCoordinator();
    return withDecoded(FETCH_CODEC, bytes, (fetch) => new FetchRun(this.#state).run(fetch));
  }

  completeRead(): void {
    const { statistics, context, scripts, onScriptEffect } = this.#state;
    statistics.hits += context.keyHits;
    statistics.misses += context.keyMisses;
    context.notifier.endRead(context);
    if (scripts.ran) for (const effect of scripts.effects) onScriptEffect?.(effect);
  }

  changedSince(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    sinceVersion: number,
    ignoresExpiry = false,
  ): boolean {
    const { keyspace, databases, ownership } = this.#state;
    if (readsUnknownKeys(spec, args) || databases.swappedAt >= sinceVersion) return true;
    // The check below knows only the declared keys, and looks for all of them in one database.
    for (const queued of spec.commandsIn?.(args) ?? []) {
      if (readsUnknownKeys(queued.spec, queued.args) || queued.database !== undefined) return true;
    }
    const physicalSlot = databases.physicalSlotOf(slot);
    return keysOf(spec, args).some((key) => {
      const keySlot = slotFor(physicalSlot, key);
      // Once a slot has moved, its keys change in another shard, and the cleanup deletes their pages in this one.
      if (ownership.excludes(keySlot)) return true;
      const row = keyspace.metadata(keySlot, key);
      // A missing key may have been deleted since then, and a key with a TTL may have expired.
      return !row || (row.expiresAtMs !== 0 && !ignoresExpiry) || isAtOrAfter(row.version, sinceVersion, this.#state);
    });
  }
}

const readsUnknownKeys = ({ hasUndeclaredKeys, derivedKeysIn }: CommandSpec, args: readonly Uint8Array[]): boolean =>
  hasUndeclaredKeys === true || (derivedKeysIn?.(args).length ?? 0) > 0;

/**
 * Whether the row with this version was written at or after `since`. At level 1, a row gets its entry's index instead
 * of a version, and does not say so. Both readings are then tried, because a false positive only repeats a read.
 */
const isAtOrAfter = (version: number, since: number, { applied, level }: CommandState): boolean =>
  version >= since ||
  (since <= level.lastLevel1Version && version >= Math.floor(since / LSNS_PER_ENTRY) && version <= applied.index);
