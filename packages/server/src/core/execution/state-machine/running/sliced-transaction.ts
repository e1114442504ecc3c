/**
 * Runs a long transaction, or a command whose handler runs in steps, in several time slices, so that it does not block
 * the event loop. Both are called transactions here. Other commands use the shard's context between two slices, so the
 * transaction saves its part of the context and restores it later.
 */

import { coverageProbe, type Slot } from "../../../base/index.ts";
import type { RowToFetch } from "../../../storage/store/index.ts";
import {
  type ABORTED,
  type CollectionPages,
  type CommandContext,
  type CommandSpec,
  type KeyEvents,
  type Reply,
  type RowChange,
  runCommand,
  type TransactionProgress,
  type TransactionSlices,
} from "../../commands/index.ts";
import type { ScriptProgress, ShardScripts } from "../../scripting/index.ts";
import { type KeysToList } from "../keyspace/listed-slots.ts";
import type { BorrowedRows } from "../rows/borrowed-rows.ts";

/** The fields of `RowContext` that carry over from one time slice to the next. */
export interface RunState {
  awaitsLogTime: boolean;
  keyHits: number;
  keyMisses: number;
  missingRows: RowToFetch[];
  keysToList: KeysToList | undefined;
  lookupsLeft: number;
  valuesLeft: number;
  workLeft: number;
  chargedValues: Set<string>;
  speculationEndBytes: number;
  firstError: Reply | undefined;
  events: KeyEvents | undefined;
}

/** For the length of a read's time slice, a step counts as this much work. */
const STEP_WORK_BYTES: number = 1024 * 1024;

/** The context of a command that can be suspended between time slices. */
export interface SlicedContext extends Omit<CommandContext, "workLeft" | "events">, RunState {
  readonly pages: CollectionPages & { generatorState: readonly [number, number]; readonly borrowed: BorrowedRows };
  slices: SlicedTransaction | undefined;
  /** Whether everything needed to write these rows is in memory. Missing rows are recorded for fetching. */
  areCached(changes: Iterable<RowChange>): boolean;
}

/**
 * A transaction that runs in several time slices, with other work in between. It writes nothing before its last slice.
 * It is atomic only if nothing that it reads changes between the slices, and its owner must make sure of that.
 */
export abstract class SlicedTransaction implements TransactionSlices {
  progress: TransactionProgress | undefined;
  steps: TransactionSlices["steps"];
  /** The last time slice ended before the transaction did. */
  isSuspended = false;
  protected context: SlicedContext | undefined;
  #savedRun: RunState | undefined;
  #savedGenerators: readonly [number, number] = [0, 0];
  #scripts: ScriptProgress | undefined;

  /** Begins the next time slice and restores what the earlier ones have used. */
  beginSlice(context: SlicedContext, scripts: ShardScripts): void {
    this.context = context;
    this.isSuspended = false;
    if (this.#savedRun !== undefined) {
      Object.assign(context, this.#savedRun);
      context.pages.generatorState = this.#savedGenerators;
      scripts.resume(this.#scripts as ScriptProgress);
    }
    this.startCounting(context.workLeft);
  }

  /** Suspends the transaction. The context gets new lists, because other commands use it before the next slice. */
  suspend(scripts: ShardScripts): void {
    const context = this.context as SlicedContext;
    this.#savedRun = {
      awaitsLogTime: context.awaitsLogTime,
      keyHits: context.keyHits,
      keyMisses: context.keyMisses,
      missingRows: context.missingRows,
      keysToList: context.keysToList,
      lookupsLeft: context.lookupsLeft,
      valuesLeft: context.valuesLeft,
      workLeft: context.workLeft,
      chargedValues: context.chargedValues,
      speculationEndBytes: context.speculationEndBytes,
      firstError: context.firstError,
      events: context.events,
    };
    // The store reuses the memory of rows that are not shared, and the handler may still have views of them.
    context.pages.borrowed.shareAll();
    context.missingRows = [];
    context.chargedValues = new Set();
    this.#savedGenerators = context.pages.generatorState;
    this.#scripts = scripts.pause();
  }

  shouldSuspend(workLeft: number): boolean {
    this.isSuspended = this.isSliceOver(workLeft);
    return this.isSuspended;
  }

  shouldSuspendAfterStep(): boolean {
    this.isSuspended = this.isSliceOverAfterStep();
    if (this.isSuspended) coverageProbe("state machine: command pauses between steps");
    return this.isSuspended;
  }

  /** Whether the transaction has been suspended at least once. */
  get hasPaused(): boolean {
    return this.#savedRun !== undefined;
  }

  /** Rows that were in memory in earlier slices may have been evicted since. */
  mayCommit(changes: Iterable<RowChange>): boolean {
    return this.#savedRun === undefined || (this.context as SlicedContext).areCached(changes);
  }

  /** Called at the start of each time slice, with the command's remaining budget of work. */
  protected abstract startCounting(workLeft: number): void;
  protected abstract isSliceOver(workLeft: number): boolean;
  protected abstract isSliceOverAfterStep(): boolean;
}

/** A read-only transaction. Each of its time slices ends after a fixed amount of charged work. */
export class SlicedRead extends SlicedTransaction {
  readonly #sliceBytes: number;
  #workLeftMin = 0;

