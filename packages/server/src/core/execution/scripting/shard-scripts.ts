import {
  assert,
  type GroupId,
  LEVEL_2_REPLY_BYTES_MAX,
  type Level,
  latin1,
  REPLY_OBJECTS_MAX,
  rulesAt,
  type Slot,
  utf8Bytes,
} from "../../base/index.ts";
import { parseScriptUser, type User } from "../acl/index.ts";
import type { WorkMeter } from "../admission/index.ts";
import {
  ALLOW_OOM_FLAG,
  abortCommand,
  array,
  bulk,
  type CommandContext,
  type EventSink,
  type ExceptionHandler,
  err,
  errorReply,
  hasOtherShards,
  type Library,
  type LibraryFunction,
  type LibraryStore,
  NO_WRITES_FLAG,
  OOM,
  Overlay,
  type Reply,
  type ScriptCall,
  ScriptCalls,
  type Scripts,
  type ShardOf,
  withScriptCalls,
} from "../commands/index.ts";
import {
  IMAGE_BYTES_PER_WORK_BYTE,
  INSTRUCTION_WORK_BYTES,
  LIBRARY_IMAGE_BYTES_MAX,
  LIBRARY_LOG_LINE_BYTES_MAX,
  LIBRARY_LOG_LINES_MAX,
  SCRIPT_TEXTS_BYTES_MAX,
  SPECULATIVE_ROWS_MAX,
} from "./limits.ts";
import type { LuaRuntimes } from "./lua-runtimes.ts";
import { withoutReservedPrefix } from "./own-errors.ts";
import { RedisCalls, type ScriptEffect, type ShardMessage } from "./redis-calls.ts";
import { isParsable, parseScriptReply, REPLY_TEXT_BYTES_MAX } from "./reply-parser.ts";
import type { CompiledScript, Program } from "./runtime.ts";
import { ScriptClock } from "./script-clock.ts";
import type { ScriptSources } from "./texts.ts";

export const NOSCRIPT_ERROR: Reply = errorReply("NOSCRIPT", "No matching script. Please use EVAL.");
const NO_FUNCTION = err("Function not found");
const DECLARES_WRITES = err("Can not execute a script with write flag using *_ro command.");
const SCRIPTS_FULL = err(
  `the shard's scripts exceed ${SCRIPT_TEXTS_BYTES_MAX} bytes: SCRIPT FLUSH drops those that nobody uses any more`,
);
const REPLY_TOO_LARGE = err(
  `the script's reply has more than ${REPLY_OBJECTS_MAX} elements, or more than ${REPLY_TEXT_BYTES_MAX} bytes of statuses and errors; nothing was done`,
);
const SHA_BYTES = 40;
/** The size limit for one reply of `list`. The reply ends with the script that reaches the limit. */
const SCRIPT_LIST_BYTES = 1024 * 1024;
/** The number of EVAL_RO scripts that a node caches per shard, so that a client's later EVALSHA_RO finds them. */
const READ_ONLY_TEXTS_MAX = 100;
const READ_ONLY_TEXT_BYTES_MAX = 64 * 1024;

/** The scripting dependencies that all shards of a node share. */
export interface ScriptDependencies {
  readonly lua: LuaRuntimes;
  /**
   * Returns the owner of a slot, and must be deterministic. A node therefore passes the cluster's initial assignment of
   * slots, and the state machine corrects it by the moves in its own log.
   */
  readonly shardOf: ShardOf;
  /** Receives the side effects of the scripts that this node proposed or ran as reads. */
  readonly onEffect: (effect: ScriptEffect) => void;
  /** Under the rule `numbersMessages`, this receives the messages instead, on every replica. It must copy their bytes. */
  readonly onMessage?: (group: GroupId, number: number, message: ShardMessage, isProposer: boolean) => void;
  /**
   * Returns whether replies should list the commands that their scripts have called, for MONITOR and client-side
   * caching. This affects neither the stored state nor the work that a command is charged for.
   */
  readonly isTracing?: () => boolean;
  /** Is told about the work of long scripts and commands, so that the node can tell its peers that it is busy. */
  readonly meter?: WorkMeter;
  /** Receives the keyspace events of scripts and commands. */
  readonly events?: EventSink;
  /** Handles the exceptions of reads and of requests on the coordinator. Without it, they propagate. */
  readonly exceptions?: ExceptionHandler;
}

type ShardScriptsDependencies = Omit<ScriptDependencies, "onEffect">;

