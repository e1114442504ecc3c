import { mark, type Slot } from "../../base/index.ts";
import type { RowNeed } from "../../storage/store/index.ts";
import {
  type CACHE_MISS,
  type CollectionPages,
  type CommandContext,
  type CommandSpec,
  type Reply,
  type RowChange,
  runCommand,
  type TransactionProgress,
  type TransactionSlices,
} from "../commands/index.ts";
import type { ScriptProgress, ShardScripts } from "../scripting/index.ts";

/** What a command has used of its limits, and which rows it has missed. */
export interface Usage {
  awaitsLogTime: boolean;
  found: number;
  missed: number;
  missing: RowNeed[];
  keysNeeded: number | undefined;
  rowsLeft: number;
  valuesLeft: number;
  workLeft: number;
  large: Set<string>;
}

/** The context of a command that can be suspended between time slices. */
export interface SlicedContext extends Omit<CommandContext, "workLeft">, Usage {
  readonly pages: CollectionPages & { numbersTaken: readonly [number, number] };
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
  isStopped = false;
  protected context: SlicedContext | undefined;
  #taken: Usage | undefined;
  #numbersTaken: readonly [number, number] = [0, 0];
  #scripts: ScriptProgress | undefined;

  /** Begins the next time slice and restores what the earlier ones have used. */
  begin(context: SlicedContext, scripts: ShardScripts): void {
    this.context = context;
    this.isStopped = false;
    if (this.#taken !== undefined) {
      Object.assign(context, this.#taken);
      context.pages.numbersTaken = this.#numbersTaken;
      scripts.resume(this.#scripts as ScriptProgress);
    }
    this.turn(context.workLeft);
  }

  /** Suspends the transaction. The context gets new lists, because other commands use it before the next slice. */
  end(scripts: ShardScripts): void {
    const context = this.context as SlicedContext;
    const { awaitsLogTime, found, missed, missing, keysNeeded, rowsLeft, valuesLeft, workLeft, large } = context;
    this.#taken = { awaitsLogTime, found, missed, missing, keysNeeded, rowsLeft, valuesLeft, workLeft, large };
    context.missing = [];
    context.large = new Set();
    this.#numbersTaken = context.pages.numbersTaken;
    this.#scripts = scripts.pause();
  }

  stop(workLeft: number): boolean {
    this.isStopped = this.isOver(workLeft);
    return this.isStopped;
  }

  /** Rows that were in memory in earlier slices may have been evicted since. */
  mayChange(changes: Iterable<RowChange>): boolean {
    return this.#taken === undefined || (this.context as SlicedContext).areCached(changes);
  }

  protected abstract turn(workLeft: number): void;
  protected abstract isOver(workLeft: number): boolean;
}

/** A read-only transaction. Each of its time slices ends after a fixed amount of charged work. */
export class SlicedRead extends SlicedTransaction {
  readonly #iterationBytes: number;
  #workLeftMin = 0;

  constructor(iterationBytes: number) {
    super();
    this.#iterationBytes = iterationBytes;
  }

  protected turn(workLeft: number): void {
    this.#workLeftMin = workLeft - this.#iterationBytes;
  }

  protected isOver(workLeft: number): boolean {
    return workLeft <= this.#workLeftMin;
  }
}

/**
 * A transaction that writes. `pause` is called after every `clockCheckBytes` of work and ends the time slice. Each
 * replica pauses at other points, so the result must not depend on them.
 */
class SlicedWrite extends SlicedTransaction {
  readonly #clockCheckBytes: number;
  readonly #pause: () => boolean;
  #clockCheckBelow = 0;

  constructor(clockCheckBytes: number, pause: () => boolean) {
    super();
    this.#clockCheckBytes = clockCheckBytes;
    this.#pause = pause;
  }

  protected turn(workLeft: number): void {
    this.#clockCheckBelow = workLeft - this.#clockCheckBytes;
  }

  /** Every slice does some work before it can end. Otherwise the transaction might never finish. */
  protected isOver(workLeft: number): boolean {
    if (workLeft >= this.#clockCheckBelow) return false;
    this.#clockCheckBelow = workLeft - this.#clockCheckBytes;
    return this.#pause();
  }
}

/** Runs the transactions of entries, and their commands with `runsInSlices`, in time slices. */
export class TransactionSlicer {
  /** Returns whether the time slice is over. Without this function a transaction runs in one piece. */
  pause: (() => boolean) | undefined;
  readonly #context: SlicedContext;
  readonly #scripts: ShardScripts;
  readonly #clockCheckBytes: number;
  /** The suspended transaction, if there is one. */
  #slices: SlicedWrite | undefined;

  constructor(context: SlicedContext, scripts: ShardScripts, clockCheckBytes: number) {
    this.#context = context;
    this.#scripts = scripts;
    this.#clockCheckBytes = clockCheckBytes;
  }

  /** The last transaction is suspended. It continues when it is run again. */
  get isSuspended(): boolean {
    return this.#slices !== undefined;
  }

  run(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): Reply | typeof CACHE_MISS {
    const context = this.#context;
    if (this.pause === undefined) return runCommand(spec, context, slot, args);
    const slices = this.#slices ?? new SlicedWrite(this.#clockCheckBytes, this.pause);
    this.#slices = undefined;
    context.slices = slices;
    slices.begin(context, this.#scripts);
    const reply = runCommand(spec, context, slot, args);
    if (!slices.isStopped) return reply;
    mark("state machine: transaction yields");
    slices.end(this.#scripts);
    this.#slices = slices;
    return reply;
  }
}
