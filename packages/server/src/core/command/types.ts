import type { Level, Slot } from "../base/index.ts";
import type { FoundKey, Row, RowHead, RowKind } from "../store/index.ts";
import type { CutPage, PageEdit } from "../tree/index.ts";
import type { FamilyName } from "./families.ts";

/** An answer, before any protocol: RESP2, RESP3 and gRPC each write it in their way. */
export type Reply =
  | { readonly type: "simple"; readonly text: string }
  | { readonly type: "bulk"; readonly bytes: Uint8Array }
  /** A null: `$-1` in RESP2, `_` in RESP3. */
  | { readonly type: "nil" }
  /** A null where an array is expected: `*-1` in RESP2, `_` in RESP3. */
  | { readonly type: "nilArray" }
  /** A bigint only where a number would round: a counter has 64 bits. */
  | { readonly type: "integer"; readonly value: number | bigint }
  /** `kind` is the first word that clients parse (ERR, MOVED, CLUSTERDOWN, INDETERMINATE, ...). */
  | { readonly type: "error"; readonly kind: string; readonly text: string }
  | { readonly type: "array"; readonly items: readonly Reply[] }
  /** A flat array of pairs in RESP2. */
  | { readonly type: "map"; readonly entries: readonly (readonly [Reply, Reply])[] }
  /** An array of pairs; a flat array in RESP2. */
  | { readonly type: "pairs"; readonly entries: readonly (readonly [Reply, Reply])[] }
  /** A map; an array of pairs in RESP2. */
  | { readonly type: "named"; readonly entries: readonly (readonly [Reply, Reply])[] }
  | { readonly type: "set"; readonly items: readonly Reply[] }
  | { readonly type: "double"; readonly value: number }
  | { readonly type: "boolean"; readonly value: boolean }
  /** `format`: three letters. */
  | { readonly type: "verbatim"; readonly format: string; readonly text: string }
  /** Digits beyond 64 bits, as scripts may give them; a bulk in RESP2. */
  | { readonly type: "bigNumber"; readonly text: string }
  /** Beside the replies in RESP3; an array in RESP2. Of the connection only, as the next one. */
  | { readonly type: "push"; readonly items: readonly Reply[] }
  /** One command's replies, where each channel gets one of its own. */
  | { readonly type: "several"; readonly replies: readonly Reply[] };

export const OK: Reply = { type: "simple", text: "OK" };
export const NIL: Reply = { type: "nil" };
export const NIL_ARRAY: Reply = { type: "nilArray" };
export const ZERO: Reply = { type: "integer", value: 0 };
export const ONE: Reply = { type: "integer", value: 1 };

/** Positions as in Redis: the name is 0; last may be negative (from the end). All 0: none. */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

export const ONE_KEY = { first: 1, last: 1, step: 1 } as const;
export const TWO_KEYS = { first: 1, last: 2, step: 1 } as const;
export const ALL_KEYS = { first: 1, last: -1, step: 1 } as const;
/** One key, after the name of a subcommand. */
export const SUBCOMMAND_KEY = { first: 2, last: 2, step: 1 } as const;
export const NO_KEYS = { first: 0, last: 0, step: 0 } as const;

/** A row that the command needs is not in memory. The command has had no effect; it is run again when it is there. */
export const NOT_RESIDENT: unique symbol = Symbol("not resident");

export interface RowChange {
  readonly slot: Slot;
  readonly key: Uint8Array;
  /** Null: deleted. */
  readonly row: Row | null;
}

