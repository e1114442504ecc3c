import type { Level, Slot } from "../../base/index.ts";
import type { Row, RowKind, RowMetadata, ScannedKey } from "../../storage/store/index.ts";
import type { CostEstimate, TransactionCosts } from "./cost-types.ts";
import type { EventRecorder, EventRule, Presence } from "./events/types.ts";
import type { FamilyName } from "./families.ts";
import type { ChannelSpec, DerivedKeys, KeyPositions, KeySpec, KeyUse } from "./key-specs.ts";
import type { Library, LibraryStore } from "./libraries.ts";
import type { Reply } from "./reply-types.ts";
import type { CollectionPages, DatabaseChanges, KeyHistory, RowChange, RowEdit } from "./row-access.ts";

export * from "./cost-types.ts";
export * from "./key-specs.ts";
export * from "./reply-types.ts";
export * from "./row-access.ts";

/**
 * A handler returns this if it needs a row that is not in memory, or if it has exceeded its work limit. The handler
 * must not have changed anything. The caller fetches the missing rows and runs the command again.
 */
export const ABORTED: unique symbol = Symbol("cache miss");

/** A handler's view of its shard. Handlers run synchronously, one at a time. */
export interface CommandContext {
  /** The log time, which is the same on every replica. Handlers must never read a clock. */
  readonly nowMs: number;
  /** The version to store in the rows that this command writes. */
  readonly version: number;
  /** The format level whose rules apply to this command. */
  readonly level: Level;
  /**
   * Returns the key's row, null if the key is missing or expired, or undefined if the row is not in memory. With
   * `toChange`, the caller promises that it will put the payload neither into a reply nor into another row.
   */
  get(slot: Slot, key: Uint8Array, isForUpdate?: boolean): Row | null | undefined;
  /**
   * Payloads that earlier commands of the same transaction created and that nothing else refers to. These may be
   * changed in place. All other payloads are immutable and must be copied.
   */
  readonly mutablePayloads?: Set<Uint8Array>;
  /** Works like `get`, but returns only the metadata, which can be in memory when the value is not. */
  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined;
  /**
   * Estimates how often the key was accessed recently. Returns undefined in a write, whose reply must be deterministic.
   */
  accessCountOf(key: Uint8Array): number | undefined;
  /**
   * Returns whether the key exists, or undefined if that is unknown. For most keys, the key index answers this without
   * a disk read. Use it in commands that only replace or delete a key.
   */
  exists(slot: Slot, key: Uint8Array): boolean | undefined;
  /**
   * Writes a row. Only write commands may call this, and only after every row that they depend on was found in memory.
   * If the key held a different collection before, that collection's pages are freed.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  /**
   * Edits in place the row of a collection that `get` has just returned. This method is undefined inside transactions
   * and scripts, which buffer their writes.
   */
  editRow?(slot: Slot, key: Uint8Array, edit: RowEdit): void;
  /** Deletes a key and returns whether it existed. The caller must have looked the key up first. */
  delete(slot: Slot, key: Uint8Array): boolean;
  /**
   * Applies several puts and deletes together. A collection that moves from one of the keys to another keeps its pages.
   */
  change(changes: readonly RowChange[]): void;
  /**
   * Returns true if a hash field with this expiry has not expired yet; 0 means no TTL. As for keys, expiry is decided
   * by log time, and in a read also by the leader's clock.
   */
  isUnexpired(expiresAtMs: number): boolean;
  readonly pages: CollectionPages;
  latin1(bytes: Uint8Array): string;
  /** Translates the command's slot into the same slot of another database, given by the number that clients use. */
  slotIn(database: number, slot: Slot): Slot;
  /**
   * The log position of the last SWAPDB that moved the slot's database, comparable with row versions. It is 0 below
   * level 3.
   */
  lastSwapOf(slot: Slot): number;
  /**
   * The offset that WATCH adds to the row versions of a slot. It changes when the slot moves, because versions are
   * positions in one shard's log and cannot be compared across shards.
   */
  versionOffsetOf?(slot: Slot): number;
  /**
   * Charges the command for work that it is about to do, in bytes scanned or the equivalent. Row lookups are charged
   * automatically. If this returns false, the work limit is exceeded and the handler must return `ABORTED`.
   */
  charge(bytes: number): boolean;
  /**
   * Charges the command for memory that it holds until it ends, or credits it if `bytes` is negative. If that exceeds
   * the limit, the next `charge` returns false. Contexts without a memory limit lack this method.
   */
  chargeBuffered?(bytes: number): void;
  /**
   * Returns the length of a key's payload, 0 for a missing key, or undefined if its metadata is not in memory. This
   * does not count as an access to the key.
   */
  lengthOf(slot: Slot, key: Uint8Array): number | undefined;
  /** Undefined unless this replica sends the command's keyspace notifications. */
  readonly events?: EventRecorder | undefined;
  /** For `events`. It charges nothing and fetches nothing, and returns undefined if the row is not in memory. */
  presenceOf?(slot: Slot, key: Uint8Array): Presence | undefined;
  /** The remaining budget of `charge`. */
  readonly workLeft: number;
  /** The maximum size of the reply, as measured by `replyBytes`. */
  readonly replyBytesMax: number;
  readonly scripts: Scripts;
  /** Only the coordinator has this, because it can lock all shards. */
  readonly databases?: DatabaseChanges | undefined;
  /**
   * Ends the command without effect, so that its node sends it to the coordinator. If this returns true, the handler
   * must return `ABORTED`. It returns false below level 3, where there is no coordinator.
   */
  escalate?(): boolean;
  readonly slices?: TransactionSlices | undefined;
  /**
   * Undefined inside a transaction or a script, and on the coordinator. It is not replicated, so only reads may use it.
   */
  readonly history?: KeyHistory | undefined;
  /**
   * Returns all keys that this shard has in the slot's database, in the same order on every replica. Only writes may
   * call this. Returns undefined if the keys are not in memory.
   */
  keysOf(slot: Slot): readonly ScannedKey[] | undefined;
  /** Returns the number of those keys, including expired keys that have not been deleted yet. */
  keyCount(slot: Slot): number | undefined;
}

