import {
  assert,
  BumpAllocator,
  CHANNEL_BYTES_MAX,
  databaseOf,
  LEVEL_3,
  type Level,
  requestLimitsAt,
  type Slot,
  u32At,
  VALUE_BYTES_MAX,
  withDatabaseNumber,
} from "../../base/index.ts";
import { denialOf, isAlwaysAllowed, type User } from "../acl/index.ts";
import {
  ABORTED,
  arityFits,
  array,
  bulk,
  bulkText,
  type CommandContext,
  type CommandSpec,
  databaseNamed,
  type ErrorReply,
  err,
  hasOtherShards,
  isCrossSlotError,
  isWrite,
  NIL,
  NOT_AN_INTEGER,
  OK,
  ONE_SHARD,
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
import type { LuaInstance } from "./instance.ts";
import { keyspaceCommandOf, runKeyspaceCommand } from "./keyspace-commands.ts";
import { commandKnownAt } from "./level-2-commands.ts";
import { CALL_WORK_BYTES, INSTRUCTION_WORK_BYTES, SPECULATIVE_INSTRUCTIONS_MAX } from "./limits.ts";
import type { CallHandler } from "./runtime.ts";
import { Speculation } from "./speculation.ts";

/** Thrown to abandon a run without effect. It unwinds through Lua, where `pcall` cannot catch it. */
export const ABANDONED: unique symbol = Symbol("abandoned");

/** The memory that an effect takes, in addition to its texts. */
const EFFECT_BYTES = 256;

const UNKNOWN = err("Unknown Redis command called from script");
const WRONG_ARITY = err("Wrong number of args calling Redis command from script");
const NOT_FROM_SCRIPT = err("This Redis command is not allowed from script");
const NO_WRITES = err("Write commands are not allowed from read-only scripts.");
const NOT_LOCAL = err("Script attempted to access a non local key in a cluster node");

/**
 * In a script, blocking commands behave as if they had timed out. Below level 3, a stream read gets this error instead.
 */
const blockOption = (name: Uint8Array): ErrorReply =>
  err(`${quoted(name)} command is not allowed with BLOCK option from scripts`);

/** A side effect of a script other than a write. It is performed once, on the node that proposed the script. */
export type ScriptEffect =
  | { readonly type: "log"; readonly level: number; readonly text: Uint8Array }
  | {
      readonly type: "publish";
      readonly sharded: boolean;
      readonly channel: Uint8Array;
      readonly message: Uint8Array;
    };

/** The parameters of one run. */
export interface ScriptRun {
  /** An overlay, which buffers the writes until the run has finished. */
  readonly context: CommandContext;
  /** The slot of a key in the script's shard. */
  readonly slot: Slot;
  readonly shardOf: ShardOf;
  readonly readOnly: boolean;
  /** True if the script runs as a read, outside the log. */
  readonly isRead: boolean;
  /** The factor for the limits of a speculative run. */
  readonly lookahead: number;
  /** The user whose ACL rules apply, or undefined if the script is unrestricted. */
  readonly user: User | undefined;
  readonly instance: LuaInstance;
  /** Collects the commands for MONITOR. Undefined if no client monitors. */
  readonly trace: ScriptCalls | undefined;
}

/** Executes a script's `redis.call` requests through the command table. One instance serves all runs of a shard. */
export class RedisCalls implements CallHandler {
  effects: ScriptEffect[] = [];
  /**
   * The number of calls that needed rows that were not in memory. The run continues speculatively, without effect.
   */
  missedCalls = 0;
  /**
   * The latest reply of each command in this run. A call that misses its rows returns that, or else nil. A loop that
   * would fail on nil then goes on, and finds the rows of its further steps.
   */
  readonly #lastReplies: Map<CommandSpec, Reply> = new Map();
  readonly #speculation: Speculation = new Speculation();
  #current: ScriptRun | undefined;
  /** The run's slot, in the currently selected database. */
  #slot!: Slot;
  readonly #writer: ReplyWriter = new ReplyWriter();
  /** The instance's instruction budget at the time of the last charge. */
  #budget = 0;
  /** Whether the run's shard lacks some slots, once a call has needed to know. */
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
    this.#lastReplies.clear();
  }

  begin(run: ScriptRun, budget: number): void {
    this.#current = run;
    this.#slot = run.slot;
    this.#budget = budget;
    this.#hasOtherShards = undefined;
    this.missedCalls = 0;
    this.#speculation.reset();
    if (this.effects.length > 0) this.effects = [];
  }

  call(request: Uint8Array, resp: 2 | 3): readonly Uint8Array[] {
    this.charge(CALL_WORK_BYTES);
    const reply = this.#execute(argumentsOf(request));
    const writer = this.#writer;
    writer.resp = resp;
    writer.reply(reply);
    const parts: Uint8Array[] = [];
    writer.sendTo((bytes) => {
      parts.push(bytes);
      // The writer may reuse its buffer, because Lua copies the bytes before the next reply is written.
      return true;
    });
    this.#capBudget();
    return parts;
  }

  /**
   * Charges the command for the instructions executed since the last charge, plus `bytes`. Throws `ABANDONED` if that
   * exceeds the command's cost limit.
   */
  charge(bytes: number): void {
    const { instance, context } = this.#run;
    const left = instance.budget;
    const work = (this.#budget - left) * INSTRUCTION_WORK_BYTES + bytes;
    this.#budget = left;
    if (!context.charge(work)) throw ABANDONED;
  }

  /** Lowers the instruction budget to what remains of the command's cost limit. */
  #capBudget(): void {
    const { instance, context } = this.#run;
    const left = Math.floor(context.workLeft / INSTRUCTION_WORK_BYTES);
    if (left >= this.#budget) return;
    this.#budget = left;
    instance.budget = left;
  }

  #execute(given: readonly Uint8Array[]): Reply {
    const name = given[0];
    const args = given.slice(1);
    const command = commandKnownAt(this.#run.context.level, name as Uint8Array);
    if (command === undefined) return UNKNOWN;
    const spec = shardCommandOf(command, args);
    if (!arityFits(spec, args.length)) return WRONG_ARITY;
    const { readOnly, user, context, trace } = this.#run;
    const isForbidden = spec.flags.includes("noscript") && !(mayBlock(spec) && context.level >= LEVEL_3);
    if (isForbidden || spec.level > context.level) return NOT_FROM_SCRIPT;
    const denied = user === undefined ? undefined : denialIn(user, spec, args, this.#run.context.level);
    if (denied !== undefined) return denied;
    if (readOnly && (isWrite(spec) || isPublish(spec))) return NO_WRITES;
    const reply =
      spec.opcode === 0 ? this.#executeWithoutOpcode(spec, args) : this.#executeOnShard(spec, name as Uint8Array, args);
    if (reply !== NOT_FROM_SCRIPT && reply !== NOT_LOCAL) trace?.called(selectedDatabase(context, this.#slot), given);
    return reply;
  }

  #executeOnKeyspace(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
    const { context, isRead, readOnly } = this.#run;
    if (readOnly && isWrite(spec)) return NO_WRITES;
    const needsCoordinator = isWrite(spec) ? context.databases === undefined : isRead || !this.#isOnlyShard;
    if (needsCoordinator) this.#escalate(undefined);
    const database = selectedDatabase(context, this.#slot);
    const reply = runKeyspaceCommand(spec, context, this.#slot, args, isRead);
    // After SWAPDB, the selected database has other rows.
    this.#slot = context.slotIn(database, this.#slot);
    return reply === ABORTED ? this.#miss(args) : reply;
  }

  #executeOnShard(spec: CommandSpec, name: Uint8Array, args: readonly Uint8Array[]): Reply {
    const { shardOf, context } = this.#run;
    const lookup = spec.derivedKeysIn !== undefined && this.#isOnlyShard ? ONE_SHARD : shardOf;
    const at = validateCommand(spec, args, lookup, context.level);
    if (typeof at !== "number") return isCrossSlotError(at) ? this.#escalate(at) : at;
    if (context.level < LEVEL_3 && spec.family === "stream" && spec.blocks?.(args, context.level) !== undefined)
      return blockOption(name);
    if (shardOf(at) !== shardOf(this.#slot)) return this.#escalate(NOT_LOCAL);
    assert(spec.run !== undefined, "a command with an opcode runs on a shard");
    const reply = runCommand(spec, context, withDatabaseNumber(databaseOf(this.#slot), at), args);
    if (reply === ABORTED) return this.#miss(args, this.#lastReplies.get(spec));
    this.#lastReplies.set(spec, reply);
    return reply;
  }

  /** Abandons the run, because it needs other shards. Below level 3 the script gets `otherwise` as the call's reply. */
  #escalate<Result>(otherwise: Result): Result {
    if (this.#run.context.escalate?.() === true) throw ABANDONED;
    return otherwise;
  }

  #miss(args: readonly Uint8Array[], standIn: Reply = NIL): Reply {
    const { instance, context, lookahead } = this.#run;
    // Abandon the run if it has exceeded a limit or has found enough missing rows for one fetch.
    this.missedCalls += 1;
    if (!context.charge(0) || !this.#speculation.recordMiss(args, standIn, lookahead)) throw ABANDONED;
    if (this.missedCalls === 1 && this.#budget > lookahead * SPECULATIVE_INSTRUCTIONS_MAX) {
      this.#budget = lookahead * SPECULATIVE_INSTRUCTIONS_MAX;
      instance.budget = this.#budget;
    }
    return standIn;
  }

  /**
   * Runs the few commands without an opcode that are meaningful in a script. Their replies depend on the log entry and
   * the shard, never on the node.
   */
  #executeWithoutOpcode(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
    const { context } = this.#run;
    const { name } = spec;
    const whole = keyspaceCommandOf(spec, context);
    if (whole !== undefined) return this.#executeOnKeyspace(whole, args);
    const [first, second] = args;
    switch (name) {
      case "ping":
        return first === undefined ? { type: "simple", text: "PONG" } : bulk(first);
      case "echo":
        return bulk(first as Uint8Array);
      case "time": {
        const { nowMs } = context;
        const texts = [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000].map((part) => bulkText(String(part)));
        return { type: "array", items: texts };
      }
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
        if (context.level >= LEVEL_3 && isTooLargeToPublish(args)) return TOO_LARGE_TO_PUBLISH;
        context.chargeBuffered?.(EFFECT_BYTES + (first as Uint8Array).length + (second as Uint8Array).length);
        this.effects.push({
          type: "publish",
          sharded: name === "spublish",
          channel: first as Uint8Array,
          message: second as Uint8Array,
        });
        return ZERO;
      default:
        return NOT_FROM_SCRIPT;
    }
  }

  allowed(request: Uint8Array): boolean | undefined {
    const [name, ...args] = argumentsOf(request);
    const command = commandKnownAt(this.#run.context.level, name as Uint8Array);
    if (command === undefined) return undefined;
    const { user } = this.#run;
    return (
      user === undefined || denialIn(user, shardCommandOf(command, args), args, this.#run.context.level) === undefined
    );
  }

  log(level: number, text: Uint8Array): void {
    const { context } = this.#run;
    context.chargeBuffered?.(EFFECT_BYTES + text.length);
    if (context.level >= LEVEL_3) this.charge(CALL_WORK_BYTES);
    this.effects.push({ type: "log", level, text: text.slice() });
  }
}

/** Other nodes would drop such a message. */
const isTooLargeToPublish = ([channel, message]: readonly Uint8Array[]): boolean =>
  (channel as Uint8Array).length > CHANNEL_BYTES_MAX || (message as Uint8Array).length > VALUE_BYTES_MAX;
const TOO_LARGE_TO_PUBLISH = err(
  `the name of a channel may have ${CHANNEL_BYTES_MAX} bytes, and a message ${VALUE_BYTES_MAX}; nothing was published`,
);

const mayBlock = ({ name, blocks }: CommandSpec): boolean =>
  blocks !== undefined || name === "wait" || name === "waitaof";

/**
 * WAIT and WAITAOF return at once. They count no replica, because every replica must give the script the same reply.
 */
function waitReply(args: readonly Uint8Array[]): Reply {
  const counts = args.slice(0, -1);
  if (counts.some((count) => parseInt64(count) === undefined)) return NOT_AN_INTEGER;
  const timeout = parseTimeoutMs(args.at(-1) as Uint8Array);
  if (typeof timeout !== "number") return timeout;
  return counts.length === 1 ? ZERO : array([ZERO, ZERO]);
}

const isPublish = ({ name }: CommandSpec): boolean => name === "publish" || name === "spublish";

const DENIED: Readonly<Record<"command" | "key" | "channel", ErrorReply>> = {
  command: err("The user executing the script can't run this command or subcommand"),
  key: err("The user executing the script can't access at least one of the keys mentioned in the command arguments"),
  channel: err("The user executing the script can't publish to the channel mentioned in the command"),
};

function denialIn(user: User, spec: CommandSpec, args: readonly Uint8Array[], level: Level): ErrorReply | undefined {
  if (isAlwaysAllowed(spec)) return undefined;
  const denial = denialOf(user, spec, args, requestLimitsAt(level).keyBytesMax);
  return denial && DENIED[denial.reason];
}

/** The chunks are small, because the key of each written row can keep one alive until the script finishes. */
const argumentBuffers = new BumpAllocator(2_048);

/**
 * Decodes the arguments from a single copy of the request. The copy is needed because the next request overwrites this
 * one, and rows retain the bytes that they are given.
 */
function argumentsOf(request: Uint8Array): Uint8Array[] {
  const bytes = argumentBuffers.copy(request);
  const args = new Array<Uint8Array>(u32At(bytes, 0));
  for (let i = 0, at = 4; i < args.length; i += 1) {
    const length = u32At(bytes, at);
    args[i] = bytes.subarray(at + 4, at + 4 + length);
    at += 4 + length;
  }
  return args;
}
