import { assert, type Index, LEVEL_1 } from "../../base/index.ts";
import { ABORTED, type CommandSpec, isExec, type Reply, runCommand, VALUES_TOO_LARGE } from "../commands/index.ts";
import { LSNS_PER_ENTRY } from "./applied.ts";
import { NO_LIMITS } from "./command-limits.ts";
import type { CommandState } from "./command-state.ts";
import type { DecodedCommand } from "./entry.ts";
import { Level1Check } from "./level-1/check.ts";
import { TransactionSlicer } from "./sliced-transaction.ts";

const MANY_ARGUMENTS = 1_024;
/**
 * The work, measured in bytes, that each argument of a very long command is expected to cause. It does not count
 * against the command's limits. It is only added to the `WorkMeter`, which tells the peers that this node is busy, so
 * that they do not start an election.
 */
const ARGUMENT_WORK_BYTES = 4_096;

export type RunnableSpec = CommandSpec & Required<Pick<CommandSpec, "run">>;

/** Runs the clients' commands of a Raft entry. It prepares the `RowContext` for each, and calls its handler. */
export class CommandRunner {
  readonly level1: Level1Check;
  readonly transactions: TransactionSlicer;
  /**
   * The work, measured in bytes, that commands have done since the apply loop last read the clock. The apply loop
   * resets this count.
   */
  workBytes = 0;
  readonly #state: CommandState;

  /** A transaction checks for the end of its time slice after every `clockCheckBytes` of work. */
  constructor(state: CommandState, clockCheckBytes: number) {
    this.#state = state;
    this.level1 = new Level1Check(state.context);
    this.transactions = new TransactionSlicer(state.context, state.scripts, clockCheckBytes);
  }

  /**
   * Runs the command at `position` in the entry `index`. Returns ABORTED, without any effect, if the caller must run it
   * again later: after a cache miss, or because a long transaction has been suspended (`transactions.isSuspended`). A
   * command that has failed, for example at a limit, gets an error reply instead.
   */
  run(spec: RunnableSpec, command: DecodedCommand, index: Index, position: number): Reply | typeof ABORTED {
    const { context, databases, limits, scripts } = this.#state;
    if (context.level === LEVEL_1) return this.#runAtLevel1(spec, command, index, position);
    // After SWAPDB, a database's number in the store (the physical database) differs from the client's number.
    const slot = databases.physicalSlotOf(command.slot);
    // The log sequence number (LSN) is unique and the same on all replicas. It becomes the version of the written rows.
    const lsn = index * LSNS_PER_ENTRY + position;
    context.version = lsn;
    context.seed = lsn | 0;
    context.begin(limits);
    context.locks = this.#state.participant.lockingBatch;
    // A reply may hold views of the rows that the command has read, and later writes must then not edit those rows in
    // place. A self-contained reply holds no such views.
    context.pages.isReplySelfContained = spec.isReplySelfContained === true;
    scripts.begin(false);
    context.notifier.beginWrite(context);
    const { args } = command;
    // Parsing many arguments takes time too, but touches no row, so the meter would not count it otherwise.
    if (args.length > MANY_ARGUMENTS) context.meter.add(args.length * ARGUMENT_WORK_BYTES);
    const mayYield = isExec(spec) || spec.runsInSlices === true;
    const reply = mayYield ? this.transactions.run(spec, slot, args) : runCommand(spec, context, slot, args);
    if (this.transactions.isSuspended) return reply;
    this.workBytes += context.limits.workBytesMax - context.workLeft;
    if (reply === ABORTED) return context.hasCacheMiss ? ABORTED : context.abortError();
    context.notifier.send(context);
    if (scripts.ran) this.#commitScripts(spec, reply);
    return reply;
  }

  /** Runs a command by the rules of format level 1, the first version of the log and storage formats. */
  #runAtLevel1(spec: RunnableSpec, { slot, args }: DecodedCommand, index: Index, position: number): Reply {
    const { context } = this.#state;
    if (this.level1.refuses(position)) return VALUES_TOO_LARGE;
    context.version = index;
    context.begin(NO_LIMITS);
    const reply = spec.run(context, slot, args);
    assert(reply !== ABORTED, "at level 1 all rows of an entry are in memory while it is applied");
    return reply;
  }

  /** Stores the command's changes to the script cache, and performs its scripts' side effects, such as PUBLISH. */
  #commitScripts(spec: CommandSpec, reply: Reply): void {
    const effects = this.#state.scripts.commit();
    // Only the proposer performs the effects, so that they happen once. An EXEC that replies with anything but an array
    // was discarded.
    if (!this.#state.context.notifier.isProposer || (isExec(spec) && reply.type !== "array")) return;
    for (const effect of effects) this.#state.onScriptEffect?.(effect);
  }
}
