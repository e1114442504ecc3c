import {
  assert,
  CHANNEL_BYTES_MAX,
  databaseOf,
  type Level,
  latin1,
  PUBLISHED_BYTES_MAX,
  requestLimitsAt,
  rulesAt,
  type Slot,
  withDatabaseNumber,
} from "../../base/index.ts";
import { denialOf, isAlwaysAllowed, type User } from "../acl/index.ts";
import {
  ABORTED,
  abortCommand,
  arityFits,
  array,
  bulk,
  bulkText,
  type CommandSpec,
  commandsByOpcode,
  databaseNamed,
  type ErrorReply,
  err,
  existsAt,
  hasOtherShards,
  isCrossSlotError,
  isWrite,
  mayGrowData,
  NIL,
  NOT_AN_INTEGER,
  OK,
  ONE_SHARD,
  OOM,
  type Overlay,
  parseInt64,
  parseTimeoutMs,
  quoted,
  type Reply,
  runCommand,
  type ScriptCalls,
  type ShardOf,
  selectedDatabase,
  shardCommandOf,
  validateCommand,
  ZERO,
} from "../commands/index.ts";
import { ReplyWriter } from "../resp/index.ts";
import { argumentsOf, NAME_AT, nameEndOf, nameOf } from "./call-arguments.ts";
import type { LuaInstance } from "./instance.ts";
import { keyspaceCommandOf, runKeyspaceCommand } from "./keyspace-commands.ts";
import { commandKnownAt } from "./known-commands.ts";
import { CALL_WORK_BYTES, INSTRUCTION_WORK_BYTES } from "./limits.ts";
import type { CallHandler } from "./runtime.ts";
import { Speculation } from "./speculation.ts";
import { countingSubcommandOf, receiversOf, subscribersOf } from "./subscriber-calls.ts";

/** The memory that an effect takes, in addition to its texts. */
const EFFECT_BYTES = 256;

const OPCODE_MAX = Math.max(...commandsByOpcode.map(({ opcode }) => opcode));

const UNKNOWN = err("Unknown Redis command called from script");
const WRONG_ARITY = err("Wrong number of args calling Redis command from script");
const NOT_FROM_SCRIPT = err("This Redis command is not allowed from script");
const NO_WRITES = err("Write commands are not allowed from read-only scripts.");
const NOT_LOCAL = err("Script attempted to access a non local key in a cluster node");

/**
 * In a script, blocking commands behave as if they had timed out. Below format level 3, XREAD and XREADGROUP with BLOCK
 * get this error instead.
 */
const blockOption = (name: Uint8Array): ErrorReply =>
  err(`${quoted(name)} command is not allowed with BLOCK option from scripts`);

/** A side effect of a script other than a write. It is performed once, on the node that proposed the script. */
export type ScriptEffect =
  /** See `ScriptCalls.databaseChanges`. Only the coordinator has this effect. */
  | { readonly type: "databaseChange"; readonly change: string }
  | { readonly type: "log"; readonly logLevel: number; readonly text: Uint8Array }
  | PublishEffect;

interface PublishEffect {
  readonly type: "publish";
  readonly sharded: boolean;
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
}

/**
 * What a group numbers and sends to all nodes: a script's message, or a *publish record*, which says that a node's
 * process has published the message with this number.
 */
export type ShardMessage =
  | PublishEffect
  | { readonly type: "record"; readonly process: number; readonly number: number };

/** The parameters of one run. */
export interface ScriptRun {
  /** An overlay, which buffers the writes until the run has finished. */
  readonly context: Overlay;
  /** The slot of a key in the script's shard. */
  readonly slot: Slot;
  readonly shardOf: ShardOf;
  /** True if the script may not write, because of EVAL_RO or the flag `no-writes`. */
  readonly readOnly: boolean;
  readonly writeError?: Reply | undefined;
  readonly pagedScans: boolean;
  /** The data exceeds `max-data-size`, and the script has no flags that would have decided whether it may run. */
  readonly refusesGrowth: boolean;
  /** True if the script runs on one replica, outside the log. A read-only script in a transaction can be in the log. */
  readonly isRead: boolean;
  /** The number of cache misses after which the run ends (see `Speculation`). */
  readonly missesMax: number;
  /** The user whose ACL rules apply, or undefined if the script is unrestricted. */
  readonly user: User | undefined;
  /** What `TIME` returns. Without it, that is the context's time, in whole milliseconds. */
  readonly timeUs: number | undefined;
  readonly instance: LuaInstance;
  /** Collects the commands for MONITOR. Undefined if no client monitors. */
  readonly trace: ScriptCalls | undefined;
}

