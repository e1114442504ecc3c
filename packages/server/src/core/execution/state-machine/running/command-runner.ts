import {
  assert,
  coverageProbe,
  encodedBytesOf,
  type Index,
  KIB,
  LSNS_PER_ENTRY,
  rulesAt,
  type Slot,
} from "../../../base/index.ts";
import {
  ABORTED,
  type CommandSpec,
  isExec,
  isLoggedRead,
  needsCoordinator,
  Overlay,
  type Reply,
  replyBytes,
  runCommand,
  runHandler,
  VALUES_TOO_LARGE,
} from "../../commands/index.ts";
import type { DecodedCommand } from "../entry.ts";
import type { OperationHandler } from "../feature.ts";
import type { MessageFeature } from "../features/messages.ts";
import { Level1Check } from "../level-1/check.ts";
import { boundedReadLimitsOf } from "../limits/bounded-read.ts";
import { type CommandLimits, NO_LIMITS } from "../limits/command-limits.ts";
import { limitsWithShare } from "../limits/memory-share.ts";
import { mayHaveBytes } from "../rows/borrowed-rows.ts";
import { NO_ROOM_FOR_REPLY } from "../sessions/reply-room.ts";
import type { CommandState } from "./command-state.ts";
import { runLoggedRead } from "./logged-read.ts";
import { TransactionSlicer } from "./sliced-transaction.ts";

const MANY_ARGUMENTS = 1_024;
/**
 * The estimated work, measured in bytes, for each argument of a command that has more than MANY_ARGUMENTS. This work is
 * not charged. It is only added to the work meter, which tells the peers that this node is busy.
 */
const ARGUMENT_WORK_BYTES = 4_096;

/**
 * A trial run may do this much work, plus some for each byte of the arguments and of the allowed reply. Every waiting
 * write repeats its trial on every replica, so a costly one counts as having a large reply. These are part of the level.
 */
const TRIAL_WORK_BYTES: number = 512 * KIB;
const TRIAL_WORK_PER_BYTE = 4;

export type RunnableSpec = CommandSpec & Required<Pick<CommandSpec, "run">>;

/** An internal command, such as the one that carries a transaction or script, declares no types of replies. */
const mayHaveLargeReply = (spec: CommandSpec): boolean =>
  !isLoggedRead(spec) && (spec.replies.length === 0 || spec.replies.some(mayHaveBytes));

/**
 * Runs the commands and log operations of a Raft entry. For each it resets `context`, the `RowContext` through which
 * handlers read and write rows, and then calls the command's handler.
 */
export class CommandRunner {
  /** Checks an entry of format level 1 before its first command runs. */
  readonly level1: Level1Check;
  /** Runs a long command, such as EXEC, in several time slices. Between two slices the command is *suspended*. */
  readonly transactions: TransactionSlicer;
  /**
   * The work, measured in bytes, that commands have done since `ShardStateMachine` last checked for the end of its time
   * slice. That check resets the count.
   */
  workBytes = 0;
  /** The last command has published a numbered message. `ShardStateMachine` resets this. */
  hasPublished = false;
  readonly #state: CommandState;
  readonly #messages: MessageFeature;
  readonly #readLimits: CommandLimits;
  readonly #limitsByShare: CommandLimits[] = [];

  /** A transaction checks for the end of its time slice after every `clockCheckBytes` of work. */
  constructor(state: CommandState, messages: MessageFeature, clockCheckBytes: number) {
    this.#messages = messages;
    this.#state = state;
    this.#readLimits = boundedReadLimitsOf(state.limits);
    this.level1 = new Level1Check(state.context);
    this.transactions = new TransactionSlicer(state.context, state.scripts, clockCheckBytes);
  }

