import type { Level, Slot } from "../base/index.ts";
import type { CommandSpec, NOT_RESIDENT, Reply } from "../command/index.ts";
import type { Entry } from "../raft/index.ts";
import type { FoundKey, RowNeed } from "../store/index.ts";
import type { AppliedState } from "./applied.ts";
import type { ClientSessionLimits } from "./client-sessions.ts";
import type { KeyWatch } from "./key-watch.ts";
import type { ReadParts } from "./parts.ts";
import type { CommandLimits } from "./row-context.ts";
import type { SessionLimits } from "./sessions.ts";

/** Those of production when not given. The simulator makes them so small that runs of seconds meet them. */
export interface ShardLimits {
  /** These three are part of what the log means: the same on all replicas, for ever. */
  readonly sessions?: SessionLimits | undefined;
  readonly clientSessions?: ClientSessionLimits | undefined;
  readonly command?: CommandLimits | undefined;
  /** APPLY_LOOK_BYTES. */
  readonly lookBytes?: number | undefined;
  /** WARMED_FROM_KEYS. */
  readonly warmedFromKeys?: number | undefined;
}

/** Takes the replies of an entry, one for each command in the order of the entry. */
export interface ReplySink {
  reply(position: number, reply: Reply): void;
}

/** A database, by the number that clients know. */
export interface DatabaseKeys {
  readonly keys: number;
  /** Of them, those that end. */
  readonly expiring: number;
  /** Under which the store has them (`Space.database`). */
  readonly number: number;
}

export const NO_KEYS_AT_ALL: DatabaseKeys = { keys: 0, expiring: 0, number: 0 };

/** A read that is about to run. */
export interface Read {
  readonly request: { readonly spec: CommandSpec; readonly slot: Slot };
  readonly args: readonly Uint8Array[];
}

/** What a replica needs of the state it replicates: a shard's keys, or the cluster map. */
export interface StateMachine {
  readonly applied: AppliedState;
  /** By which the next entry is understood. */
  readonly level: Level;
  /** Keys stored, by the state (not a scan), of all databases. */
  readonly keys: number;
  /** Of them, those that end. */
  readonly expiringKeys: number;
  /** Of them, those whose values have members that end. */
  readonly keysWithEnds: number;
  /** From now on, until another one is given. */
  watchKeys(watch: KeyWatch | undefined): void;
  /** There are pages that belong to no value any more: `Opcode.clearPages` deletes some. */
  readonly hasCutPages: boolean;
  /** There are keys, or pages that belong to none any more: its system rows alone are not all of the state. */
  readonly hasRows: boolean;
  keysInSlot(slot: Slot): number;
  database(number: number): DatabaseKeys;
  /** The slot, 0..16383, of the key of this number, below the database's `keys`, in the order of slots. */
  slotOfKey(number: number, database: number): Slot;
  /**
   * Rows that an entry will want and that are not in memory, by the state as it is: a hint, for reading them early. Throws
   * as `apply` does.
   */
  ahead(entry: Entry): RowNeed[];
  /**
   * Of a key's value, by the state as it is; 0: there is none. A row that has ended counts until it is removed. Undefined: not
   * even its head is in memory.
   */
  lengthOf(slot: Slot, key: Uint8Array): number | undefined;
  /**
   * Rows that are not in memory, and that removing so many members of a key's value takes that have ended by `clockMs`: a hint. The slot
   * is one of the store.
   */
  missingForEnded(slot: Slot, key: Uint8Array, membersMax: number, clockMs: number): readonly RowNeed[];
  /** Rows that the last read needs and that are not in memory. */
  missingForRead(): readonly RowNeed[];
  /**
   * Applies a normal entry, or goes on with it. Undefined: all of it is in the state. Else `applied` says how far it has come:
   * the next command waits for these rows, which have to stay in memory until it is done; or, if there are none, `pause` was
   * answered with true. It is asked now and then, between two commands.
   * Throws SHERD_ENTRY_UNREADABLE at what cannot be decoded: the replica stops.
   */
  apply(entry: Entry, replies: ReplySink | undefined, pause?: () => boolean): readonly RowNeed[] | undefined;
  /** The next command waits for all keys of a database, too, as the store numbers it, and `takeKeys` gives it them. */
  readonly keysWanted: number | undefined;
  /** As they are while the command waits. They are forgotten when it is done. */
  takeKeys(database: number, keys: readonly FoundKey[]): void;
  /** These reads come next, from one of them on: up to WARMED_KEYS_MAX of them will find their keys sooner. */
  warmReads?(reads: readonly Read[], from: number): void;
  /**
   * A read at the state as it is. Rows that have ended by log time, or by `clockMs`, are not there. When it would do more than
   * `workMax` (gate/limits.ts), it is `stopped`, as if a row were not in memory.
   * `seed`: for random members, the same each time that it is tried. `parts`: it is `stopped` at the end of a turn, too.
   */
  read(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    clockMs: number,
    workMax: number,
    seed: number,
    parts?: ReadParts,
  ): Reply | typeof NOT_RESIDENT;
  readonly stopped: boolean;
  /**
   * The last read met a row that has ended by the clock and not by log time. Its reply must not be given before log time
   * has passed that moment: another leader, whose clock is behind, could show the row again.
   */
  readonly undecided: boolean;
  /** The reply of the last read is given, so what it looked for counts as found or missed, and what its scripts publish and log happens. A read may be tried often. */
  countRead(): void;
  /** Whether a read might have answered otherwise when `applied.place` was this. */
  changedSince(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[], since: number): boolean;
  /** Puts the system rows that belong to exactly this state into the space. */
  freeze(): void;
}
