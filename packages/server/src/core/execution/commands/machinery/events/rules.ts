/**
 * The usual rules by which a command's keyspace notifications are derived from what its handler has done. A handler can
 * also record events itself with `EventRecorder.note`; those are called noted events.
 */

import { word } from "../arguments/keywords.ts";
import type { EventName } from "./classes.ts";
import type { EventRule, KeyChange, RanCommand } from "./types.ts";

type Names = EventName | ((command: RanCommand) => EventName);

const nameOf = (name: Names, command: RanCommand): EventName => (typeof name === "string" ? name : name(command));

export const firstKeyOf = ({ args }: RanCommand): Uint8Array => args[0] as Uint8Array;

/** Emits the events of one key: `new` if the command has created it, the given ones, and `del` if it has deleted it. */
export function emitChange(command: RanCommand, change: KeyChange, ...names: readonly EventName[]): void {
  if (!change.existed && change.exists) command.emit("new", change);
  for (const name of names) command.emit(name, change);
  if (change.existed && !change.exists) command.emit("del", change);
}

/** For a command that has no events. */
export const NO_EVENTS: EventRule = () => {};

/** For a command that only reads, which is the default. */
export const MISSES: EventRule = (command) => command.emitMisses();

/** For the eviction of a key, which emits no `del`. */
export const EVICTS: EventRule = (command) => {
  for (const change of command.changes) command.emit("evicted", change);
};

/** For a command that only deletes keys. */
export const DELETES: EventRule = (command) => {
  for (const change of command.changes) emitChange(command, change);
};

/**
 * For a command that edits keys. Each changed key gets the event `name`, then the noted events, and then `del` if the
 * key is now empty.
 */
export const emits =
  (name: Names): EventRule =>
  (command) => {
    command.emitMisses();
    for (const change of command.changes)
      emitChange(command, change, nameOf(name, command), ...command.notes.map((note) => note.name));
  };

/** For a command that stores a result. It emits only `del` if an empty result has deleted the key. */
export const stores =
  (name: EventName): EventRule =>
  (command) => {
    command.emitMisses();
    for (const change of command.changes) emitChange(command, change, ...(change.exists ? [name] : []));
  };

/** For a command whose handler notes all its events, at most one for each key. */
export const NOTED: EventRule = (command) => {
  for (const { name, key } of command.notes) emitChange(command, command.changeOf(key), name);
};

/** Adds `keymiss` to the rule of a write that looks its first key up as a read does. */
export const readsFirstKey =
  (rule: EventRule): EventRule =>
  (command) => {
    command.emitMiss(firstKeyOf(command));
    rule(command);
  };

/** For a command that sets a TTL. As in Valkey, a time in the past makes the key expire. */
export const expires =
  (...names: readonly EventName[]): EventRule =>
  (command) => {
    for (const change of command.changes) {
      if (change.exists) emitChange(command, change, ...names);
      else command.emit("expired", change);
    }
  };

/** Whether one of the arguments from `from` on, and before `to`, is one of these lower-case words. */
export const hasWord = ({ args }: RanCommand, words: readonly string[], from: number, to?: number): boolean =>
  args.slice(from, to).some((arg) => words.includes(word(arg)));