  /**
   * Runs the command at `position` in the entry `index`. Returns ABORTED if the command has had a cache miss or has
   * been suspended. It has then had no effect, and the caller must run it again later. A command that fails, for
   * example because it exceeds a limit, returns an error reply instead.
   *
   * If the command's reply would exceed `replyBytesMax`, it has no effect, and the result is NO_ROOM_FOR_REPLY.
   */
  run(
    spec: RunnableSpec,
    command: DecodedCommand,
    index: Index,
    position: number,
    replyBytesMax?: number,
  ): Reply | typeof ABORTED {
    const { context, databases, scripts } = this.#state;
    if (!rulesAt(context.level).appliesCommandByCommand) return this.#runAtLevel1(spec, command, index, position);
    // `command.slot` includes the client's database number. Replace that number with the physical database.
    const slot = databases.physicalSlotOf(command.slot);
    // WATCH compares the version of the written rows. The low 32 bits of the LSN seed random choices, as in SPOP.
    context.version = this.#state.applied.nextVersion;
    context.seed = (Math.imul(index, LSNS_PER_ENTRY) + position) | 0;
    if (replyBytesMax !== undefined && !this.transactions.isSuspended) {
      const refusal = this.checkReplySize(spec, command, slot, replyBytesMax);
      if (refusal !== undefined) return refusal;
    }
    this.#begin(spec, command);
    context.notifier.beginWrite(context);
    const { args } = command;
    // The work meter counts work on rows. Parsing many arguments takes time too, so it is added here.
    if (args.length > MANY_ARGUMENTS && !this.transactions.isSuspended)
      context.meter.add(args.length * ARGUMENT_WORK_BYTES);
    if (isLoggedRead(spec)) {
      const result = runLoggedRead(this.#state, spec, slot, args);
      this.workBytes += context.usedWorkBytes;
      if (scripts.ran && result !== ABORTED && !needsCoordinator(result)) this.#commitScripts(spec, result);
      return result;
    }
    const mayYield = isExec(spec) || spec.runsInSlices === true;
    if (!isExec(spec) && !this.transactions.isSuspended) context.pages.borrowed.begin(spec.replies);
    const reply = mayYield ? this.transactions.run(spec, slot, args) : runCommand(spec, context, slot, args);
    if (this.transactions.isSuspended) return reply;
    this.workBytes += context.limits.workBytesMax - context.workLeft;
    if (reply === ABORTED) return context.resultOfAbort();
    context.pages.borrowed.end(reply);
    if (isExec(spec) && reply.type === "array" && context.notifier.isProposer) {
      this.#state.statistics.hits += context.keyHits;
      this.#state.statistics.misses += context.keyMisses;
    }
    context.notifier.send(context);
    if (scripts.ran) this.#commitScripts(spec, reply);
    return reply;
  }

  #begin(spec: CommandSpec, command: DecodedCommand): void {
    const { context, limits, scripts } = this.#state;
    const { memoryShare } = command;
    if (isLoggedRead(spec) && rulesAt(context.level).logsAnyRead) context.begin(this.#readLimits);
    else context.begin((this.#limitsByShare[memoryShare] ??= limitsWithShare(limits, memoryShare)));
    // A cross-shard batch may have locked keys in this shard.
    context.locks = this.#state.participant.lockingBatch;
    context.isDiskFull = command.isDiskFull;
    context.isOverCeiling = command.isOverCeiling;
    // Reset the script state. `false` says that this command comes from the log, and is not a read outside the log.
    scripts.begin(false);
  }

  /**
   * Finds the size of the reply by a trial run, whose writes go to an overlay that is dropped. Returns undefined if the
   * command may run. A limit of 0 needs no trial, and so never has a cache miss.
   */
  checkReplySize(
    spec: RunnableSpec,
    command: DecodedCommand,
    slot: Slot,
    bytesMax: number,
  ): Reply | typeof ABORTED | undefined {
    if (!mayHaveLargeReply(spec)) return undefined;
    if (bytesMax === 0) return NO_ROOM_FOR_REPLY;
    const { context } = this.#state;
    this.#begin(spec, command);
    const workMax = TRIAL_WORK_BYTES + TRIAL_WORK_PER_BYTE * (bytesMax + encodedBytesOf(command.args));
    const reply = context.withinWork(workMax, () => runCommand(spec, new Overlay(context), slot, command.args));
    this.workBytes += context.usedWorkBytes;
    if (context.hasCacheMiss && (reply === ABORTED || reply === undefined)) return ABORTED;
    // The real run gives the same error.
    if (reply === ABORTED || context.firstError !== undefined) return undefined;
    if (reply !== undefined && replyBytes(reply) <= bytesMax) return undefined;
    coverageProbe("session: write refused for its reply");
    return NO_ROOM_FOR_REPLY;
  }

  /** Runs a log operation. As in `run`, the result is ABORTED after a cache miss, whatever the handler has replied. */
  runOperation(operation: OperationHandler, command: DecodedCommand, version: number): Reply | typeof ABORTED {
    const { context, limits } = this.#state;
    // Even an operation without lookups needs this reset, because the context may hold the cache misses of a read.
    context.begin(limits);
    const reply = runHandler(() => operation(command, version), context, command.slot, command.args);
    return reply === ABORTED ? context.resultOfAbort() : reply;
  }

  /** Runs a command by the rules of format level 1, the first version of the log and storage formats. */
  #runAtLevel1(spec: RunnableSpec, { slot, args }: DecodedCommand, index: Index, position: number): Reply {
    const { context } = this.#state;
    if (this.level1.refuses(position)) return VALUES_TOO_LARGE;
    context.version = index;
    context.begin(NO_LIMITS);
    const reply = runCommand(spec, context, slot, args);
    assert(reply !== ABORTED, "at level 1 all rows of an entry are in memory while it is applied");
    return reply;
  }

  /** Stores the command's changes to the script cache, and performs its scripts' side effects, such as PUBLISH. */
  #commitScripts(spec: CommandSpec, reply: Reply): void {
    const effects = this.#state.scripts.commit();
    // An EXEC whose reply is not an array was discarded, so the effects of its scripts are dropped too.
    if (isExec(spec) && reply.type !== "array") return;
    const { level, notifier } = this.#state.context;
    for (const effect of effects) {
      if (effect.type === "publish" && rulesAt(level).numbersMessages) {
        this.#messages.add(effect);
        this.hasPublished = true;
        // Only the replica that has proposed the entry performs the other effects, so that they happen once.
      } else if (notifier.isProposer) this.#state.onScriptEffect?.(effect);
    }
  }
}