  constructor(sliceBytes: number) {
    super();
    this.#sliceBytes = sliceBytes;
  }

  protected startCounting(workLeft: number): void {
    this.#workLeftMin = workLeft - this.#sliceBytes;
  }

  protected isSliceOver(workLeft: number): boolean {
    return workLeft <= this.#workLeftMin;
  }

  protected isSliceOverAfterStep(): boolean {
    this.#workLeftMin += STEP_WORK_BYTES;
    return this.isSliceOver((this.context as SlicedContext).workLeft);
  }
}

/**
 * A transaction that writes. After every `clockCheckBytes` of work, `shouldYield` decides whether the time slice is
 * over. Each replica yields at different points, so the result must not depend on them.
 */
class SlicedWrite extends SlicedTransaction {
  readonly #clockCheckBytes: number;
  readonly #shouldYield: () => boolean;
  #clockCheckBelow = 0;

  constructor(clockCheckBytes: number, shouldYield: () => boolean) {
    super();
    this.#clockCheckBytes = clockCheckBytes;
    this.#shouldYield = shouldYield;
  }

  protected startCounting(workLeft: number): void {
    this.#clockCheckBelow = workLeft - this.#clockCheckBytes;
  }

  /** Every slice does some work before it can end. Otherwise the transaction might never finish. */
  protected isSliceOver(workLeft: number): boolean {
    if (workLeft >= this.#clockCheckBelow) return false;
    this.#clockCheckBelow = workLeft - this.#clockCheckBytes;
    return this.#shouldYield();
  }

  protected isSliceOverAfterStep(): boolean {
    return this.#shouldYield();
  }
}

/** Runs the logged commands that may take several time slices: EXEC, and commands with `runsInSlices`. */
export class TransactionSlicer {
  /** Returns whether the time slice is over. Without this function a transaction runs in one piece. */
  shouldYield: (() => boolean) | undefined;
  readonly #context: SlicedContext;
  readonly #scripts: ShardScripts;
  readonly #clockCheckBytes: number;
  /** The suspended transaction, if there is one. */
  #slices: SlicedWrite | undefined;
  /** Most commands never pause, and so can use the same object one after the other. */
  #unused: SlicedWrite | undefined;
  readonly #isSliceOver = (): boolean => this.shouldYield?.() === true;

  constructor(context: SlicedContext, scripts: ShardScripts, clockCheckBytes: number) {
    this.#context = context;
    this.#scripts = scripts;
    this.#clockCheckBytes = clockCheckBytes;
  }

  /** The last transaction is suspended. It continues when it is run again. */
  get isSuspended(): boolean {
    return this.#slices !== undefined;
  }

  run(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): Reply | typeof ABORTED {
    const context = this.#context;
    if (this.shouldYield === undefined) return runCommand(spec, context, slot, args);
    const slices = this.#slices ?? this.#unused ?? new SlicedWrite(this.#clockCheckBytes, this.#isSliceOver);
    this.#slices = undefined;
    this.#unused = undefined;
    context.slices = slices;
    slices.beginSlice(context, this.#scripts);
    const reply = runCommand(spec, context, slot, args);
    if (!slices.isSuspended) {
      if (!slices.hasPaused) this.#unused = slices;
      return reply;
    }
    coverageProbe("state machine: transaction yields");
    slices.suspend(this.#scripts);
    this.#slices = slices;
    return reply;
  }
}