/** Executes a script's `redis.call` requests through the command table. One instance serves all runs of a shard. */
export class RedisCalls implements CallHandler {
  effects: ScriptEffect[] = [];
  /**
   * The number of calls that have had a cache miss. If there is one, the run is speculative and will have no effect.
   */
  missedCalls = 0;
  hasReadTime = false;
  /**
   * The latest reply to each kind of command in this run. A call that has a cache miss returns that reply as a
   * placeholder, or nil if there is none. A loop that would fail on nil can then continue and find more missing rows.
   * The index is the opcode, and `#repliedOpcodes` lists the items that are set.
   */
  readonly #lastReplies: (Reply | undefined)[] = new Array<undefined>(OPCODE_MAX + 1).fill(undefined);
  readonly #repliedOpcodes: number[] = [];
  readonly #speculation: Speculation = new Speculation();
  #current: ScriptRun | undefined;
  #databaseChanges: Set<string> | undefined;
  /** The run's slot, in the currently selected database. */
  #slot!: Slot;
  readonly #writer: ReplyWriter = new ReplyWriter();
  /** The instance's instruction budget at the time of the last charge. */
  #budget = 0;
  #isBudgetSpeculative = false;
  #refusesGrowth = false;
  /** Caches whether some slots belong to other shards. */
  #hasOtherShards: boolean | undefined;

