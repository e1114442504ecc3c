/**
 * The central types of this folder: `Handler`, which executes a command; `CommandContext`, through which a handler
 * reads and writes its shard; and `CommandSpec`, which describes a command to the rest of the server.
 */

import { type Level, type Rules, type Slot, type Steps } from "../../base/index.ts";
import type { RowKind } from "../../storage/store/index.ts";
import type { Library, LibraryStore } from "./families/scripting/libraries.ts";
import type { EventRecorder, EventRule } from "./machinery/events/types.ts";
import type { CostEstimate, TransactionCosts } from "./machinery/limits/cost-types.ts";
import type { WorkLimits } from "./machinery/limits/work-limits.ts";
import type { Reply } from "./machinery/replies/reply-types.ts";
import {
  type CollectionPages,
  type DatabaseChanges,
  type ExpirySuspension,
  type Fencing,
  type KeyHistory,
  type PopObserver,
  type RowAccess,
  type RowChange,
} from "./machinery/runtime/row-access.ts";
import type { FamilyName } from "./machinery/spec/families.ts";
import type { ChannelSpec, DerivedKeys, KeyPositions, KeySpec, KeyUse } from "./machinery/spec/key-specs.ts";

export * from "./machinery/limits/cost-types.ts";
export * from "./machinery/limits/work-limits.ts";
export * from "./machinery/replies/reply-types.ts";
export * from "./machinery/runtime/row-access.ts";
export * from "./machinery/spec/key-specs.ts";

/**
 * Executes a command on a shard. Handlers are synchronous, and run one at a time.
 *
 * `slot` is the hash slot of the command's first key. Its upper bits also hold the database number, and a flag that
 * says whether the other keys may be in other slots (`base/slots.ts`). A handler passes it to the context unchanged,
 * whichever key it accesses. `args` excludes the command name, and its bytes are valid only during the call.
 *
 * A handler that cannot finish now calls `abortCommand`, which throws. Call handlers through `runHandler`.
 */
