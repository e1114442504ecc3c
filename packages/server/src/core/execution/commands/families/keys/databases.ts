import { DATABASES, databaseOf, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { moves } from "../../machinery/events/key-rules.ts";
import { err, NOT_AN_INTEGER } from "../../machinery/replies/errors.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { copying, copyValue } from "./copy-value.ts";

export const SAME_OBJECTS: Reply = err("source and destination objects are the same");
const OUT_OF_RANGE = err("DB index is out of range");

/** Parses a database number, or returns an error. */
export function databaseNamed(arg: Uint8Array): number | Reply {
  const number = parseInt64(arg);
  if (number === undefined) return NOT_AN_INTEGER;
  return number < 0n || number >= DATABASES ? OUT_OF_RANGE : Number(number);
}

function* move(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Steps<Reply> {
  const key = args[0] as Uint8Array;
  const to = context.slotIn(databaseNamed(args[1] as Uint8Array) as number, slot);
  if (databaseOf(to) === databaseOf(slot)) return SAME_OBJECTS;
  const row = context.get(slot, key);
  const target = context.metadata(to, key);
  if (row === undefined || target === undefined) abortCommand();
  if (row === null || target !== null) return ZERO;
  // A collection's pages are stored under its database, so they have to be copied.
  context.put(to, key, yield* copyValue({ context, slot, key, row }, { slot: to, key }));
  context.delete(slot, key);
  return ONE;
}

export const databaseCommands: readonly CommandSpec[] = defineCommands("generic", [
  {
    name: "move",
    syntax: "MOVE key database",
    summary: "Moves a key to another database, unless the key already exists there.",
    since: "1.0.0",
    complexity: "O(N) for a value of N bytes",
    duration: "long",
    opcode: 199,
    level: 2,
    arity: 3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: moves("move_from", "move_to"),
    check(args) {
      const database = databaseNamed(args[1] as Uint8Array);
      return typeof database === "number" ? undefined : database;
    },
    ...copying(move),
  },
]);
