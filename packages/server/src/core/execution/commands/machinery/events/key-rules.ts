/**
 * The event rules of those commands on strings, or on keys of any type, that fit none of the usual rules in `rules.ts`.
 */

import { latin1, mapKeyOf } from "../../../../base/index.ts";
import { parseStringOptions } from "../arguments/string-options.ts";
import type { EventName } from "./classes.ts";
import { emitChange, expires, firstKeyOf, hasWord, NOTED } from "./rules.ts";
import type { EventRule, RanCommand } from "./types.ts";

export const SET_WITHOUT_TTL: EventRule = expires("set");
export const SET_WITH_TTL: EventRule = expires("set", "expire");

/**
 * Unlike SET, Valkey's MSETEX stores its keys even if their expiry time has passed, and they expire at their next use.
 * This emits the events of both steps.
 */
export function emitExpiredAtOnce(command: RanCommand, keys: readonly Uint8Array[]): void {
  const seen = new Set<string>();
  for (const key of keys) {
    const [change, name] = [command.changeOf(key), mapKeyOf(latin1(key))];
    emitChange(
      command,
      { ...change, existed: change.existed && !seen.has(name), exists: true },
      "set",
      "expire",
      "expired",
    );
    seen.add(name);
  }
}

export const SET: EventRule = (command) => {
  const options = command.args.length > 2 ? parseStringOptions("set", command.args, 2) : undefined;
  if (options?.get === true) command.emitMiss(firstKeyOf(command));
  (options?.form === undefined ? SET_WITHOUT_TTL : SET_WITH_TTL)(command);
};

export const GETEX: EventRule = (command) => {
  command.emitMiss(firstKeyOf(command));
  if (command.reply.type !== "bulk") return;
  const change = command.changeOf(firstKeyOf(command));
  // The handler writes nothing if the key already has that expiry time.
  if (parseStringOptions("getex", command.args, 1)?.form !== undefined)
    command.emit(change.exists ? "expire" : "expired", change);
  else if (command.changes.length > 0) command.emit("persist", change);
};

/** The destination counts as new even if it replaces a key, and the source gets no `del`. */
export const moves =
  (from: EventName, to: EventName): EventRule =>
  (command) => {
    const source = command.changes.find(({ exists }) => !exists);
    const destination = command.changes.find(({ exists }) => exists);
    if (source === undefined || destination === undefined) return;
    command.emit("new", destination);
    command.emit(from, source);
    command.emit(to, destination);
  };

/** For a command that deletes its destination before it creates it, so that the key always counts as new. */
export const replaces =
  (name: EventName): EventRule =>
  (command) => {
    command.emitMisses();
    for (const change of command.changes) {
      if (change.exists) emitChange(command, { ...change, existed: false }, name);
      else emitChange(command, change);
    }
  };

/** The handler notes `setbit` if it has changed a bit or the length. Without a write, the command is a read. */
export const BITFIELD: EventRule = (command) => {
  if (!hasWord(command, ["set", "incrby"], 1)) command.emitMiss(firstKeyOf(command));
  NOTED(command);
};