export type Handler = (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Reply;

export type RunResult = Reply | typeof ABORTED;

/**
 * `runHandler` returns this instead of a reply if the command has aborted. It has changed nothing. The context has
 * recorded the reason, which decides what happens next:
 * - A row is not in memory. The row is fetched, and the command runs again. After repeated restarts, lookups may wait
 *   for the disk instead (`RestartTracker`).
 * - The command has exceeded a limit (`WorkLimits`). The client gets an error.
 * - A key is locked or in another shard. The command is sent to the coordinator (see `escalate`).
 * - The command has used up its time slice, and continues later (`TransactionSlices`).
 */
export const ABORTED: unique symbol = Symbol("aborted");

/**
 * A handler's view of its shard. The state machine implements it on the store. Transactions and scripts use `Overlay`,
 * which buffers their writes. The coordinator, which runs commands whose keys are in several shards, implements it on
 * the rows that it has fetched.
 */
export interface CommandContext extends RowAccess, WorkLimits {
  /**
   * The current time for the command. In a write it is log time, the highest leader timestamp in the applied entries,
   * which is the same on every replica. In a read it is the leader's clock, or log time if that is later. Handlers must
   * never read a clock themselves.
   */
  readonly nowMs: number;
  /** The version to store in the rows that the command writes. WATCH compares versions to detect writes. */
  readonly version: number;
  /** The format level whose rules apply to the command. An old log entry is always applied by its own level's rules. */
  readonly level: Level;
  readonly pages: CollectionPages;
  readonly scripts: Scripts;
  /** True if a script has called the command. */
  readonly isScript?: boolean;
  /**
   * Returns true if a hash field with this expiry time has not expired. 0 means no TTL. A read must use this instead of
   * comparing times itself: if the field has expired only by the leader's clock, the context holds the reply back until
   * log time has caught up.
   */
  isUnexpired(expiresAtMs: number, slot: Slot): boolean;
  /**
   * Expiry times up to this one have passed in the slot's database. It is `nowMs`, or 0 while expiry is suspended there.
   * A read on a standby gets `nowMs` even then.
   * Handlers must compare expiry times with this, and use `nowMs` only to convert relative TTLs.
   */
  expiryCutoffMs(slot: Slot): number;
  /** Suspends and resumes expiry. Only the coordinator has this, outside transactions and scripts. */
  readonly suspension?: ExpirySuspension | undefined;
  /** Sets and lifts the write fence. It is available like `suspension`. */
  readonly fencing?: Fencing | undefined;
  /** Converts bytes to a string with one character per byte, using the platform's fast conversion. */
  latin1(bytes: Uint8Array): string;
  /** Records the command's keyspace notifications. Undefined unless this replica sends them. */
  readonly events?: EventRecorder | undefined;
  /** Learns of each element that is popped from a list or sorted set. Undefined unless the shard has had cache misses. */
  readonly pops?: PopObserver | undefined;
  /** Clears or swaps whole databases. Only the coordinator has this, because only it can lock all shards. */
  readonly databases?: DatabaseChanges | undefined;
  /** Only the coordinator has this, because the replicas of a shard would get different counts. */
  readonly subscribers?: SubscriberCounts | undefined;
  /**
   * Gives the command up, so that the client's node sends it to the coordinator. If this returns true, the handler must
   * abort. It returns false below format level 3, where there is no coordinator.
   */
  escalate?(): boolean;
  /**
   * The work that scripts may still do in a *speculative* run, which is one that may have seen wrong data, because of a
   * cache miss or a guess. It is infinite in any other run. It depends on the cache, so it must not affect a result.
   */
  speculativeWorkLeft?(): number;
  /** Gives up a speculative run, so that the command runs again after a fetch. The handler must abort. */
  abandonSpeculation?(): void;
  /** Reports that a transaction or script has buffered its first change of some key. */
  noteBufferedKey?(): void;
  /** A transaction that commits reports the lookups of its reads, for `keyspace_hits` and `keyspace_misses`. */
  setLookupCounts?(hits: number, misses: number): void;
  /**
   * A script calls this before each command with the flag `denyoom`. If it returns false, the disk is nearly full, and
   * the handler must abort.
   */
  requireDiskSpace?(): boolean;
  /** The cluster's data exceeded `max-data-size` when the leader accepted the command. This restricts its scripts. */
  readonly isOverCeiling?: boolean | undefined;
  /** Undefined if the command must run without a pause. */
  readonly slices?: TransactionSlices | undefined;
  /**
   * Undefined inside a transaction or script, and on the coordinator. It is not replicated, so only reads may use it.
   */
  readonly history?: KeyHistory | undefined;
}

/** The subscriptions to count, and a channel's name in latin1. Only PUBLISH counts the matching patterns too. */
export type SubscriberQuery = readonly [kind: "channel" | "channelAndPatterns" | "shardChannel", channel: string];

export interface SubscriberCounts {
  /** Returns the count over all nodes. Aborts the command if it has asked for too many channels. */
  countOf(query: SubscriberQuery): number;
}

/**
 * Everything that the server knows about one command. `machinery/spec/define.ts` creates a spec from the command's
 * declaration. COMMAND, the ACL categories and the command reference are all derived from the specs.
 */
export interface CommandSpec {
  // --- Documentation

  /** In lower case. A subcommand is named `container|subcommand`. */
  readonly name: string;
  readonly family: FamilyName | "internal";
  /** In the notation of Redis' command reference: `[optional]`, `<one | other>`, `[repeated ...]`. */
  readonly syntax: string;
  /** One or two sentences for the command reference, COMMAND DOCS and HELP. */
  readonly summary: string;
  /** The Redis version that introduced the command. Empty for sherd's own commands. */
  readonly since: string;
  /** The time complexity in sherd, which can differ from that in Redis. */
  readonly complexity?: string;

  // --- Replication

  /**
   * Identifies the command in log entries and in messages between nodes, so it must never be changed or reused. It is 0
   * for a command that never runs on a shard, such as PING.
   */
  readonly opcode: number;
  /**
   * The format level that introduced the command. The command enters a shard's log only when the shard has reached that
   * level, because a replica of the last release could not apply it. Scripts of a lower level cannot call it.
   */
  readonly level: Level;

  // --- Arguments, flags and keys

  /** The number of arguments including the name, as in Redis. A negative arity -N means at least N. */
  readonly arity: number;
  /** Redis' command flags. A command with an opcode and the flag "write" is replicated through the shard's log. */
  readonly flags: readonly CommandFlag[];
  /**
   * The flags that COMMAND reports, if they differ from `flags`. sherd treats EVAL as a write, but Redis reports no
   * such flag, because only running a script shows whether it writes.
   */
  readonly shownFlags?: readonly string[];
  /** ACL categories in addition to those implied by the family and the flags. Subcommands inherit them. */
  readonly aclCategories: readonly `@${string}`[];
  /**
   * For one of sherd's own commands, the name of the Redis command whose work it does. A user who may not run that
   * command may run this one only if a rule grants it by name. Subcommands inherit this.
   */
  readonly variantOf?: string;
  readonly keys: KeyPositions;
  /**
   * Returns all keys of a command whose keys have no fixed positions. It takes precedence over `keys`. COMMAND INFO
   * cannot show a function, so one of the next three fields must describe the same keys.
   */
  readonly keysIn?: (args: readonly Uint8Array[]) => readonly Uint8Array[];
  /** The keys follow a `numkeys` argument at this position. */
  readonly numkeysAt?: number;
  /**
   * The keys are the first half of the arguments after `word`, as in XREAD. The search for `word` starts at position
   * `from`.
   */
  readonly keysAfterKeyword?: { readonly word: string; readonly from: number };
  /** The key specifications, for any other arrangement of keys. */
  readonly keySpecs?: readonly KeySpec[];
  /**
   * Returns the prefixes of keys whose names come from stored data, as with SORT's patterns. The arguments must have
   * passed `check`.
   */
  readonly derivedKeysIn?: (args: readonly Uint8Array[]) => readonly DerivedKeys[];
  /** How the command uses each key, in order. The last item applies to all remaining keys. */
  readonly keyUses: readonly KeyUse[];
  /** True if the command may access keys that it does not declare, as a script does. */
  readonly hasUndeclaredKeys?: boolean;
  readonly channels?: ChannelSpec;

  // --- Validation and execution

  /**
   * The types that a successful reply can have. Tests verify them. The list is empty for a command without keys.
   */
  readonly replies: readonly ReplyType[];
  /** An estimate for admission control. By default, a command is assumed to read the whole values of all its keys. */
  readonly cost: CostEstimate;
  /** Every `ShardCommand` must declare this. Other commands are "long" by default, and so keep their own paths. */
  readonly duration: Duration;
  /** Redis' command tips, which tell cluster clients how to route the command (see `machinery/spec/tips.ts`). */
  readonly tips?: readonly string[];
  /** The subcommands of a container such as CLUSTER. The first argument selects one. */
  readonly subcommands?: readonly CommandSpec[];
  /** Returns the commands inside a transaction, in order. Only the internal EXEC commands have this. */
  readonly commandsIn?: (args: readonly Uint8Array[]) => TransactionBody;
  /**
   * Makes this a blocking command. Its handler never blocks, but replies with null if there is no data. The client's
   * node then waits as this function describes, and sends the command again. The function returns undefined if the
   * command does not block with these arguments.
   */
  readonly blocks?: (args: readonly Uint8Array[], level?: Level) => BlockingRequest | undefined;
  /** True for a local command whose handler may return an `AsyncReply`. It cannot be queued in a transaction. */
  readonly repliesAsync?: boolean;
  /**
   * Validates the arguments before the command is replicated, and returns an error if they are invalid whatever the
   * data. Accepted arguments enter the log and must keep their meaning for ever, so this must also reject options that
   * are not implemented yet.
   *
   * Scripts see these errors, so the result for a released level never changes: a new option or a stricter check must
   * depend on `rules`. A write stays out of the log until the shard has a level whose rules accept it. `run` may still
   * get arguments that only a lower level accepts.
   */
  readonly check?: (args: readonly Uint8Array[], rules: Rules) => Reply | undefined;
  /** The handler of a command with an opcode. */
  readonly run?: Handler;
  /** Derives the command's keyspace notifications. Scripts and transactions have none of their own. */
  readonly events?: EventRule;
  /**
   * True for a command whose handler may run in steps, and pause between them (`machinery/runtime/steps.ts`). In a
   * script, on the coordinator and normally in a transaction, it still runs without a pause.
   */
  readonly runsInSlices?: boolean;
  /** Such a command pauses in a transaction too. It must abort by itself if it has had a cache miss before a pause. */
  readonly pausesInTransaction?: boolean;
  /** True if the command only inspects its keys, and so does not reset their idle times, as in Redis. */
  readonly keepsIdleTime?: boolean;
  /** True for a read that reports how a replica holds a key. Replicas need not agree on that, so it is not logged. */
  readonly describesReplica?: boolean;
  /** True if the command works on a collection: a hash, list, set, sorted set or stream. */
  readonly isOnCollection?: boolean;
}

/**
 * Says whether a command may be long, and thus which paths it may take in a pipeline (docs/inside/reads.md).
 * - "long": its work can grow with the stored data, however short its arguments are. It joins other requests at the
 *   coordinator only within limits, because it would delay all cross-shard requests there.
 * - "short": it touches only the strings or elements that its arguments name, or a few more.
 * - "lookup": a short read that may be logged from format level 4 on, while others need level 9. No command joins
 *   this set, which is part of the log's format.
 * - "script": only its earlier runs can tell.
 * - A function: it is long or short depending on its arguments.
 */
export type Duration = "lookup" | "short" | "long" | "script" | IsLong;

/** It must not throw: in a transaction, the arguments may be invalid. */
export type IsLong = (args: readonly Uint8Array[]) => boolean;

export type CommandFlag =
  | "write"
  | "readonly"
  | "denyoom"
  | "fast"
  | "admin"
  | "loading"
  | "stale"
  | "noscript"
  | "skip_slowlog"
  | "no_auth"
  | "allow_busy"
  | "blocking"
  | "pubsub";

export type ReplyType = Exclude<Reply["type"], "error">;

/** Describes what a blocking command waits for. */
export interface BlockingRequest {
  /** The type of value that the command takes elements from. */
  readonly kind: RowKind;
  readonly keys: readonly Uint8Array[];
  /** For streams, the condition that each key must meet (see `families/streams/blocking.ts`). */
  readonly keyConditions?: readonly Uint8Array[];
  /** 0 means no timeout. */
  readonly timeoutMs: number;
  /** The maximum number of elements that the command takes. */
  readonly countMax: number;
  /**
   * Returns the arguments with which the command takes at most `countMax` elements from `keys[at]`, and none from its
   * other keys. The node sends these once that key has data. Further elements may be meant for other blocked clients.
   */
  readonly from: (at: number, countMax: number) => readonly Uint8Array[];
  /**
   * A read that runs once before the command blocks. `then` receives its reply and returns the command's new arguments.
   * XREAD uses this to replace `$` with the stream's last ID.
   */
  readonly before?: {
    readonly spec: CommandSpec;
    readonly args: readonly Uint8Array[];
    readonly then: (reply: Reply) => readonly Uint8Array[];
  };
}

/** One command of a transaction. */
export interface QueuedCommand {
  /** The default is the database of the transaction. */
  readonly database?: number;
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  /** It has the limits of a logged read. A script that may write keeps its own limits, but must not publish. */
  readonly isBounded?: true;
}

/** The commands of an EXEC, in order. */
export interface TransactionBody extends Iterable<QueuedCommand> {
  /** The number of commands. */
  readonly length: number;
  /** Caches the result of `costsIn`, which is needed several times and is slow for thousands of commands. */
  costs?: TransactionCosts;
}

/** A context that buffers the writes of a transaction and shows them to its later commands. */
export interface TransactionRows extends CommandContext {
  readonly changes: Iterable<RowChange>;
  /** While this is set, lookups count as keyspace hits and misses. */
  countsLookups: boolean;
  /** Set while a command with `pausesInTransaction` runs. */
  slices: TransactionSlices | undefined;
  /** Returns steps that do most of the work of a large `commit`, and change nothing. No write may follow them. */
  prepareCommit(): Steps | undefined;
  /** Applies the buffered writes to the underlying context. */
  commit(): void;
}

/**
 * Lets a long transaction, or a command with `runsInSlices`, pause so that the node's event loop can do other work. The
 * handler stores its progress here and aborts. It is called again for the next time slice.
 */
export interface TransactionSlices {
  /** The progress of a command with `runsInSlices`. Undefined until its first pause. */
  steps: Generator<void, Reply, void> | undefined;
  /** The progress of a transaction. Undefined until its first pause. */
  progress: TransactionProgress | undefined;
  /** True if the last time slice ended before the transaction did. */
  readonly isSuspended: boolean;
  /** Call this before each command of a transaction. If it returns true, the handler must abort to pause. */
  shouldSuspend(workLeft: number): boolean;
  /** Like `shouldSuspend`, after a step. Most of a step's work is not charged. */
  shouldSuspendAfterStep(): boolean;
  /**
   * Call this before committing. If it returns false, rows that the commit needs were evicted from the cache during a
   * pause, and the handler must abort.
   */
  mayCommit(changes: Iterable<RowChange>): boolean;
}

/** The state of a transaction between two time slices. */
export interface TransactionProgress {
  readonly rows: TransactionRows;
  /** The replies of the commands that have run. */
  readonly items: Reply[];
  /** The total size of the replies in `items`. */
  bytes: number;
  /** The size of the largest of them. */
  largestBytes: number;
  /** The part of `bytes` that comes from bounded commands. */
  boundedBytes: number;
  /** The number of objects that those replies consist of. */
  objects: number;
  /** True if all rows that the commands have needed so far were in memory. */
  isComplete: boolean;
  /** The next command to run. `remaining` yields the commands after it. */
  next: IteratorResult<QueuedCommand, void> | undefined;
  readonly remaining: Iterator<QueuedCommand, void>;
  /** The result of `rows.prepareCommit`, once all commands have run. */
  preparation: Steps | undefined;
}

/** A script and its inputs. */
export interface ScriptCall {
  /** The text of the script, its SHA-1 in hex, or the name of a function. */
  readonly script: Uint8Array;
  readonly source: "text" | "sha" | "function";
  /** Replaces the usual errors for the writes of a `readOnly` script. */
  readonly writeError?: Reply | undefined;
  /** True for the _RO commands, whose scripts must not write. */
  readonly readOnly: boolean;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** The ACL rules of a restricted user, without passwords. Undefined if the user may do everything. */
  readonly rules: string | undefined;
  /** The setting `paged-scans` of the node that has received the command. */
  readonly pagedScans?: boolean | undefined;
}

/** The script engine and script cache of a shard. `scripting/` implements this interface. */
export interface Scripts {
  /** Runs a script in the context of the command that carries it. */
  run(context: CommandContext, slot: Slot, call: ScriptCall): Reply;
  /** Whether a script of the current command has published. */
  readonly hasPublished: boolean;
  /** Caches a script until `clear` is called. Returns its SHA-1, or a compilation error. */
  load(text: Uint8Array, level: Level): Reply;
  textOf(sha: Uint8Array): Uint8Array | undefined;
  /**
   * Returns some of the scripts that `load` has cached, each preceded by its SHA-1, starting after the SHA-1 `after`.
   */
  list(after: Uint8Array | undefined): Reply;
  clear(): void;
  readonly libraries: LibraryStore;
  /** Runs the top level of a library to find its functions, and stores nothing. */
  examineLibrary(context: CommandContext, code: Uint8Array): Library | Reply;
}