  get #isOnlyShard(): boolean {
    this.#hasOtherShards ??= hasOtherShards(this.#run.shardOf);
    return !this.#hasOtherShards;
  }

  get #run(): ScriptRun {
    return this.#current as ScriptRun;
  }

  /** Releases the run's buffered writes and its instance, which can be large. */
  end(): void {
    this.#current = undefined;
    while (this.#repliedOpcodes.length > 0) this.#lastReplies[this.#repliedOpcodes.pop() as number] = undefined;
    // Lua may have been stopped before it took the last reply.
    this.#writer.sendTo(() => true);
  }

  begin(run: ScriptRun, budget: number): void {
    this.#current = run;
    this.#writer.level = run.context.level;
    this.#databaseChanges = undefined;
    this.#slot = run.slot;
    this.#refusesGrowth = run.refusesGrowth;
    this.#budget = budget;
    this.#isBudgetSpeculative = false;
    this.#hasOtherShards = undefined;
    this.missedCalls = 0;
    this.hasReadTime = false;
    this.#speculation.reset();
    if (this.effects.length > 0) this.effects = [];
  }

  call(request: Uint8Array, resp: 2 | 3): ReplyWriter {
    this.charge(CALL_WORK_BYTES);
    const reply = this.#execute(request);
    const writer = this.#writer;
    writer.resp = resp;
    writer.reply(reply);
    this.#run.instance.budget = this.capBudget();
    return writer;
  }

  /**
   * Counts the instructions since the last call, plus `bytes`, against the command's work limit. Aborts the command
   * if that exceeds the limit.
   */
  charge(bytes: number): void {
    const { instance, context } = this.#run;
    const left = instance.budget;
    const work = (this.#budget - left) * INSTRUCTION_WORK_BYTES + bytes;
    this.#budget = left;
    if (!context.charge(work)) abortCommand();
  }

  /**
   * Lowers the instruction budget to what remains of the command's work limit, or of the budget of a speculative run,
   * and returns it. Aborts the command if a speculative run has no budget left.
   */
  capBudget(): number {
    const { context } = this.#run;
    const { workLeft } = context;
    const speculativeLeft = context.speculativeWorkLeft();
    if (speculativeLeft <= 0) this.#abandon();
    const left = Math.floor(Math.min(workLeft, speculativeLeft) / INSTRUCTION_WORK_BYTES);
    if (left < this.#budget) {
      this.#budget = left;
      this.#isBudgetSpeculative ||= speculativeLeft < workLeft;
    }
    return this.#budget;
  }

  /** Call this when Lua has run out of instructions. Aborts the command if a run on the right data would have more. */
  onBudgetExhausted(): void {
    if (!this.#isBudgetSpeculative) return;
    // The instructions are charged, so that the next script of a transaction does not get the same budget again.
    this.#run.context.charge(this.#budget * INSTRUCTION_WORK_BYTES);
    this.#abandon();
  }

  #abandon(): never {
    this.#run.context.abandonSpeculation();
    abortCommand();
  }

  #execute(request: Uint8Array): Reply {
    const command = commandKnownAt(this.#run.context.level, request, NAME_AT, nameEndOf(request));
    if (command === undefined) return UNKNOWN;
    const args = argumentsOf(request);
    const spec = calledCommandOf(command, args, this.#run.context.level);
    if (!arityFits(spec, args.length)) return WRONG_ARITY;
    const { readOnly, user, context, trace } = this.#run;
    const isForbidden =
      hasFlag(spec, "noscript") && !(mayBlock(spec) && rulesAt(context.level).scriptsMayCallBlockingCommands);
    if (isForbidden || !existsAt(context.level, spec)) return NOT_FROM_SCRIPT;
    const denied = user === undefined ? undefined : this.#denial(user, spec, args);
    if (denied !== undefined) return denied;
    if (readOnly && (isWrite(spec) || isPublish(spec))) return this.#run.writeError ?? NO_WRITES;
    const reply = spec.opcode === 0 ? this.#executeLocalCommand(spec, args) : this.#executeOnShard(spec, request, args);
    if (reply !== NOT_FROM_SCRIPT && reply !== NOT_LOCAL)
      trace?.called(selectedDatabase(context, this.#slot), [nameOf(request), ...args]);
    return reply;
  }

  /** Runs a command on all keys, such as KEYS or FLUSHALL. */
  #executeOnKeyspace(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
    const { context, isRead, readOnly } = this.#run;
    if (readOnly && isWrite(spec)) return this.#run.writeError ?? NO_WRITES;
    const needsCoordinator = isWrite(spec) ? context.databases === undefined : isRead || !this.#isOnlyShard;
    if (needsCoordinator) this.#escalate(undefined);
    if (isWrite(spec)) this.#refusesGrowth = false;
    const database = selectedDatabase(context, this.#slot);
    const reply = runKeyspaceCommand(spec, context, this.#slot, args, isRead);
    if (reply === OK && rulesAt(context.level).hasEventLog) this.#noteDatabaseChange(database, spec, args);
    // After SWAPDB, the selected database number refers to another physical database.
    this.#slot = context.slotIn(database, this.#slot);
    return reply === ABORTED ? this.#onCacheMiss(args) : reply;
  }

  /** Repeated calls are noted once, so the number of databases limits these effects and they need no charge. */
  #noteDatabaseChange(database: number, { name }: CommandSpec, args: readonly Uint8Array[]): void {
    const change = [name === "flushdb" ? database : 0, name, ...(name === "swapdb" ? args.map(latin1) : [])].join(" ");
    this.#databaseChanges ??= new Set();
    if (!this.#databaseChanges.has(change)) this.effects.push({ type: "databaseChange", change });
    this.#databaseChanges.add(change);
  }

  #executeOnShard(spec: CommandSpec, request: Uint8Array, args: readonly Uint8Array[]): Reply {
    const { shardOf, context } = this.#run;
    const lookup = spec.derivedKeysIn !== undefined && this.#isOnlyShard ? ONE_SHARD : shardOf;
    const slot = validateCommand(spec, args, lookup, context.level);
    if (typeof slot !== "number") return isCrossSlotError(slot) ? this.#escalate(slot) : slot;
    if (
      !rulesAt(context.level).scriptsMayCallBlockingCommands &&
      spec.family === "stream" &&
      spec.blocks?.(args, context.level) !== undefined
    )
      return blockOption(nameOf(request));
    if (shardOf(slot) !== shardOf(this.#slot)) return this.#escalate(NOT_LOCAL);
    assert(spec.run !== undefined, "a command with an opcode runs on a shard");
    if (hasFlag(spec, "denyoom") && !context.requireDiskSpace()) abortCommand();
    const keySlot = withDatabaseNumber(databaseOf(this.#slot), slot);
    if (this.#refusesGrowth && !this.#mayRunOverCeiling(spec, keySlot, args)) return OOM;
    context.pages.beginCommand();
    const reply = runCommand(spec, context, keySlot, args, context.missCount);
    if (reply === ABORTED) return this.#onCacheMiss(args, this.#lastReplies[spec.opcode]);
    if (this.#lastReplies[spec.opcode] === undefined) this.#repliedOpcodes.push(spec.opcode);
    this.#lastReplies[spec.opcode] = reply;
    return reply;
  }

  /**
   * As in Valkey, a script that has begun to write may finish. Its first write may also replace a value by one that is
   * no longer, which is how a worker renews the lock of its job.
   */
  #mayRunOverCeiling(spec: CommandSpec, slot: Slot, [key, value]: readonly Uint8Array[]): boolean {
    if (!mayGrowData(spec)) {
      this.#refusesGrowth = !isWrite(spec);
      return true;
    }
    if (spec.name !== "set") return false;
    const old = this.#run.context.metadata(slot, key as Uint8Array);
    if (old === undefined) abortCommand();
    this.#refusesGrowth = old === null || old.payload.length < (value as Uint8Array).length;
    return !this.#refusesGrowth;
  }

  /**
   * Aborts the run, so that the coordinator, which can use all shards, runs the script instead. Below format level 3
   * there is no coordinator, and the call returns `fallback`.
   */
  #escalate<Result>(fallback: Result): Result {
    if (this.#run.context.escalate()) abortCommand();
    return fallback;
  }

  /** Returns `placeholder` as the call's reply, so that the script continues speculatively. */
  #onCacheMiss(args: readonly Uint8Array[], placeholder: Reply = NIL): Reply {
    const { context, missesMax } = this.#run;
    this.missedCalls += 1;
    // Abort the run if the command has exceeded a limit, or if the speculation has found enough missing rows.
    if (!context.charge(0) || !this.#speculation.recordMiss(args, placeholder, missesMax)) abortCommand();
    return placeholder;
  }

  /**
   * Runs a command that a node normally answers without a shard. Only a few of them are allowed in a script. Every
   * replica must give the same reply, so the replies depend on the log entry and the shard, never on the node.
   */
  #executeLocalCommand(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
    const { context } = this.#run;
    const { name } = spec;
    const keyspaceCommand = keyspaceCommandOf(spec, context, this.#run.pagedScans);
    if (keyspaceCommand !== undefined) return this.#executeOnKeyspace(keyspaceCommand, args);
    const [first, second] = args;
    switch (name) {
      case "ping":
        return first === undefined ? { type: "simple", text: "PONG" } : bulk(first);
      case "echo":
        return bulk(first as Uint8Array);
      case "time":
        this.hasReadTime = true;
        return timeReply(context.nowMs, this.#run.timeUs);
      case "select": {
        const database = databaseNamed(first as Uint8Array);
        if (typeof database !== "number") return database;
        this.#slot = context.slotIn(database, this.#slot);
        return OK;
      }
      case "wait":
      case "waitaof":
        return waitReply(args);
      case "publish":
      case "spublish":
        if (rulesAt(context.level).limitsScriptMessages && isTooLargeToPublish(args)) return TOO_LARGE_TO_PUBLISH;
        context.chargeBuffered(EFFECT_BYTES + (first as Uint8Array).length + (second as Uint8Array).length);
        this.effects.push({
          type: "publish",
          sharded: name === "spublish",
          channel: first as Uint8Array,
          message: second as Uint8Array,
        });
        if (!rulesAt(context.level).scriptsCountSubscribers || !this.#run.instance.usesReply()) return ZERO;
        return receiversOf(context, name === "spublish", first as Uint8Array) ?? ZERO;
      case "pubsub|numsub":
      case "pubsub|shardnumsub":
        return subscribersOf(context, name === "pubsub|shardnumsub", args.slice(1)) ?? NOT_FROM_SCRIPT;
      default:
        return NOT_FROM_SCRIPT;
    }
  }

  allowed(request: Uint8Array): boolean | undefined {
    const command = commandKnownAt(this.#run.context.level, nameOf(request));
    if (command === undefined) return undefined;
    const args = argumentsOf(request);
    const { user } = this.#run;
    const { level } = this.#run.context;
    return user === undefined || this.#denial(user, calledCommandOf(command, args, level), args) === undefined;
  }

  #denial(user: User, spec: CommandSpec, args: readonly Uint8Array[]): ErrorReply | undefined {
    if (isAlwaysAllowed(spec)) return undefined;
    const { context } = this.#run;
    const isRestricted = user.databases !== undefined;
    if (isRestricted && !rulesAt(context.level).restrictsDatabases) return DENIED.command;
    const database = isRestricted ? selectedDatabase(context, this.#slot) : 0;
    const denial = denialOf(user, spec, args, requestLimitsAt(context.level), database);
    return denial && DENIED[denial.reason];
  }

  log(logLevel: number, text: Uint8Array): void {
    const { context } = this.#run;
    context.chargeBuffered(EFFECT_BYTES + text.length);
    if (rulesAt(context.level).chargesForScriptLogs) this.charge(CALL_WORK_BYTES);
    this.effects.push({ type: "log", logLevel, text: text.slice() });
  }
}

function timeReply(nowMs: number, timeUs: number | undefined): Reply {
  const parts =
    timeUs === undefined ? [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000] : [Math.floor(timeUs / 1e6), timeUs % 1e6];
  return array(parts.map((part) => bulkText(String(part))));
}

const calledCommandOf = (command: CommandSpec, args: readonly Uint8Array[], level: Level): CommandSpec =>
  command.subcommands === undefined
    ? command
    : (countingSubcommandOf(command, args, level) ?? shardCommandOf(command, args));

/** Other nodes would drop a message that exceeds these limits. */
const isTooLargeToPublish = ([channel, message]: readonly Uint8Array[]): boolean =>
  (channel as Uint8Array).length > CHANNEL_BYTES_MAX || (message as Uint8Array).length > PUBLISHED_BYTES_MAX;
const TOO_LARGE_TO_PUBLISH = err(
  `the name of a channel may have ${CHANNEL_BYTES_MAX} bytes, and a message ${PUBLISHED_BYTES_MAX}; nothing was published`,
);

const mayBlock = ({ name, blocks }: CommandSpec): boolean =>
  blocks !== undefined || name === "wait" || name === "waitaof";

/** WAIT and WAITAOF return at once. They report 0 replicas, because the reply must be the same on every replica. */
function waitReply(args: readonly Uint8Array[]): Reply {
  const counts = args.slice(0, -1);
  if (counts.some((count) => parseInt64(count) === undefined)) return NOT_AN_INTEGER;
  const timeout = parseTimeoutMs(args.at(-1) as Uint8Array);
  if (typeof timeout !== "number") return timeout;
  return counts.length === 1 ? ZERO : array([ZERO, ZERO]);
}

/** Unlike `includes`, this loop is inlined. */
function hasFlag({ flags }: CommandSpec, flag: CommandSpec["flags"][number]): boolean {
  for (let at = 0; at < flags.length; at += 1) if (flags[at] === flag) return true;
  return false;
}

const isPublish = ({ name }: CommandSpec): boolean => name === "publish" || name === "spublish";

const DENIED: Readonly<Record<"command" | "key" | "channel" | "database", ErrorReply>> = {
  command: err("The user executing the script can't run this command or subcommand"),
  key: err("The user executing the script can't access at least one of the keys mentioned in the command arguments"),
  channel: err("The user executing the script can't publish to the channel mentioned in the command"),
  database: err("ACL failure in script: No permissions to access database"),
};