/** A script that a command has run. `text` is set if the command supplied the source. */
interface ScriptUse {
  readonly sha: string;
  readonly text: Uint8Array | undefined;
}

/** The uncommitted results of the scripts that a command has run so far. */
export interface ScriptProgress {
  readonly runs: number;
  readonly used: ScriptUse[];
  readonly effects: ScriptEffect[];
  readonly timeUs: number;
}

/** Runs the scripts and functions of one shard, on behalf of the command that is currently being applied or read. */
export class ShardScripts implements Scripts {
  readonly libraries: LibraryStore;
  readonly clock: ScriptClock;
  readonly #dependencies: ShardScriptsDependencies | undefined;
  readonly #texts: ScriptSources;
  readonly #calls: RedisCalls = new RedisCalls();
  /** True if the command is a read outside the log. A read may use scripts that are not in the replicated state. */
  #isRead = false;
  #missesMax = SPECULATIVE_ROWS_MAX;
  /** The scripts and side effects that are committed together with the command. */
  #uses: ScriptUse[] = [];
  #effects: ScriptEffect[] = [];
  /** The time of the command's last run that has asked for it, or 0. */
  #timeUs = 0;
  #runs = 0;
  /** The sources that EVAL_RO supplied. They are cached locally, because a read cannot change replicated state. */
  readonly #readOnlyTexts: Map<string, Uint8Array> = new Map();
  /** Caches the user whose ACL rules were parsed last. */
  #user: User | undefined;

  constructor(
    dependencies: ShardScriptsDependencies | undefined,
    texts: ScriptSources,
    libraries: LibraryStore,
    clock: ScriptClock = new ScriptClock("shard"),
  ) {
    this.libraries = libraries;
    this.clock = clock;
    this.#dependencies = dependencies;
    this.#texts = texts;
  }

  #requireDependencies(): ShardScriptsDependencies {
    assert(this.#dependencies !== undefined, "a shard that is asked for scripts was opened with Lua");
    return this.#dependencies;
  }

