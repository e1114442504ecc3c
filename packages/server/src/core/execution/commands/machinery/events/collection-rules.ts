/** The event rules of those commands on collections that fit none of the usual rules in `rules.ts`. */

import { word } from "../arguments/keywords.ts";
import { type EventName } from "./classes.ts";
import { emitChange, emits, firstKeyOf, hasWord, NOTED } from "./rules.ts";
import type { EventRule, KeyChange, RanCommand } from "./types.ts";

const isLeft = ({ args }: RanCommand, at: number): boolean => word(args[at] as Uint8Array) === "left";

/** The push comes first. If the source is also the destination, there is only one change. */
function emitListMove(command: RanCommand, isFromLeft: boolean, isToLeft: boolean): void {
  const [source, destination = source] = command.changes;
  if (source === undefined) return;
  emitChange(command, destination as KeyChange, isToLeft ? "lpush" : "rpush");
  emitChange(command, source, isFromLeft ? "lpop" : "rpop");
}

export const LMOVE: EventRule = (command) => emitListMove(command, isLeft(command, 2), isLeft(command, 3));
export const RPOPLPUSH: EventRule = (command) => emitListMove(command, false, true);

/** LMPOP, ZMPOP and their blocking forms end with the side, and possibly with `COUNT count`. */
const endsWith = (command: RanCommand, side: string, otherSide: string): boolean =>
  hasWord(command, [side], -1) || (!hasWord(command, [otherSide], -1) && hasWord(command, [side], -3, -2));

export const LMPOP: EventRule = emits((command) => (endsWith(command, "left", "right") ? "lpop" : "rpop"));
export const ZMPOP: EventRule = emits((command) => (endsWith(command, "min", "max") ? "zpopmin" : "zpopmax"));

/** The handler notes `sadd` unless the destination already had the member. */
export const SMOVE: EventRule = (command) => {
  const [source] = command.changes;
  if (source !== undefined) emitChange(command, source, "srem");
  NOTED(command);
};

/** Only with INCR is the reply a score. */
export const ZADD: EventRule = emits((command) => (command.reply.type === "double" ? "zincr" : "zadd"));

/** The handler notes `hexpired` if it overwrites an expired field, and that event comes first. */
export const setsFields =
  (name: EventName): EventRule =>
  (command) => {
    for (const change of command.changes) emitChange(command, change, ...command.notes.map((note) => note.name), name);
  };

/** With a time in the past, the fields are set and expire at once, even in a key that then does not exist. */
export const HSETEX: EventRule = (command) => {
  const { notes } = command;
  if (notes.length === 0) return;
  const change = command.changeOf(firstKeyOf(command));
  if (!change.existed) command.emit("new", change);
  for (const { name } of notes) command.emit(name, change);
  if (!change.exists) command.emit("del", change);
};

/** For the deletion of expired fields in the background, which is in the class of expired keys. */
export const EXPIRED_FIELDS: EventRule = (command) => {
  for (const change of command.changes) {
    command.emit("hexpired", change, "x");
    emitChange(command, change);
  }
};