/** The pages of values that are larger than a row (`tree/`), each a row of its own. */
export interface ValueRows {
  /** Undefined: it is not in memory, answer NOT_RESIDENT. */
  page(slot: Slot, value: number, page: number): Uint8Array | undefined;
  /** Like `page`, but the read is not charged to the command's limits, and a page that does not exist is returned as null. */
  unmeteredPage(slot: Slot, value: number, page: number): Uint8Array | null | undefined;
  /** Null: there is none any more. As `CommandContext.put`: only when nothing can be missing any more. */
  putPage(slot: Slot, value: number, page: number, bytes: Uint8Array | null): void;
  /** The same for a small change of a page. */
  editPage(slot: Slot, value: number, edit: PageEdit): void;
  /** These belong to no value any more. They are deleted in the background, with all that hangs on them. */
  cut(slot: Slot, value: number, pages: readonly CutPage[]): void;
  /** An id that no value has had. */
  newValue(): number;
  /** Below 1; of a write the same on every replica. */
  random(): number;
  /** By which members are hashed, so that nobody can choose many that meet. */
  readonly seeds: readonly [number, number];
}

/** A change of a row's payload. */
export interface RowEdit {
  /** How long the payload was, and how long it is with the change. */
  readonly before: number;
  readonly after: number;
  /** What is written, as commands pay for it. */
  readonly bytes: number;
  /** `room` begins with the payload, and has room for what it becomes. */
  makeIn(room: Uint8Array): void;
}

/** What a command sees of a shard while it runs: synchronously, alone. */
export interface CommandContext {
  /** Log time: the same on every replica. Never the clock. */
  readonly nowMs: number;
  /** What the rows get that it writes. */
  readonly version: number;
  /** By whose rules it runs. */
  readonly level: Level;
  /**
   * The row; null: there is none (or it has expired); undefined: answer NOT_RESIDENT. `toChange`: the value is in no reply, and in no
   * other row.
   */
  get(slot: Slot, key: Uint8Array, toChange?: boolean): Row | null | undefined;
  /**
   * Values that commands of the same transaction have made and nobody else has: they may be changed in place. Of others a copy is made,
   * because rows never change.
   */
  readonly own?: Set<Uint8Array>;
  /** The same for who does not look at the value: of keys that are not among the command's `valuesOf`. */
  head(slot: Slot, key: Uint8Array): RowHead | null | undefined;
  /** About how often the key was used lately. Undefined where all replicas must answer the same. */
  usesOf(key: Uint8Array): number | undefined;
  /** Whether there is a row, for who only replaces or removes it: that is known of most keys without reading. */
  exists(slot: Slot, key: Uint8Array): boolean | undefined;
  /**
   * Writes only, and only after every row that it depends on was seen to be resident. The pages of the value that the key had
   * go, unless the row is of the same value.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  /**
   * As `put`, for a small change of a value that `get` has just found, which is no string: it is made where the row stands. Not there: changes are
   * gathered, and made later.
   */
  editRow?(slot: Slot, key: Uint8Array, edit: RowEdit): void;
  /** True when there was such a row. It must be resident. */
  delete(slot: Slot, key: Uint8Array): boolean;
  /** As `put` and `delete` of each, but a value may move from one of the keys to another: its pages stay. */
  change(changes: readonly RowChange[]): void;
  /**
   * Whether a member of a value that ends at this moment is still there: as with keys, by log time, and of a read also by its leader's
   * clock. 0: it never ends.
   */
  lives(endsAtMs: number): boolean;
  readonly values: ValueRows;
  latin1(bytes: Uint8Array): string;
  /** The slot that a command was given, in the database that clients know by this number. */
  slotIn(database: number, slot: Slot): Slot;
  /** The log position of the last SWAPDB that moved the slot's database, comparable with row versions. It is 0 below level 3. */
  lastSwapOf(slot: Slot): number;
  /**
   * It is about to look at so many bytes, or to do what takes as long, beyond finding its rows. False: that is too much just now, answer
   * NOT_RESIDENT.
   */
  walk(bytes: number): boolean;
  /** Of a row's value; 0: there is none. Undefined: not even its head is in memory. Does not count as a look-up. */
  lengthOf(slot: Slot, key: Uint8Array): number | undefined;
  /** What `walk` would still grant. */
  readonly workLeft: number;
  readonly scripts: Scripts;
  readonly parts?: TransactionParts | undefined;
  /**
   * All keys of the slot's database in the shard, in an order that is the same on every replica. Of writes only. Undefined: not in memory,
   * answer NOT_RESIDENT.
   */
  keysOf(slot: Slot): readonly FoundKey[] | undefined;
  /** How many these are, with those that have ended and are not removed yet. */
  keyCount(slot: Slot): number | undefined;
}

