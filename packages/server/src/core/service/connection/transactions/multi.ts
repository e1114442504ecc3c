import {
  databaseOf,
  hashSlotOf,
  hasMultiSlotFlag,
  INPUT_MEMORY_FULL_TEXT,
  ONE_ENTRY_REQUEST_LIMITS,
  type RequestLimits,
  type Slot,
  withMultiSlotFlag,
} from "../../../base/index.ts";
import type { User } from "../../../execution/acl/index.ts";
import {
  type CommandSpec,
  CostAccumulator,
  crossKeyError,
  type ErrorReply,
  err,
  isWritingScript,
  needsBounds,
  type Reply,
  type ShardOf,
  TransactionEncoder,
  transactions,
} from "../../../execution/commands/index.ts";
import type { InputBudget } from "../../../execution/resp/index.ts";
import { combinedScriptId, NOT_A_SCRIPT } from "../../dispatch/index.ts";
import { type TransactionEvents } from "../../event-log/index.ts";
import { LocalCommandBudget, type Queued } from "./queued.ts";

/** The memory that a queued argument of a local command takes in addition to its bytes. */
export const TRANSACTION_ARGUMENT_OVERHEAD_BYTES = 100;

/**
 * The memory of a queued command in addition to its bytes, mostly for its estimated cost. It is reserved only for the
 * commands of a long transaction, where it adds up.
 */
const COMMAND_OVERHEAD_BYTES = 200;

export const INPUT_MEMORY_FULL: ErrorReply = err(INPUT_MEMORY_FULL_TEXT);
export const transactionTooLarge = ({ transactionCommandsMax, transactionBytesMax }: RequestLimits): ErrorReply =>
  err(
    `the transaction is too large: at most ${transactionCommandsMax} commands and ${transactionBytesMax} bytes are allowed`,
  );

/**
 * The first key of a command, and its slot. `key` is undefined for a script without keys, which runs in the shard of
 * the transaction's other keys.
 */
interface KeyLocation {
  readonly key: Uint8Array | undefined;
  readonly slot: Slot;
}

/** The commands that one client has queued since MULTI. */
export class Multi {
  /** The user who sent MULTI. A change of ACL rules replaces the `User` object. */
  readonly user: User | undefined;
  /** The database of the next queued command. A queued SELECT changes it. */
  database: number;
  encoder: TransactionEncoder;
  readonly limits: RequestLimits;
  /** The estimated cost of the queued commands. */
  costs: CostAccumulator = new CostAccumulator(true);
  queue: Queued[] = [];
  readonly localBudget: LocalCommandBudget;
  /** SELECT is among the queued commands. */
  selects = false;
  /** The queued commands that the event log records. */
  events: TransactionEvents | undefined;
  /** PUBLISH or SPUBLISH is among the queued commands. */
  publishes = false;
  /** The memory that the queued commands have reserved from the shared input budget. */
  reservedBytes = 0;
  /** The number of queued local commands without the `fast` flag. Their replies may be large. */
  expensiveLocalCount = 0;
  /** A command could not be queued, so EXEC will fail. */
  aborted = false;
  /** SHERD.ROUND has reported that a WATCH was lost. */
  hasLostWatch = false;
  /** A proxy has made it of several commands and transactions, in order to keep their order. */
  isJoined = false;
  /** The commands that may be long have the limits of logged reads. */
  isBounded = false;
  /** It fails without effect if a script publishes. */
  isSilent = false;
  /** The internal command that carries the transaction. Its variant says whether it reads, writes, or may add data. */
  spec: CommandSpec = transactions.read;
  /** The transaction's first key. Its slot gets the multi-slot flag if other keys are in other slots. */
  location: KeyLocation | undefined;
  /** Set if the keys span several shards, or several slots on the cluster port. Without a coordinator, EXEC fails. */
  crossSlotError: Reply | undefined;
  /** One of the queued commands needs the coordinator even on its own. */
  needsCoordinator = false;
  #hasMultiSlotCommand = false;
  /** The result of `combinedScriptId` for the queued scripts. */
  scriptId: number = NOT_A_SCRIPT;
  #lastScriptId: number = NOT_A_SCRIPT;
  /**
   * Every command must be encoded with its database. `location` is the key of an invalid command that is not encoded,
   * and its database may be a different one.
   */
  namesDatabases = false;
  /** The size and the keys of the queued commands, which the limits refer to. */
  #bytes = 0;
  #keys = 0;
  readonly #input: InputBudget;
  readonly #shardOf: ShardOf | undefined;

