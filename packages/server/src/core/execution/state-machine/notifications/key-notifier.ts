import { databaseOf, type GroupId, type Level, rulesAt, type Slot } from "../../../base/index.ts";
import {
  ABORTED,
  abortCommand,
  type CommandContext,
  type CommandSpec,
  type EventPosition,
  type EventSink,
  isBefore,
  type KeyEvent,
  type KeyEvents,
  NO_KEYS,
  nextEventPosition,
  positionAfter,
  type Reply,
  recorderFor,
  runCommand,
  withLossMark,
} from "../../commands/index.ts";
import type { ShardChanges } from "../two-phase/changes.ts";
import { type ChangeObserver, NO_WRITER, type WriterId } from "./change-observer.ts";

interface RecordingContext extends CommandContext {
  events: KeyEvents | undefined;
}

/** The replica whose events a notifier sends. */
interface EventSource {
  readonly sink: EventSink;
  readonly group: GroupId;
  readonly applied: { readonly index: number; readonly commandsApplied: number };
  readonly level: { readonly current: Level };
}

/**
 * Tells the node about changed keys, for two purposes: keyspace notifications (`events`), and the invalidations of
 * client-side caching (`observer`). Nothing here is replicated.
 */
export class KeyNotifier {
  /** This replica has proposed the entry that is being applied. Below format level 10, only it records the events. */
  isProposer = false;
  observer: ChangeObserver | undefined;
  /** The client that has sent the command that is being applied. It is set only while there is an observer. */
  writer: WriterId = NO_WRITER;
  readonly #source: EventSource | undefined;
  readonly #sink: EventSink | undefined;
  #end: EventPosition;

  constructor(source?: EventSource) {
    this.#source = source;
    this.#sink = source?.sink;
    // A replica that has yet to reach format level 10 will see all events that have a position.
    this.#end = { index: 0, offset: 0 };
    if (source !== undefined && this.end !== undefined) this.#end = nextEventPosition(source.applied);
  }

  /** See `StateMachine.eventsEnd`. */
  get end(): EventPosition | undefined {
    return this.#source !== undefined && rulesAt(this.#source.level.current).checksKeyEvents ? this.#end : undefined;
  }

  /** Whether a client may be waiting to hear of expired keys. */
  get reportsExpiry(): boolean {
    return this.observer !== undefined || this.#sink?.classes.includes("x") === true;
  }

  /** Call before a write runs. */
  beginWrite(context: RecordingContext): void {
    const isOn = this.#sink !== undefined && this.#sink.classes !== "";
    context.events = isOn && (this.isProposer || this.end !== undefined) ? recorderFor(this.#sink) : undefined;
  }

  /** Call before a read runs. Its only event is `keymiss`. */
  beginRead(context: RecordingContext): void {
    context.events = this.#sink?.recordsMisses === true ? recorderFor(this.#sink) : undefined;
  }

  /** Call when a command of the log has its reply. */
  send(context: RecordingContext): void {
    const { events } = context;
    if (events === undefined) return;
    context.events = undefined;
    this.#sendLogged(events.list, events.dropped);
  }

  /** Call when a read outside the log has its reply. */
  endRead(context: RecordingContext): void {
    const { events } = context;
    if (events === undefined) return;
    context.events = undefined;
    this.#sink?.send(events.list, events.dropped);
  }

  #sendLogged(list: readonly KeyEvent[], dropped: number): void {
    if (list.length === 0 || this.#source === undefined) return;
    const { sink, group, applied } = this.#source;
    const { end: from, isProposer } = this;
    if (from === undefined) {
      if (isProposer) sink.send(list, dropped);
      return;
    }
    const events = withLossMark(list, dropped);
    const first = nextEventPosition(applied);
    const at = isBefore(first, from) ? from : first;
    this.#end = positionAfter(at, events.length);
    sink.send(events, dropped, { group, from, at, isProposer });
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
    // After a swap, a row's database has another number, so its key would be named to the wrong users.
    if (swaps.length > 0) return;
    for (const [at, { slot, key }] of rows.entries())
      observer.changed(databaseOf(slot), key, writers?.[at] ?? NO_WRITER);
  }

  /** Sends the keyspace notifications of a cross-shard batch. */
  committed({ events = [] }: ShardChanges): void {
    this.#sendLogged(events, 0);
  }
}