/** The rows as the commands of a transaction have left them so far. */
export interface TransactionRows extends CommandContext {
  readonly changes: Iterable<RowChange>;
  /** Makes them. */
  commit(): void;
}

/** How far a transaction is. */
export interface TransactionProgress {
  readonly rows: TransactionRows;
  readonly items: Reply[];
  /** Of these replies. */
  bytes: number;
  /** Nothing was missing so far. */
  isComplete: boolean;
  /** The command that is next, and those behind it. */
  next: IteratorResult<CommandIn, void> | undefined;
  readonly left: Iterator<CommandIn, void>;
}

/** Of a transaction that may be done in several turns. */
export interface TransactionParts {
  /** Undefined: it has not begun. */
  progress: TransactionProgress | undefined;
  /** The last turn ended before the transaction did. */
  readonly isStopped: boolean;
  /** Before each command. True: the turn is over, answer NOT_RESIDENT. */
  stop(workLeft: number): boolean;
  /** Before the changes are made. False: rows are not in memory any more, answer NOT_RESIDENT. */
  mayChange(changes: Iterable<RowChange>): boolean;
}

/** A script with what it is run with. */
export interface ScriptCall {
  /** Its text; or its SHA-1 in hex, if it is called by that. */
  readonly script: Uint8Array;
  readonly bySha: boolean;
  /** EVAL_RO and EVALSHA_RO: it may change nothing. */
  readonly readOnly: boolean;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** The rules of the user who may not do everything, without passwords. */
  readonly rules: string | undefined;
}