/** A context that buffers the writes of a transaction and shows them to its later commands. */
export interface TransactionRows extends CommandContext {
  readonly changes: Iterable<RowChange>;
  /** Applies the buffered writes to the underlying context. */
  commit(): void;
}

/** The state of a transaction between two time slices. */
export interface TransactionProgress {
  readonly rows: TransactionRows;
  readonly items: Reply[];
  /** The total size of the replies in `items`. */
  bytes: number;
  /** The number of objects that they consist of. */
  objects: number;
  /** True if no command has missed a row so far. */
  isComplete: boolean;
  /** The next command to run. `left` yields the commands after it. */
  next: IteratorResult<QueuedCommand, void> | undefined;
  readonly remaining: Iterator<QueuedCommand, void>;
}

/** Lets a long transaction, or a command with `runsInSlices`, run in several time slices. */
export interface TransactionSlices {
  /** The rest of a command with `runsInSlices`. Undefined until it has been suspended for the first time. */
  steps: Generator<void, Reply, void> | undefined;
  /** Undefined until the transaction has been suspended for the first time. */
  progress: TransactionProgress | undefined;
  /** True if the last time slice ended before the transaction did. */
  readonly isSuspended: boolean;
  /**
   * Call before each command. If it returns true, the time slice is over and the handler must return `ABORTED`.
   */
  shouldSuspend(workLeft: number): boolean;
  /** Call before committing. If it returns false, rows have been evicted and the handler must return `ABORTED`. */
  mayCommit(changes: Iterable<RowChange>): boolean;
}

/** A script and its inputs. */
export interface ScriptCall {
  /** The text of the script, its SHA-1 in hex, or the name of a function. */
  readonly script: Uint8Array;
  readonly source: "text" | "sha" | "function";
  /** True for the _RO commands, whose scripts must not write. */
  readonly readOnly: boolean;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** The ACL rules of a restricted user, without passwords. Undefined if the user may do everything. */
  readonly rules: string | undefined;
}

/** The script engine and script cache of a shard. `scripting/` implements this interface. */
export interface Scripts {
  /** Runs a script in the context of the command that carries it. */
  run(context: CommandContext, slot: Slot, call: ScriptCall): Reply | typeof ABORTED;
  /** Caches a script until `clear` is called. Returns its SHA-1, or a compilation error. */
  load(text: Uint8Array, level: Level): Reply;
  textOf(sha: Uint8Array): Uint8Array | undefined;
  /** Returns a batch of the scripts cached by `load`, each after its SHA-1. The batch starts after the given SHA-1. */
  list(after: Uint8Array | undefined): Reply;
  clear(): void;
  readonly libraries: LibraryStore;
  /** Runs the top level of a library to find its functions, and stores nothing. */
  examineLibrary(context: CommandContext, code: Uint8Array): Library | Reply | typeof ABORTED;
}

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
  readonly kind: RowKind;
  readonly keys: readonly Uint8Array[];
  /** For streams, the condition that each key must meet (see `streams/blocking.ts`). */
  readonly keyConditions?: readonly Uint8Array[];
  /** 0 means no timeout. */
  readonly timeoutMs: number;
  /** The maximum number of elements that the command takes. */
  readonly countMax: number;
  /**
   * Returns the arguments with which the command takes up to `countMax` elements from `keys[at]` alone. The remaining
   * elements have been promised to other blocked clients.
   */
  readonly from: (at: number, countMax: number) => readonly Uint8Array[];
  /**
   * A read that runs once before the command blocks. `then` uses its reply to rewrite the arguments, for example to
   * replace `$` in XREAD by the stream's last ID.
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
}

/** The commands of an EXEC, in order. */
export interface TransactionBody extends Iterable<QueuedCommand> {
  /** Caches the result of `costsIn`, which is needed several times and is slow for thousands of commands. */
  costs?: TransactionCosts;
}

