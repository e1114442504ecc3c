import type { Level, Slot } from "../base/index.ts";
import type { FoundKey, Row, RowHead, RowKind } from "../store/index.ts";
import type { CutPage, PageEdit } from "../tree/index.ts";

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

/** Position of the key of a command that has one, behind its name. */
export const ONE_KEY = { first: 1, last: 1, step: 1 } as const;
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

type Shape = Exclude<Reply["type"], "error">;

/** What COMMAND and the documentation say beyond the table, for commands with keys. */
export interface CommandDetails {
  /** What a command that succeeds may answer with. */
  readonly replies: readonly Shape[];
  readonly complexity: string;
  /**
   * Redis' flags of the keys: RO, RW, OW (overwritten), RM (removed), and what happens to the value. One for all keys,
   * or one for each, the last for all that follow.
   */
  readonly keyUses: readonly string[];
}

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

/**
 * One command, as data. `COMMAND` and docs/use/commands.md are made from it.
 * Commands without `run` live in the connection (client/) and are never replicated.
 */
export interface CommandSpec {
  /** Lower case. */
  readonly name: string;
  /** On disk and on the wire between nodes: never change or reuse one. 0 for commands of the connection. */
  readonly opcode: number;
  /** From this level on entries may hold the opcode: replicas of older versions would stop at it. Not given: the first. */
  readonly level?: Level;
  /** The same, where it follows from the arguments. */
  readonly levelWith?: (args: readonly Uint8Array[]) => Level;
  /** As in Redis: the name counts; negative: at least so many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: KeyPositions;
  /** Where the keys are if positions can not tell: `keys` is all 0 then. */
  readonly keysIn?: (args: readonly Uint8Array[]) => readonly Uint8Array[];
  /** Of those: the position of the argument that says how many keys follow it, if there is one. */
  readonly keyCount?: number;
  /** What COMMAND says instead of `flags`, which are ours: whether a script writes, only running it tells. */
  readonly shownFlags?: readonly string[];
  /** It may look at other keys besides: a script. */
  readonly hidesKeys?: boolean;
  /** Of a transaction: the commands that it is made of, in order. */
  readonly commandsIn?: (args: readonly Uint8Array[]) => CommandsIn;
  readonly channels?: ChannelSpec;
  readonly since: string;
  readonly family: string;
  readonly summary: string;
  /** What there is to say of it beyond the table; of older commands it stands in `details.ts`. */
  readonly details?: CommandDetails;
  /** Of those: the word behind which they stand, as the first half of the rest; it is looked for from a position on. */
  readonly keyWord?: { readonly word: string; readonly from: number };
  /**
   * On a shard it answers at once, with null if there is nothing; its client's node waits then for what this says. Undefined: with
   * these arguments it waits for nothing.
   */
  readonly blocks?: (args: readonly Uint8Array[]) => Blocking | undefined;
  /** What routing clients may do with it across shards; Redis' words (`request_policy:multi_shard`). */
  readonly tips?: readonly string[];
  /** Of a container (`CLUSTER`): the first argument chooses. Their names are `container|name`. */
  readonly subcommands?: readonly CommandSpec[];
  /** Of a command of the connection: its answer may not be there at once, so it cannot be queued behind MULTI. */
  readonly waits?: boolean;
  /**
   * Refuses arguments that no state could make valid, before anything is replicated. What it accepts is replicated and
   * must mean the same for ever, so a form that a later version will give a meaning is refused here until then.
   */
  readonly check?: (args: readonly Uint8Array[]) => Reply | undefined;
  /** Replaces `check` from level 3 on, and refuses more. Scripts in older entries must see the answers of `check`. */
  readonly checkFromLevel3?: (args: readonly Uint8Array[]) => Reply | undefined;
  /**
   * `args` without the name; views that are valid during the call only (what is kept is copied).
   * All keys are in `slot`: the caller has checked.
   */
  readonly run?: (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Reply | typeof NOT_RESIDENT;
  /**
   * No bytes of its reply stand in a page of a value: those that it has read may be changed where they stand. What it answers is sent at some
   * later time.
   */
  readonly isReplyOwn?: boolean;
  /** It works on hashes, lists, sets, sorted sets or streams. */
  readonly isOnMembers?: boolean;
}
