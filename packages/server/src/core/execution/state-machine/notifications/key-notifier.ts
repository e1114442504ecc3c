import type { Slot } from "../../../base/index.ts";
import {
  ABORTED,
  abortCommand,
  type CommandContext,
  type CommandSpec,
  type EventSink,
  type KeyEvents,
  NO_KEYS,
  type Reply,
  recorderFor,
  runCommand,
} from "../../commands/index.ts";
import type { ShardChanges } from "../two-phase/changes.ts";
import { type ChangeObserver, NO_WRITER, type WriterId } from "./change-observer.ts";

interface RecordingContext extends CommandContext {
  events: KeyEvents | undefined;
}

/**
 * Tells the node about changed keys, for two purposes: keyspace notifications (`events`), and the invalidations of
 * client-side caching (`observer`). Nothing here is replicated.
 */
export class KeyNotifier {
  /**
   * This replica has proposed the entry that is being applied. Only that replica sends the entry's keyspace
   * notifications and the messages of its scripts, so they are sent at most once.
   */
  isProposer = false;
  observer: ChangeObserver | undefined;
  /** The client that has sent the command that is being applied. It is set only while there is an observer. */
  writer: WriterId = NO_WRITER;
  readonly #sink: EventSink | undefined;

  constructor(sink?: EventSink) {
    this.#sink = sink;
  }

  /** Whether a client may be waiting to hear of expired keys. */
  get reportsExpiry(): boolean {
    return this.observer !== undefined || this.#sink?.classes.includes("x") === true;
  }

  /** Call before a write runs. */
  beginWrite(context: RecordingContext): void {
    context.events = this.isProposer ? recorderFor(this.#sink) : undefined;
  }

  /** Call before a read runs. Its only event is `keymiss`. */
  beginRead(context: RecordingContext): void {
    context.events = this.#sink?.recordsMisses === true ? recorderFor(this.#sink) : undefined;
  }

  /** Call when the command has its reply. */
  send(context: RecordingContext): void {
    const { events } = context;
    if (events === undefined) return;
    context.events = undefined;
    this.#sink?.send(events.list, events.dropped);
  }

  /** Runs a log operation that changes one key, and sends its events. */
  runOperation(context: RecordingContext, operation: Required<Pick<CommandSpec, "run" | "events">>, slot: Slot): Reply {
    this.beginWrite(context);
    const reply = runCommand({ ...operation, keys: NO_KEYS, keyUses: [] }, context, slot, []);
    if (reply === ABORTED) abortCommand();
    this.send(context);
    return reply;
  }

  /**
   * Invalidates the keys of a cross-shard batch when the shard prepares it. The commit would be too late, because the
   * batch's clients may get their replies before this shard learns the outcome. It is not too early, because reads of
   * those keys now wait for the outcome.
   */
  prepared({ rows, writers, clearedDatabases, swaps }: ShardChanges): void {
    const { observer } = this;
    if (observer === undefined) return;
    if (clearedDatabases.length + swaps.length > 0) observer.allChanged();
    for (const [at, { key }] of rows.entries()) observer.changed(key, writers?.[at] ?? NO_WRITER);
  }

  /** Sends the keyspace notifications of a cross-shard batch. */
  committed({ events = [] }: ShardChanges): void {
    if (this.isProposer && events.length > 0) this.#sink?.send(events, 0);
  }
}