  #compile(text: Uint8Array, level: Level): CompiledScript | Reply {
    const { lua, meter } = this.#requireDependencies();
    return lua.at(level).compile(text, meter);
  }

  /** Must be called when a command starts or restarts. For `isRead` and `missesMax`, see `ScriptRun`. */
  begin(isRead: boolean, missesMax: number = SPECULATIVE_ROWS_MAX): void {
    this.#isRead = isRead;
    this.#missesMax = missesMax;
    if (this.#runs === 0) return;
    this.#runs = 0;
    this.#timeUs = 0;
    this.#uses = [];
    this.#effects = [];
  }

  /**
   * Call this when a command, such as a long transaction, yields before it has finished. Pass the result to `resume`.
   */
  pause(): ScriptProgress {
    const progress = { runs: this.#runs, used: this.#uses, effects: this.#effects, timeUs: this.#timeUs };
    this.#runs = 0;
    this.#timeUs = 0;
    this.#uses = [];
    this.#effects = [];
    return progress;
  }

  /** Call after `begin` to continue a command that was paused. */
  resume({ runs, used, effects, timeUs }: ScriptProgress): void {
    this.#runs = runs;
    this.#timeUs = timeUs;
    this.#uses = used;
    this.#effects = effects;
  }

  /** True if the command has run a script. */
  get ran(): boolean {
    return this.#runs > 0;
  }

  get hasPublished(): boolean {
    return this.#effects.some(({ type }) => type === "publish");
  }

  /** The size of the messages that the command's scripts have published. */
  get publishedBytes(): number {
    let bytes = 0;
    for (const effect of this.#effects)
      if (effect.type === "publish") bytes += effect.channel.length + effect.message.length;
    return bytes;
  }

  /** The side effects of the command's scripts. */
  get effects(): readonly ScriptEffect[] {
    return this.#effects;
  }

  /**
   * Call this when the command has finished. It stores the sources that the command has supplied, and its time, in the
   * replicated state, and returns the side effects of its scripts.
   */
  commit(): readonly ScriptEffect[] {
    for (const { sha, text } of this.#uses) this.#texts.used(sha, text);
    if (this.#timeUs !== 0) this.clock.lastUs = this.#timeUs;
    return this.#effects;
  }

  run(context: CommandContext, slot: Slot, call: ScriptCall): Reply {
    this.#runs += 1;
    if (call.source === "function") return this.#runFunction(context, slot, call);
    const bySha = call.source === "sha";
    const script = bySha ? this.#findBySha(call.script, context) : this.#compile(call.script, context.level);
    // Another shard may have the script. The command is then escalated to the coordinator, which asks all shards.
    const isElsewhere = script === NOSCRIPT_ERROR && hasOtherShards(this.#requireDependencies().shardOf);
    if (isElsewhere && context.escalate?.() === true) abortCommand();
    if ("type" in script) return script;
    const { declared, noWrites, allowsOom } = script.shebang;
    if (call.readOnly && declared && !noWrites) return call.writeError ?? DECLARES_WRITES;
    if (context.isOverCeiling === true && declared && !noWrites && !allowsOom) return OOM;
    const reply = this.#runTraced(script, context, slot, call, call.readOnly || noWrites);
    const text = bySha ? undefined : call.script;
    if (!this.#isRead) this.#uses.push({ sha: script.sha, text });
    else if (text !== undefined) this.#cacheReadOnlyText(script.sha, text);
    return reply;
  }

  /**
   * A call is charged for restoring the library's memory image, but not for building it. A node builds each image only
   * once, and FUNCTION LOAD has been charged for that.
   */
  #runFunction(context: CommandContext, slot: Slot, call: ScriptCall): Reply {
    const libraries = this.libraries.read(slot);
    if (libraries === undefined || !context.charge(call.script.length)) abortCommand();
    const location =
      call.script.length > LIBRARY_IMAGE_BYTES_MAX ? undefined : libraries.find(context.latin1(call.script));
    if (location === undefined) return NO_FUNCTION;
    const { library, index } = location;
    const { flags } = library.functions[index] as LibraryFunction;
    const noWrites = (flags & NO_WRITES_FLAG) !== 0;
    if (call.readOnly && !noWrites) return call.writeError ?? DECLARES_WRITES;
    if (context.isOverCeiling === true && !noWrites && (flags & ALLOW_OOM_FLAG) === 0) return OOM;
    const { lua, meter } = this.#requireDependencies();
    const image = lua.at(context.level).imageOf(library, libraries, meter);
    if (!context.charge(Math.floor(image.length / IMAGE_BYTES_PER_WORK_BYTE))) abortCommand();
    return this.#runTraced({ image, index }, context, slot, call, noWrites);
  }

  examineLibrary(context: CommandContext, code: Uint8Array): Library | Reply {
    this.#runs += 1;
    const { lua, meter } = this.#requireDependencies();
    const lines: ScriptEffect[] = [];
    const log = (logLevel: number, text: Uint8Array): void => {
      if (lines.length < LIBRARY_LOG_LINES_MAX)
        lines.push({ type: "log", logLevel, text: text.slice(0, LIBRARY_LOG_LINE_BYTES_MAX) });
    };
    const { result, instructions } = lua.at(context.level).loadLibrary(code, log, meter);
    if (!context.charge(code.length + instructions * INSTRUCTION_WORK_BYTES)) abortCommand();
    this.#effects.push(...lines);
    return "type" in result ? result : result.library;
  }

  #runTraced(program: Program, context: CommandContext, slot: Slot, call: ScriptCall, readOnly: boolean): Reply {
    const trace = this.#requireDependencies().isTracing?.() === true ? new ScriptCalls() : undefined;
    const reply = this.#execute(program, new Overlay(context, "script"), slot, call, readOnly, trace);
    return withScriptCalls(reply, trace);
  }

  #execute(
    program: Program | CompiledScript,
    overlay: Overlay,
    slot: Slot,
    call: ScriptCall,
    readOnly: boolean,
    trace: ScriptCalls | undefined,
  ): Reply {
    const calls = this.#calls;
    const { lua, meter } = this.#requireDependencies();
    const runtime = lua.at(overlay.level);
    const { instance, instructionsMax, stopErrors } = runtime;
    const budget = Math.min(instructionsMax, Math.floor(overlay.workLeft / INSTRUCTION_WORK_BYTES));
    const timeUs = this.#timeFor(overlay);
    calls.begin(
      {
        context: overlay,
        slot,
        shardOf: this.#requireDependencies().shardOf,
        readOnly,
        writeError: call.writeError,
        pagedScans: call.pagedScans === true,
        refusesGrowth: overlay.isOverCeiling && "shebang" in program && !program.shebang.declared,
        isRead: this.#isRead,
        missesMax: this.#missesMax,
        user: this.#userOf(call.rules),
        timeUs,
        instance,
        trace,
      },
      budget,
    );
    try {
      const result = runtime.run(
        program,
        call.keys,
        call.args,
        this.#seedFor(overlay),
        calls.capBudget(),
        calls,
        meter,
      );
      if (result === "budget") calls.onBudgetExhausted();
      if (calls.missedCalls > 0) abortCommand();
      if (result === "budget" && budget < instructionsMax) {
        // The budget came from the command's work limit, not from the script's instruction limit. Exceeding that limit
        // makes the command fail with the usual error.
        overlay.charge(overlay.workLeft + 1);
        abortCommand();
      }
      if (typeof result === "string") {
        // Charge the instructions of the stopped script. Otherwise a transaction could contain any number of scripts
        // that each run until their limit.
        if (rulesAt(overlay.level).chargesForStoppedScripts) calls.charge(0);
        return stopErrors[result];
      }
      calls.charge(result.length);
      if (overlay.replyBytesMax > LEVEL_2_REPLY_BYTES_MAX && !isParsable(result)) return REPLY_TOO_LARGE;
      const reply = parseScriptReply(result);
      overlay.commit();
      if (calls.hasReadTime && timeUs !== undefined) this.#timeUs = timeUs;
      for (const effect of calls.effects) this.#effects.push(effect);
      return withoutReservedPrefix(reply, rulesAt(overlay.level), call.writeError);
    } finally {
      calls.end();
    }
  }

  #timeFor({ nowMs, level }: CommandContext): number | undefined {
    if (!rulesAt(level).givesScriptsDistinctTimes) return undefined;
    return this.#isRead ? this.clock.nextForRead(nowMs) : this.clock.next(nowMs, this.#timeUs);
  }

  /**
   * Returns the seed of `math.random`, which differs from script to script. A logged script gets the same seed on every
   * replica, derived from the `version` that is unique to its command. A read has no version of its own.
   */
  #seedFor({ version, pages }: CommandContext): number {
    if (this.#isRead) return pages.random() * 2 ** 32;
    return (Math.imul(version % 2 ** 32, 0x9e3779b1) ^ Math.imul(this.#runs, 0x85ebca6b)) >>> 0;
  }

  #findBySha(name: Uint8Array, context: CommandContext): CompiledScript | Reply {
    if (name.length !== SHA_BYTES) return NOSCRIPT_ERROR;
    const sha = context.latin1(name).toLowerCase();
    const text = this.#texts.get(sha) ?? this.#suppliedText(sha);
    if (text === undefined) return NOSCRIPT_ERROR;
    return this.#requireDependencies().lua.at(context.level).cached(sha) ?? this.#compile(text, context.level);
  }

  /** Returns a source supplied earlier by this command or, for a read, by an earlier read on this node. */
  #suppliedText(sha: string): Uint8Array | undefined {
    return (
      this.#uses.find((used) => used.sha === sha)?.text ?? (this.#isRead ? this.#readOnlyTexts.get(sha) : undefined)
    );
  }

  #cacheReadOnlyText(sha: string, text: Uint8Array): void {
    if (text.length > READ_ONLY_TEXT_BYTES_MAX || this.#readOnlyTexts.has(sha)) return;
    const [oldest] = this.#readOnlyTexts.keys();
    if (this.#readOnlyTexts.size >= READ_ONLY_TEXTS_MAX) this.#readOnlyTexts.delete(oldest as string);
    this.#readOnlyTexts.set(sha, text.slice());
  }

  #userOf(rules: string | undefined): User | undefined {
    if (rules === undefined) return undefined;
    if (this.#user?.rules !== rules) this.#user = parseScriptUser(rules);
    return this.#user;
  }

  load(text: Uint8Array, level: Level): Reply {
    const script = this.#compile(text, level);
    if ("type" in script) return script;
    return this.#texts.pin(script.sha, text) ? bulk(utf8Bytes(script.sha)) : SCRIPTS_FULL;
  }

  list(after: Uint8Array | undefined): Reply {
    const scripts = this.#texts.pinnedAfter(after === undefined ? "" : latin1(after).toLowerCase(), SCRIPT_LIST_BYTES);
    return array(scripts.flatMap(([sha, text]) => [bulk(utf8Bytes(sha)), bulk(text)]));
  }

  textOf(name: Uint8Array): Uint8Array | undefined {
    return name.length === SHA_BYTES ? this.#texts.get(latin1(name).toLowerCase()) : undefined;
  }

  clear(): void {
    this.#readOnlyTexts.clear();
    this.#texts.clear();
  }
}
