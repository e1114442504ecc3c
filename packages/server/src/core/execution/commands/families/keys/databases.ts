import { DATABASES, databaseOf } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { newRow } from "../../../../storage/store/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { moves } from "../../machinery/events/key-rules.ts";
import { err, NOT_AN_INTEGER } from "../../machinery/replies/errors.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { pagedIfLarge } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandSpec, ONE, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { copyValue } from "../collections/copy.ts";

export const SAME_OBJECTS: Reply = err("source and destination objects are the same");
const OUT_OF_RANGE = err("DB index is out of range");

/** Parses a database number, or returns an error. */
export function databaseNamed(arg: Uint8Array): number | Reply {
  const number = parseInt64(arg);
  if (number === undefined) return NOT_AN_INTEGER;
  return number < 0n || number >= DATABASES ? OUT_OF_RANGE : Number(number);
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
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const to = context.slotIn(databaseNamed(args[1] as Uint8Array) as number, slot);
      if (databaseOf(to) === databaseOf(slot)) return SAME_OBJECTS;
      const row = context.get(slot, key);
      const target = context.metadata(to, key);
      if (row === undefined || target === undefined) abortCommand();
      if (row === null || target !== null) return ZERO;
      // A collection's pages are stored under its database, so they have to be copied.
      const moved = orAbort(copyValue(context, slotFor(slot, key), row, slotFor(to, key)));
      context.put(
        to,
        key,
        pagedIfLarge(context, to, key, newRow(moved.kind, moved.expiresAtMs, context.version, moved.payload)),
      );
      context.delete(slot, key);
      return ONE;
    },
  },
]);
