/** The parts that the declarations of the JSON commands share. */

import { latin1Bytes } from "../../../../base/index.ts";
import { parseAnyInteger } from "../../machinery/arguments/integer-text.ts";
import type { EventName } from "../../machinery/events/classes.ts";
import { NOT_AN_INTEGER, wrongArity } from "../../machinery/replies/errors.ts";
import type { ShardCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, type IsLong, ONE_KEY } from "../../types.ts";
import type { Args } from "./document.ts";

type Shared = Pick<
  ShardCommand,
  "since" | "complexity" | "duration" | "level" | "flags" | "keys" | "keyUses" | "events"
>;

export const READ: Shared = {
  since: "8.0.0",
  complexity: "O(N) for a document of N bytes",
  duration: "long",
  level: 4,
  flags: ["readonly"],
  keys: ONE_KEY,
  keyUses: ["RO access"],
};

const [DOT] = latin1Bytes(".");
/** These mark a wildcard, a filter, a slice and a union. In a name, they only make the command count as long. */
const SEARCH_MARKS = latin1Bytes("*?:,");

/** An edit whose path has only names and indexes changes one value, and reads only the chunks that lead to it. */
const LONG_WITH_SEARCH: IsLong = ([, path]) =>
  path?.some((byte, at) => SEARCH_MARKS.includes(byte) || (byte === DOT && path[at + 1] === DOT)) === true;

/** A write that adds no data, and is therefore allowed while the disk is nearly full. */
export const write = (event: EventName): Shared => ({
  ...READ,
  duration: LONG_WITH_SEARCH,
  flags: ["write"],
  keyUses: ["RW access update"],
  // Unlike `emits`, this sends no `del` after the event of a deleted key.
  events(command) {
    for (const change of command.changes) {
      if (!change.existed) command.emit("new", change);
      command.emit(event, change);
    }
  },
});

export const growingWrite = (event: EventName): Shared => ({ ...write(event), flags: ["write", "denyoom"] });

/** Checks that there are at most `countMax` arguments, and that those at the given positions are integers. */
export const checkForm =
  (name: string, countMax: number, ...integersAt: readonly number[]): NonNullable<CommandSpec["check"]> =>
  (args) => {
    if (args.length > countMax) return wrongArity(name);
    return integersAt.some((at) => Number.isNaN(indexIn(args, at))) ? NOT_AN_INTEGER : undefined;
  };

/** Returns an argument that is an index into an array, or NaN if it is no integer. */
export function indexIn(args: Args, at: number, byDefault = 0): number {
  const given = args[at];
  return given === undefined ? byDefault : Number(parseAnyInteger(given));
}
