import { assert, type Index, LEVEL_1 } from "../../base/index.ts";
import { ABORTED, type CommandSpec, type Reply, runCommand, VALUES_TOO_LARGE } from "../commands/index.ts";
import { LSNS_PER_ENTRY } from "./applied.ts";
import { NO_LIMITS } from "./command-limits.ts";
import type { CommandState } from "./command-state.ts";
import type { DecodedCommand } from "./entry.ts";
import { Level1Check } from "./level-1/check.ts";
import { TransactionSlicer } from "./sliced-transaction.ts";

const MANY_ARGUMENTS = 1_024;
/**
 * The work, measured in bytes, that each argument of a very long command is expected to cause. This work does not count
 * against the command's limits.
 */
const ARGUMENT_WORK_BYTES = 4_096;

export type RunnableSpec = CommandSpec & Required<Pick<CommandSpec, "run">>;

/** Runs the client commands in a Raft entry, one at a time, on the shard's rows (the storage engine's records). */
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
   * Runs one command. Returns ABORTED, without any effect, if the command needs a row that is not in the cache. The
   * caller then fetches the row and runs the command again.
   */
  run(spec: RunnableSpec, command: DecodedCommand, index: Index, position: number): Reply | typeof ABORTED {
    const { context, databases, limits, scripts } = this.#state;
    if (context.level === LEVEL_1) return this.#runAtLevel1(spec, command, index, position);
    const slot = databases.physicalSlotOf(command.slot);
    // The version of the rows that the command writes is its log sequence number (LSN), which is unique and the same on
    // all replicas.
    context.version = index * LSNS_PER_ENTRY + position;
    context.seed = (index * LSNS_PER_ENTRY + position) | 0;
    context.begin(limits);
    context.locks = this.#state.participant.lockingBatch;
    context.pages.isReplySelfContained = spec.isReplySelfContained === true;
    scripts.begin(false);
    context.notifier.beginWrite(context);
    const { args } = command;
    // A handler parses all its arguments before it touches a row.
    if (args.length > MANY_ARGUMENTS) context.meter.add(args.length * ARGUMENT_WORK_BYTES);
    const reply =
      spec.commandsIn === undefined && spec.runsInSlices !== true
        ? runCommand(spec, context, slot, args)
        : this.transactions.run(spec, slot, args);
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

  #commitScripts(spec: CommandSpec, reply: Reply): void {
    const effects = this.#state.scripts.commit();
    // An EXEC that was aborted does not reply with an array.
    if (!this.#state.context.notifier.isProposer || (spec.commandsIn !== undefined && reply.type !== "array")) return;
    for (const effect of effects) this.#state.onScriptEffect?.(effect);
  }
}