  /** `shardOf` is the result of `Dispatcher.shardLookupFor`. `nowMs` is a monotonic clock. */
  constructor(
    { user, database }: { readonly user: User | undefined; readonly database: number },
    input: InputBudget,
    shardOf: ShardOf | undefined,
    nowMs: () => number,
    limits: RequestLimits,
  ) {
    this.limits = limits;
    this.encoder = new TransactionEncoder(limits);
    this.user = user;
    this.database = database;
    this.#shardOf = shardOf;
    this.#input = input;
    this.localBudget = new LocalCommandBudget(nowMs);
  }

  /** Whether the commands use different slots, but none of them uses several. */
  get combinesSlots(): boolean {
    return this.location !== undefined && hasMultiSlotFlag(this.location.slot) && !this.#hasMultiSlotCommand;
  }

  /** Discards the queued commands, and makes EXEC fail. */
  abort(): void {
    this.end();
    this.aborted = true;
    this.encoder = new TransactionEncoder(this.limits);
    this.costs = new CostAccumulator(true);
    this.queue = [];
    this.expensiveLocalCount = 0;
  }

  /** Releases the reserved memory. */
  end(): void {
    this.#input.release(this.reservedBytes);
    this.reservedBytes = 0;
  }

  /**
   * Queues a command for the shard, or returns an error. `keys` is the number of the command's keys. `sent` is what the
   * client has named, for the statistics.
   */
  add(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    location: KeyLocation,
    keys: number,
    sent: CommandSpec = spec,
  ): ErrorReply | undefined {
    const { transactionKeysMax } = this.limits;
    this.#keys += keys;
    if (!this.aborted && this.#keys > transactionKeysMax) {
      return err(`the transaction is too large: its commands may name ${transactionKeysMax} keys in total`);
    }
    const error = this.#reserveAndQueue(args, 0, sent);
    if (error !== undefined || this.aborted) return error;
    if (spec.flags.includes("denyoom")) this.spec = transactions.grow;
    else if (spec.flags.includes("write") && this.spec === transactions.read) this.spec = transactions.write;
    const isBounded = isWritingScript(spec) ? this.isSilent : this.isBounded && needsBounds(spec, args);
    if (!this.encoder.add(spec.opcode, args, databaseOf(location.slot), isBounded))
      return transactionTooLarge(this.limits);
    this.costs.add(spec, args);
    this.#hasMultiSlotCommand ||= hasMultiSlotFlag(location.slot);
    this.addLocation(location);
    return undefined;
  }

  /**
   * Records a queued script. Consecutive calls of one script count once, so that transactions that differ only in the
   * number of calls get the same id.
   */
  addScript(scriptId: number): void {
    if (scriptId === NOT_A_SCRIPT || scriptId === this.#lastScriptId) return;
    this.#lastScriptId = scriptId;
    this.scriptId = combinedScriptId(this.scriptId, scriptId);
  }

  /** Queues a local command, or returns an error. */
  addLocal(args: readonly Uint8Array[], runLocally: () => Reply): ErrorReply | undefined {
    return this.#reserveAndQueue(args, TRANSACTION_ARGUMENT_OVERHEAD_BYTES, { runLocally });
  }

  /**
   * Records that the transaction has keys at this location. The request carries the database of the first key. Other
   * databases are encoded with their commands.
   */
  addLocation(location: KeyLocation): void {
    const { location: first } = this;
    if (first?.key === undefined) this.location = location;
    if (first?.key === undefined || location.key === undefined) return;
    if (hashSlotOf(location.slot) === hashSlotOf(first.slot) && !hasMultiSlotFlag(location.slot)) return;
    this.crossSlotError ??= crossKeyError(
      { key: first.key, slot: first.slot },
      { key: location.key, slot: location.slot },
      this.#shardOf,
    );
    this.location = { ...first, slot: withMultiSlotFlag(first.slot) };
  }

  #reserveAndQueue(args: readonly Uint8Array[], overheadBytes: number, queued: Queued): ErrorReply | undefined {
    // An aborted transaction keeps nothing, because EXEC will not run it.
    if (this.aborted) return undefined;
    let bytes = overheadBytes * args.length;
    for (const arg of args) bytes += arg.length;
    if (
      this.#bytes + bytes > this.limits.transactionBytesMax ||
      this.queue.length >= this.limits.transactionCommandsMax
    ) {
      return transactionTooLarge(this.limits);
    }
    this.#bytes += bytes;
    // In a long transaction, the overhead per command and the length fields of the arguments add up.
    const isLong =
      this.queue.length >= ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax ||
      this.encoder.bytes > ONE_ENTRY_REQUEST_LIMITS.transactionBytesMax;
    if (isLong) bytes += COMMAND_OVERHEAD_BYTES + 4 * args.length;
    if (!this.#input.reserve(bytes)) return INPUT_MEMORY_FULL;
    this.reservedBytes += bytes;
    this.queue.push(queued);
    return undefined;
  }
}
