import type { GroupId, Slot } from "../../../../base/index.ts";
import type { Reply } from "../replies/reply-types.ts";
import type { EventClass, EventName } from "./classes.ts";

/** A keyspace notification. The database has the number that clients use. */
export interface KeyEvent {
  readonly name: string;
  readonly database: number;
  readonly key: Uint8Array;
}

/** "expired" means that the key has expired, but its row has not been deleted yet. */
export type Presence = "present" | "expired" | "absent";

/** One write or deletion of a key. For a key that had expired, `existed` is false. */
export interface KeyChange {
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly existed: boolean;
  readonly exists: boolean;
}

/** A command whose handler has returned, as its `EventRule` sees it. */
export interface RanCommand {
  readonly args: readonly Uint8Array[];
  /** It may be an error, and the command has then changed nothing. */
  readonly reply: Reply;
  /** In the order in which the handler made them. */
  readonly changes: readonly KeyChange[];
  /** See `EventRecorder.note`. */
  readonly notes: readonly { readonly name: EventName; readonly key: Uint8Array }[];
  /** Returns the key's change, or its state if the command has not changed it. */
  changeOf(key: Uint8Array): KeyChange;
  emit(name: EventName, change: KeyChange, eventClass?: EventClass): void;
  /** Emits `keymiss` if the key did not exist. */
  emitMiss(key: Uint8Array): void;
  /** Calls `emitMiss` for each key that the command declares as read-only. */
  emitMisses(): void;
}

/** Emits the keyspace events of a command, in Valkey's order. `rules.ts` has the usual rules. */
export type EventRule = (command: RanCommand) => void;

/** What contexts and handlers use of `KeyEvents`. */
export interface EventRecorder {
  readonly list: readonly KeyEvent[];
  readonly bytes: number;
  readonly dropped: number;
  /** A handler calls this for an event that its rule cannot derive from the arguments, the reply and the changes. */
  note(name: EventName, key: Uint8Array): void;
  /** A context calls this before it writes or deletes a key. */
  changing(slot: Slot, key: Uint8Array, exists: boolean): void;
  /** Returns the recorder of a transaction or script, whose events count only if it commits and they are appended. */
  nested(): EventRecorder;
  append(nested: EventRecorder): void;
}

/**
 * A place in the sequence of a shard's keyspace events. It follows from the log, so all replicas agree on it without
 * storing anything.
 */
export interface EventPosition {
  /** The index of an entry. */
  readonly index: number;
  /** The command's position in that entry times 2^32, plus the number of the command's earlier events. */
  readonly offset: number;
}

/** Says where in a shard's log some events belong. */
export interface EventPlace {
  readonly group: GroupId;
  /** The replica has had no event from this position up to `at`. */
  readonly from: EventPosition;
  /** The position of the first event. */
  readonly at: EventPosition;
  readonly isProposer: boolean;
}

/** Sends keyspace notifications. All shards of a node and its coordinator share one. */
export interface EventSink {
  /** The classes of events to record, as `eventClassesOf` returns them. It is empty while notifications are off. */
  readonly classes: string;
  /** Whether `classes` has `m`. Every read asks this. */
  readonly recordsMisses: boolean;
  /**
   * The sink keeps the events, so they must not be views of a buffer that is reused. Events with a `place` come from every
   * replica, and already end with the mark for dropped ones.
   */
  send(events: readonly KeyEvent[], dropped: number, place?: EventPlace): void;
}
