import {
  assert,
  type Level,
  MIB,
  rulesAt,
  SherdError,
  type Slot,
  WORK_PER_ARGUMENT_BYTES,
} from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { selectedDatabase } from "../../machinery/arguments/slots.ts";
import { decodeTransaction, type Transaction } from "../../machinery/arguments/transaction-format.ts";
import { arityFits, checkArguments } from "../../machinery/arguments/validate.ts";
import { runCommand } from "../../machinery/events/recorder.ts";
import { runAtLevel1 } from "../../machinery/level-1/transaction.ts";
import { mayBeLong } from "../../machinery/limits/duration.ts";
import { CostAccumulator } from "../../machinery/limits/transaction-costs.ts";
import { err, wrongArity } from "../../machinery/replies/errors.ts";
import { objectCountOf, replyBytes, replyBytesBelowLevel3, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { replyLimitText, tooManyElements } from "../../machinery/replies/reply-errors.ts";
import { Overlay } from "../../machinery/runtime/overlay.ts";
import { defineInternalCommand } from "../../machinery/spec/define.ts";
import {
  ABORTED,
  ALL_KEYS,
  type CommandContext,
  type CommandSpec,
  NIL_ARRAY,
  NO_KEYS,
  type QueuedCommand,
  type Reply,
  type RunResult,
  type TransactionProgress,
  type TransactionSlices,
} from "../../types.ts";
import { ROUND_REPLIES_BYTES_MAX, ROUND_REPLIES_TOO_LARGE, roundLimitError, runBounded } from "./bounded-commands.ts";
import { isUnchanged, watch } from "./watch.ts";

/**
 * The internal commands that implement EXEC and WATCH on a shard. A whole transaction is encoded as one command, so it
 * is applied atomically within one log entry, and a retry finds a single cached reply.
 */
export interface TransactionCommands {
  /** Runs a read-only transaction. */
  readonly read: CommandSpec;
  /** Runs a transaction that writes but has no command with the flag `denyoom`. */
  readonly write: CommandSpec;
  /** Runs a transaction that may need more storage. */
  readonly grow: CommandSpec;
  /** Returns the versions of keys for WATCH. A missing key has version 0. */
  readonly watch: CommandSpec;
}

type CommandOf = (opcode: number) => CommandSpec | undefined;
type Flags = CommandSpec["flags"];

const MALFORMED = err("malformed transaction");
const repliesTooLarge = (bytesMax: number): Reply =>
  err(`the transaction's replies exceed ${replyLimitText(bytesMax)}; nothing was done. Read less at once.`);

/**
 * Every replica builds the reply of a transaction that writes, so the smallest memory budget must hold it. The largest
 * element does not count, because its command could return that by itself. Changing this limit needs a rule.
 */
const WRITE_REPLIES_BYTES_MAX = 64 * MIB;
const WRITE_REPLIES_TOO_LARGE = err(
  `the replies of a transaction that writes exceed ${WRITE_REPLIES_BYTES_MAX} bytes, not counting the largest; nothing was done. Read less at once, or read outside the transaction.`,
);

export function transactionCommands(commandOf: CommandOf): TransactionCommands {
  const inner: CommandOf = (opcode) => {
    const spec = commandOf(opcode);
    // Nested transactions are rejected, because a sender could nest them until the stack overflows.
    return spec?.run === undefined || spec.commandsIn !== undefined ? undefined : spec;
  };
  // Caches the last decoded transaction while its bytes are alive. It is needed for the keys, the costs and the level.
  let lastDecoded: WeakMap<Uint8Array, Transaction> = new WeakMap();
  const decodeMaybe = (args: readonly Uint8Array[]): Transaction | undefined => {
    const bytes = args[0] as Uint8Array;
    const known = lastDecoded.get(bytes);
    if (known !== undefined) return known;
    const transaction = decodeTransaction(bytes, inner);
    if (transaction !== undefined) lastDecoded = new WeakMap([[bytes, transaction]]);
    return transaction;
  };
  const decode = (args: readonly Uint8Array[]): Transaction => {
    const transaction = decodeMaybe(args);
    // The transaction was validated before it was replicated, by a node that knew all its commands.
    if (transaction === undefined) throw new SherdError("SHERD_ENTRY_UNREADABLE", "A transaction cannot be decoded.");
    return transaction;
  };
  const internal = (opcode: number, flags: Flags): CommandSpec =>
    defineInternalCommand({
      name: "exec",
      opcode,
      level: 1,
      arity: 2,
      flags,
      keys: NO_KEYS,
      keysIn: (args) => keysIn(decode(args)),
      duration(args) {
        for (const command of decode(args).commands) if (mayBeLong(command.spec, command.args)) return true;
        return false;
      },
      commandsIn: (args) => decode(args).commands,
      check: (args) => check(decodeMaybe(args), flags.includes("write")),
      run: (context, slot, args) =>
        rulesAt(context.level).appliesCommandByCommand
          ? run(context, slot, decode(args), flags.includes("write"))
          : runAtLevel1(context, slot, decode(args)),
    });
  return {
    read: internal(200, ["readonly"]),
    write: internal(201, ["write"]),
    grow: internal(202, ["write", "denyoom"]),
    watch: defineInternalCommand({
      name: "watch",
      opcode: 203,
      level: 1,
      arity: -2,
      flags: ["readonly", "fast"],
      keys: ALL_KEYS,
      run: watch,
    }),
  };
}

function keysIn({ watched, commands }: Transaction): Uint8Array[] {
  return [...watched.map(({ key }) => key), ...commands.keys()];
}

/** Validates a transaction that another node has forwarded, as each command was validated when it was queued. */
function check(transaction: Transaction | undefined, writes: boolean): Reply | undefined {
  if (transaction === undefined) return MALFORMED;
  const { watched, commands } = transaction;
  const costs = new CostAccumulator();
  let isEmpty = watched.length === 0;
  for (const { spec, args } of commands) {
    isEmpty = false;
    if (!arityFits(spec, args.length)) return wrongArity(spec.name);
    if (!writes && spec.flags.includes("write")) return MALFORMED;
    const error = checkArguments(spec, args);
    if (error !== undefined) return error;
    costs.add(spec, args);
  }
  commands.costs = costs;
  return isEmpty ? MALFORMED : undefined;
}

/** From format level 3 on, each command of a transaction is charged this much work, plus some for each argument. */
const COMMAND_WORK_BYTES = 1_024;
const ARGUMENT_WORK_BYTES = 256;

/** The work that a command of a transaction is charged before it runs. */
const fixedWorkOf = (args: readonly Uint8Array[], level: Level): number =>
  rulesAt(level).chargesForQueuedCommands
    ? COMMAND_WORK_BYTES + args.length * ARGUMENT_WORK_BYTES
    : args.length * WORK_PER_ARGUMENT_BYTES;

/** Adds a command's reply to the totals, and returns the transaction's error if they exceed a limit. */
function countReply(
  { level, replyBytesMax }: CommandContext,
  progress: TransactionProgress,
  reply: Reply,
  isSplittable: boolean,
  writes: boolean,
): Reply | undefined {
  const rules = rulesAt(level);
  const bytes = rules.hasLargeReplies ? replyBytes(reply) : replyBytesBelowLevel3(reply);
  progress.bytes += bytes;
  progress.largestBytes = Math.max(progress.largestBytes, bytes);
  if (isSplittable && progress.bytes > ROUND_REPLIES_BYTES_MAX) return ROUND_REPLIES_TOO_LARGE;
  if (progress.bytes > replyBytesMax) return repliesTooLarge(replyBytesMax);
  if (writes && rules.limitsTransactionReplies && progress.bytes - progress.largestBytes > WRITE_REPLIES_BYTES_MAX)
    return WRITE_REPLIES_TOO_LARGE;
  progress.objects += objectCountOf(reply);
  const objectsMax = replyObjectsMax(replyBytesMax);
  return progress.objects > objectsMax ? tooManyElements(objectsMax) : undefined;
}

/**
 * Runs a transaction. As in Redis, a failing command contributes its error as its reply, and the other commands still
 * take effect. If a command needs a row that is not in memory, the remaining commands still run, so that all missing
 * rows are fetched together. The transaction then aborts without committing.
 */
function run(context: CommandContext, slot: Slot, transaction: Transaction, writes: boolean): Reply {
  const { slices } = context;
  let progress = slices?.progress;
  if (progress === undefined) {
    const areWatchedUnchanged = isUnchanged(context, slot, transaction);
    if (areWatchedUnchanged === false) return NIL_ARRAY;
    progress = {
      rows: new Overlay(context),
      items: [],
      bytes: 0,
      largestBytes: 0,
      boundedBytes: 0,
      objects: 0,
      isComplete: areWatchedUnchanged === true,
      next: undefined,
      remaining: transaction.commands[Symbol.iterator](),
      preparation: undefined,
    };
  }
  const { rows, items, remaining } = progress;
  // On the coordinator, SWAPDB can run inside the transaction, so each command must look up its database again.
  const ownDatabase = context.databases === undefined ? undefined : selectedDatabase(context, slot);
  for (progress.next ??= remaining.next(); progress.next.done !== true; progress.next = remaining.next()) {
    const isResumed = slices?.steps !== undefined;
    if (!isResumed && slices?.shouldSuspend(rows.workLeft) === true) pause(slices, progress);
    const command = progress.next.value;
    const { spec, args, database } = command;
    assert(spec.run !== undefined, "every queued command has a handler");
    if (!isResumed && !rows.charge(fixedWorkOf(args, context.level))) abortCommand();
    const commandDatabase = database ?? ownDatabase;
    const commandSlot = commandDatabase === undefined ? slot : rows.slotIn(commandDatabase, slot);
    if (!isResumed) rows.pages.beginCommand?.();
    rows.countsLookups = !spec.flags.includes("write");
    const reply =
      command.isBounded === true
        ? runBounded(context, progress, commandSlot, command)
        : runQueued(slices, progress, commandSlot, command);
    // The command's writes are charged too, and may have exceeded the work limit.
    if (!rows.charge(0)) abortCommand();
    if (reply === undefined) return progress.isComplete ? roundLimitError(spec) : abortCommand();
    if (reply === ABORTED) progress.isComplete = false;
    if (reply === ABORTED || !progress.isComplete) continue;
    const error = countReply(context, progress, reply, transaction.isSplittable, writes);
    if (error !== undefined) return error;
    items.push(reply);
  }
  if (!progress.isComplete) abortCommand();
  if (slices !== undefined) prepareCommit(slices, progress);
  rows.commit();
  return { type: "array", items };
}

function pause(slices: TransactionSlices, progress: TransactionProgress): never {
  slices.progress = progress;
  abortCommand();
}

/** Starts or continues one command of a transaction. */
function runQueued(
  slices: TransactionSlices | undefined,
  progress: TransactionProgress,
  slot: Slot,
  { spec, args }: QueuedCommand,
): RunResult {
  const { rows } = progress;
  rows.slices = spec.pausesInTransaction === true ? slices : undefined;
  const reply = runCommand(spec, rows, slot, args, rows.missCount);
  rows.slices = undefined;
  if (slices?.isSuspended === true) pause(slices, progress);
  if (slices !== undefined) slices.steps = undefined;
  return reply;
}

/** Aborts the transaction if it pauses again, or if rows that it replaces have been evicted. */
function prepareCommit(slices: TransactionSlices, progress: TransactionProgress): void {
  progress.preparation ??= progress.rows.prepareCommit();
  while (progress.preparation?.next().done === false) if (slices.shouldSuspendAfterStep()) pause(slices, progress);
  if (!slices.mayCommit(progress.rows.changes)) abortCommand();
}