/** The scripts of a shard: `script` runs them, for the commands that are about them. */
export interface Scripts {
  /** `context`: of the command that runs the script. */
  run(context: CommandContext, slot: Slot, call: ScriptCall): Reply | typeof NOT_RESIDENT;
  /** Keeps the text until `clear`; answers with its SHA-1, or why it is no script. */
  load(text: Uint8Array): Reply;
  has(sha: Uint8Array): boolean;
  /** Some of those that `load` brought, each behind its SHA-1: the first ones, or those behind one. */
  kept(behind: Uint8Array | undefined): Reply;
  clear(): void;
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

/** Where a command names channels, and what for; positions as of keys. */
export interface ChannelSpec {
  readonly first: number;
  readonly last: number;
  readonly step: number;
  /** `pattern`: what are named are patterns. Nobody needs a right to `unsubscribe`. */
  readonly use: "publish" | "subscribe" | "pattern" | "unsubscribe";
  /** Clients find the node by the channel's slot, as with a key. */
  readonly sharded: boolean;
}

export type ReplyType = Exclude<Reply["type"], "error">;

/**
 * How a command uses a key, as the flags of a Redis key specification: RO (read), RW (read and write), OW (overwrite)
 * or RM (remove), followed by the effects on the value. ACL rules for keys are checked against the effects.
 */
export type KeyUse =
  `${"RO" | "RW" | "OW" | "RM"}${"" | " access"}${"" | " update" | " insert" | " delete"}${"" | " variable_flags"}`;

/** What a command waits for when there is nothing to take. */
export interface Blocking {
  readonly kind: RowKind;
  readonly keys: readonly Uint8Array[];
  /** Of streams: what each key must have (`streams/waiting`). */
  readonly marks?: readonly Uint8Array[];
  /** 0: for ever. */
  readonly timeoutMs: number;
  /** How many members it takes, at most. */
  readonly most: number;
  /** The arguments by which it takes so many, at most, of one of the keys: of the rest others were told. */
  readonly from: (at: number, most: number) => readonly Uint8Array[];
  /** Asked first, at the moment at which the wait begins: its answer says what some of the arguments mean. */
  readonly before?: {
    readonly spec: CommandSpec;
    readonly args: readonly Uint8Array[];
    readonly then: (reply: Reply) => readonly Uint8Array[];
  };
}

/** A command of a transaction. */
export interface CommandIn {
  /** Not given: that of the transaction. */
  readonly database?: number;
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
}

/** A key whose value commands of a transaction look at, one behind the other. */
export interface ValueLookedAt {
  readonly key: Uint8Array;
  /** So often, ... */
  times: number;
  /** ... and they do so many times its length. */
  work: number;
}

/** What the commands of a transaction cost, but for the lengths of the values that they look at. */
export interface TransactionCosts {
  /** What values may grow by, beyond what was sent: all together, and the most that one command asks for. */
  readonly growth: number;
  readonly growthMost: number;
  readonly argumentBytes: number;
  /** Of whatever length the values are. */
  readonly work: number;
  readonly values: readonly ValueLookedAt[];
  /** Work that is no multiple of the lengths: of values by their places. */
  readonly others: readonly { readonly most: (lengths: readonly number[]) => number; readonly at: readonly number[] }[];
  /** Keys may get what others have. */
  readonly moves: boolean;
}

/** The commands of an EXEC, in order. */
export interface CommandsIn extends Iterable<CommandIn> {
  /** Of thousands it takes a while, and is asked several times. Not given: nobody has asked yet. */
  costs?: TransactionCosts;
}

/** What a command is expected to cost, in bytes read or copied. See `costs.ts`. */
export interface CostEstimate {
  /** The keys whose values the command reads. The default is all keys. The other keys need only their metadata. */
  readonly values?: KeyPositions | ((args: readonly Uint8Array[]) => KeyPositions) | undefined;
  /**
   * An upper bound on the work for values of up to these lengths, excluding the arguments and `growth`. By default, a read
   * costs the sum of the lengths, and a write twice that.
   */
  readonly workAtMost?: ((lengths: readonly number[]) => number) | undefined;
  /**
   * How many bytes the value may have beyond those in the arguments, which `check` has accepted. For example, a short
   * SETRANGE can create a value of the maximum size.
   */
  readonly growth?: ((args: readonly Uint8Array[]) => number) | undefined;
}

/**
 * Executes a command on a shard. `args` excludes the command name, and its views are valid only during the call. The
 * caller has checked that all keys belong to `slot`, or to its shard if `slot` allows several slots.
 */
export type Handler = (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Reply | typeof NOT_RESIDENT;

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
   * The flags that COMMAND reports, if they differ from `flags`. sherd treats EVAL as a write, but Redis reports no such
   * flag, because only running a script shows whether it writes.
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
  /** How the command uses each key, in order. The last item applies to all remaining keys. */
  readonly keyUses: readonly KeyUse[];
  /** True if the command may access keys that it does not declare, as a script does. */
  readonly hidesKeys?: boolean;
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
  readonly commandsIn?: (args: readonly Uint8Array[]) => CommandsIn;
  /**
   * Makes this a blocking command. `run` never blocks: it returns null if there is no data, and the client's node then
   * waits for what this function describes. It returns undefined if the command does not block with these arguments.
   */
  readonly blocks?: (args: readonly Uint8Array[]) => Blocking | undefined;
  /** True for a command without an opcode whose reply may be asynchronous. It cannot be queued in a transaction. */
  readonly waits?: boolean;
  /**
   * Returns an error for arguments that are invalid in every state, before the command is replicated. Arguments that it
   * accepts enter the log and must keep their meaning for ever, so it must reject options that are not implemented yet.
   */
  readonly check?: (args: readonly Uint8Array[]) => Reply | undefined;
  /** Replaces `check` from level 3 on, and rejects more. Scripts in older entries must still see the errors of `check`. */
  readonly checkFromLevel3?: (args: readonly Uint8Array[]) => Reply | undefined;
  readonly run?: Handler;
  /**
   * True if the reply holds no references into page memory. Replies are sent later, so otherwise the next write must copy
   * the pages that this command read.
   */
  readonly isReplyOwn?: boolean;
  /** True if the command works on a collection: a hash, list, set, sorted set or stream. */
  readonly isOnMembers?: boolean;
}
