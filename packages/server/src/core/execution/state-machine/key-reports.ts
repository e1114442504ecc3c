import type { Slot } from "../../base/index.ts";
import {
  type CommandContext,
  type CommandSpec,
  type EventSink,
  type KeyEvents,
  NO_KEYS,
  NOT_RESIDENT,
  type Reply,
  recorderFor,
  runCommand,
} from "../commands/index.ts";
import type { ChangeObserver } from "./change-observer.ts";
import { NO_CHAIN } from "./entry.ts";
import type { ShardChanges } from "./two-phase/changes.ts";

interface RecordingContext extends CommandContext {
  events: KeyEvents | undefined;
}

/** Reports a shard's changes to the node: as keyspace notifications, and as invalidations. Nothing here is replicated. */
export class KeyReports {
  /** Only the replica that proposed an entry sends its events and its scripts' messages, so that happens at most once. */
  isProposer = false;
  observer: ChangeObserver | undefined;
  /** The chain id of the command that is being applied. */
  writer: number = NO_CHAIN;
  readonly #sink: EventSink | undefined;

  constructor(sink?: EventSink) {
    this.#sink = sink;
  }

  /** Call before a write runs. */
  beginWrite(context: RecordingContext, writer: number): void {
    this.writer = writer;
    context.events = this.isProposer ? recorderFor(this.#sink) : undefined;
  }

  /** Call before a read runs. Its only event is `keymiss`. */
  beginRead(context: RecordingContext): void {
    context.events = this.#sink?.classes.includes("m") === true ? recorderFor(this.#sink) : undefined;
  }

  /** Call when the command has its reply. */
  send(context: RecordingContext): void {
    const { events } = context;
    if (events === undefined) return;
    context.events = undefined;
    this.#sink?.send(events.list, events.dropped);
  }

  /** Runs a log operation that changes one key, and sends its events. */
  runOperation(
    context: RecordingContext,
    operation: Required<Pick<CommandSpec, "run" | "events">>,
    slot: Slot,
  ): Reply | typeof NOT_RESIDENT {
    this.beginWrite(context, NO_CHAIN);
    const reply = runCommand({ ...operation, keys: NO_KEYS, keyUses: [] }, context, slot, []);
    if (reply !== NOT_RESIDENT) this.send(context);
    return reply;
  }

  /**
   * A batch of the coordinator is reported when it is prepared. From then on reads of its keys wait for the outcome, and
   * its clients may get their replies before this shard learns it.
   */
  prepared({ rows, writers, flushes, swaps }: ShardChanges): void {
    const { observer } = this;
    if (observer === undefined) return;
    if (flushes.length + swaps.length > 0) observer.allChanged();
    for (const [at, { key }] of rows.entries()) observer.changed(key, writers?.[at] ?? NO_CHAIN);
  }

  committed({ events = [] }: ShardChanges): void {
    if (this.isProposer && events.length > 0) this.#sink?.send(events, 0);
  }
}
