import { latin1, mapKeyOf, type Slot } from "../../../../base/index.ts";
import {
  ABORTED,
  type CommandContext,
  type CommandSpec,
  type Handler,
  type Reply,
  type RunResult,
} from "../../types.ts";
import { selectedDatabase } from "../arguments/slots.ts";
import { keysOf } from "../arguments/validate.ts";
import { runHandler } from "../runtime/abort.ts";
import { CLASS_OF_EVENT, type EventClass, type EventName } from "./classes.ts";
import type { EventRecorder, EventRule, EventSink, KeyChange, KeyEvent, RanCommand } from "./types.ts";

/**
 * The maximum total size of the keyspace events of one command, transaction or script. Further events are dropped. This
 * size is the hard limit of a subscriber's output buffer, so no subscriber could receive more at once.
 */
export const COMMAND_EVENTS_BYTES_MAX: number = 32 * 1024 * 1024;
/** The size of an event in addition to its key. */
const EVENT_BYTES = 64;

type Args = readonly Uint8Array[];
type Invocation = Pick<CommandSpec, "run" | "events" | "keys" | "keysIn" | "keyUses" | "keepsIdleTime">;

/** Works like `runHandler`, and records the command's events if the context has a recorder. */
export function runCommand(
  spec: Invocation,
  context: CommandContext,
  slot: Slot,
  args: Args,
  earlierMisses = 0,
): RunResult {
  const keepsIdleTime = spec.keepsIdleTime === true;
  if (keepsIdleTime) context.setTouchesKeys?.(false);
  const result =
    context.events === undefined || spec.events === undefined
      ? runHandler(spec.run as Handler, context, slot, args, earlierMisses)
      : (context.events as KeyEvents).run(spec, context, slot, args, earlierMisses);
  if (keepsIdleTime) context.setTouchesKeys?.(true);
  return result;
}

/**
 * Collects the keyspace events of one command, transaction or script. Replicas may differ in what they record, so
 * nothing here may charge the command or change what it does.
 */
export class KeyEvents implements EventRecorder {
  readonly list: KeyEvent[] = [];
  bytes = 0;
  /** The number of events beyond COMMAND_EVENTS_BYTES_MAX. */
  dropped = 0;
  readonly classes: string;
  #running: RunningCommand | undefined;

  /** `classes` has the letters of the enabled event classes, as in `notify-keyspace-events` (see `eventClassesOf`). */
  constructor(classes: string) {
    this.classes = classes;
  }

  run(spec: Invocation, context: CommandContext, slot: Slot, args: Args, earlierMisses: number): RunResult {
    // A command that was suspended continues its record.
    const command = (this.#running ??= new RunningCommand(this, spec, context, slot, args));
    const reply = runHandler(spec.run as Handler, context, slot, args, earlierMisses);
    if (context.slices?.isSuspended !== true) this.#running = undefined;
    if (reply !== ABORTED) command.finish(spec.events as EventRule, reply);
    return reply;
  }

  changing(slot: Slot, key: Uint8Array, exists: boolean): void {
    this.#running?.changing(slot, key, exists);
  }

  note(name: EventName, key: Uint8Array): void {
    this.#running?.note(name, key);
  }

  nested(): KeyEvents {
    return new KeyEvents(this.classes);
  }

  append({ list, dropped }: EventRecorder): void {
    this.dropped += dropped;
    for (const event of list) this.add(event);
  }

  add(event: KeyEvent): void {
    const bytes = EVENT_BYTES + event.key.length;
    if (this.bytes + bytes > COMMAND_EVENTS_BYTES_MAX) this.dropped += 1;
    else {
      this.bytes += bytes;
      this.list.push(event);
    }
  }
}

/** Returns the recorder for the next command, or undefined if notifications are off. */
export const recorderFor = (sink: EventSink | undefined): KeyEvents | undefined =>
  sink === undefined || sink.classes === "" ? undefined : new KeyEvents(sink.classes);

/** Records what one handler does. The command's `EventRule` then derives the keyspace events from that record. */
class RunningCommand implements RanCommand {
  readonly args: Args;
  readonly changes: KeyChange[] = [];
  reply!: Reply;
  readonly #events: KeyEvents;
  readonly #spec: Invocation;
  readonly #context: CommandContext;
  readonly #slot: Slot;
  /** The expired keys that the command has deleted or replaced. */
  readonly #expired: KeyChange[] = [];
  #changeByKey: ReadonlyMap<string, KeyChange> | undefined;
  #notes: { readonly name: EventName; readonly key: Uint8Array }[] = [];

  constructor(events: KeyEvents, spec: Invocation, context: CommandContext, slot: Slot, args: Args) {
    this.#events = events;
    this.#spec = spec;
    this.#context = context;
    this.#slot = slot;
    this.args = args;
  }

  changing(slot: Slot, key: Uint8Array, exists: boolean): void {
    const before = this.#context.presenceOf?.(slot, key);
    const change = { slot, key, existed: before === "present", exists };
    if (before === "expired") this.#expired.push(change);
    if (change.existed || exists) this.changes.push(change);
  }

  note(name: EventName, key: Uint8Array): void {
    const last = this.#notes.at(-1);
    if (last?.name !== name || last.key !== key) this.#notes.push({ name, key });
  }

  finish(rule: EventRule, reply: Reply): void {
    this.reply = reply;
    for (const change of this.#expired) this.emit("expired", change);
    if (reply.type === "error") this.#notes = [];
    if (reply.type !== "error" || reply.kind !== "WRONGTYPE") rule(this);
  }

  get notes(): readonly { readonly name: EventName; readonly key: Uint8Array }[] {
    return this.#notes;
  }

  changeOf(key: Uint8Array): KeyChange {
    this.#changeByKey ??= new Map(this.changes.map((one) => [mapKeyOf(latin1(one.key)), one]));
    const change = this.#changeByKey.get(mapKeyOf(latin1(key)));
    if (change !== undefined) return change;
    const exists = this.#exists(key);
    return { slot: this.#slot, key, existed: exists, exists };
  }

  /**
   * A key that the handler has not looked up may not be in memory. It counts as existing, and so causes no `keymiss`
   * event.
   */
  #exists(key: Uint8Array): boolean {
    return (this.#context.presenceOf?.(this.#slot, key) ?? "present") === "present";
  }

  emit(name: EventName, { slot, key }: KeyChange, eventClass: EventClass = CLASS_OF_EVENT[name]): void {
    if (!this.#events.classes.includes(eventClass)) return;
    this.#events.add({ name, database: selectedDatabase(this.#context, slot), key: key.slice() });
  }

  emitMiss(key: Uint8Array): void {
    if (!this.#events.classes.includes("m")) return;
    const change = this.changeOf(key);
    if (!change.existed) this.emit("keymiss", change);
  }

  emitMisses(): void {
    const { keyUses } = this.#spec;
    if (!this.#events.classes.includes("m") || !keyUses.some((use) => use.startsWith("RO"))) return;
    for (const [at, key] of keysOf(this.#spec, this.args).entries()) {
      if ((keyUses[at] ?? keyUses.at(-1))?.startsWith("RO") === true) this.emitMiss(key);
    }
  }
}