/**
 * Executes a command on a shard. `args` excludes the command name, and its views are valid only during the call. The
 * caller has checked that all keys belong to `slot`, or to its shard if `slot` allows several slots.
 */
export type Handler = (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Reply | typeof ABORTED;

/**
 * Everything that the server knows about one command. Specs are created only by the functions of `define.ts`. COMMAND,
 * the ACL categories and the command reference are all derived from them.
 */
export interface CommandSpec {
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
  /**
   * Identifies the command in log entries and in messages between nodes, so it must never be changed or reused. It is 0
   * for commands that the client's node handles itself.
   */
  readonly opcode: number;
  /** The lowest format level whose entries may contain the opcode. A replica of an older release would stop at it. */
  readonly level: Level;
  /** Replaces `level` for a command whose arguments determine the format level. */
  readonly levelWith?: (args: readonly Uint8Array[]) => Level;
  /** The number of arguments including the name, as in Redis. A negative arity -N means at least N. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /**
   * The flags that COMMAND reports, if they differ from `flags`. sherd treats EVAL as a write, but Redis reports no
   * such flag, because only running a script shows whether it writes.
   */
  readonly shownFlags?: readonly string[];
  /** ACL categories in addition to those implied by the family and the flags. Subcommands inherit them. */
  readonly aclCategories: readonly `@${string}`[];
  readonly keys: KeyPositions;
  /** Returns all keys of a command whose keys have no fixed positions. It takes precedence over `keys`. */
  readonly keysIn?: (args: readonly Uint8Array[]) => readonly Uint8Array[];
  /** Describes `keysIn` to clients: the position of the `numkeys` argument. */
  readonly keyCount?: number;
  /**
   * Describes `keysIn` to clients: the keys are the first half of the arguments after the keyword `word`, which is
   * searched for from position `from`.
   */
  readonly keyWord?: { readonly word: string; readonly from: number };
  /** Describes `keysIn` to clients where `keyCount` and `keyWord` cannot. */
  readonly keySpecs?: readonly KeySpec[];
  /** Returns the keys that the command reads but cannot declare. The arguments must have passed `check`. */
  readonly derivedKeysIn?: (args: readonly Uint8Array[]) => readonly DerivedKeys[];
  /** How the command uses each key, in order. The last item applies to all remaining keys. */
  readonly keyUses: readonly KeyUse[];
  /** True if the command may access keys that it does not declare, as a script does. */
  readonly hasUndeclaredKeys?: boolean;
  readonly channels?: ChannelSpec;
  /** The types that a successful reply can have. It is empty for commands without keys. */
  readonly replies: readonly ReplyType[];
  /** By default, a command is assumed to read the whole values of all its keys. */
  readonly cost: CostEstimate;
  /** Redis' command tips, which tell cluster clients how to route the command (see `tips.ts`). */
  readonly tips?: readonly string[];
  /** The subcommands of a container such as CLUSTER. The first argument selects one. */
  readonly subcommands?: readonly CommandSpec[];
  /** Returns the commands inside a transaction, in order. Only the internal EXEC commands have this. */
  readonly commandsIn?: (args: readonly Uint8Array[]) => TransactionBody;
  /**
   * Makes this a blocking command. `run` never blocks: it returns null if there is no data, and the client's node then
   * waits for what this function describes. It returns undefined if the command does not block with these arguments.
   */
  readonly blocks?: (args: readonly Uint8Array[], level?: Level) => BlockingRequest | undefined;
  /** True for a command without an opcode whose reply may be asynchronous. It cannot be queued in a transaction. */
  readonly waits?: boolean;
  /**
   * Returns an error for arguments that are invalid in every state, before the command is replicated. Arguments that it
   * accepts enter the log and must keep their meaning for ever, so it must reject options that are not implemented yet.
   */
  readonly check?: (args: readonly Uint8Array[]) => Reply | undefined;
  /**
   * A stricter check that replaces `check` from format level 3 on. Scripts in older entries must still see the errors
   * of `check`.
   */
  readonly checkFromLevel3?: (args: readonly Uint8Array[]) => Reply | undefined;
  /**
   * Replaces `check` below format level 3, for a command whose limits were lower there. A command that it refuses needs
   * level 3.
   */
  readonly checkBelowLevel3?: (args: readonly Uint8Array[]) => Reply | undefined;
  readonly run?: Handler;
  /** The command's keyspace events. Scripts and transactions have none of their own. */
  readonly events?: EventRule;
  /**
   * True if the reply holds no references into page memory. Replies are sent later, so otherwise the next write must
   * copy the pages that this command read.
   */
  readonly isReplySelfContained?: boolean;
  /**
   * True for a write that can pause, through `CommandContext.slices`, until it makes its first change. In a transaction, in
   * a script and on the coordinator it runs in one piece.
   */
  readonly runsInSlices?: boolean;
  /** True if the command works on a collection: a hash, list, set, sorted set or stream. */
  readonly isOnCollection?: boolean;
}

export type HandlerResult = Reply | typeof ABORTED;
