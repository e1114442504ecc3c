import { databaseOf, hashSlotOf, withDatabaseNumber } from "sherd/core/base";
import type { Sabotage } from "../node/index.ts";
import { inSpaces } from "./store-bugs.ts";

/** Some processes look up all keys of a command in the slot of the first key. */
export const slotOfFirstKey: Sabotage = {
  commands(commandOf, wallMs) {
    if (Math.floor(wallMs()) % 2 === 0) return commandOf;
    return (opcode) => {
      const spec = commandOf(opcode);
      const run = spec?.run;
      if (spec === undefined || run === undefined) return spec;
      return {
        ...spec,
        run: (context, slot, args) => run(context, withDatabaseNumber(databaseOf(slot), hashSlotOf(slot)), args),
      };
    };
  },
};

/** FLUSHDB deletes the keys of all databases, but the other databases keep their key counts. */
export const allDatabasesFlushed: Sabotage = inSpaces((keyspace) => {
  const clear = keyspace.clear.bind(keyspace);
  keyspace.clear = () => clear();
});

/** The effect of SWAPDB is not persisted, so a restart loses it. */
export const swapsForgotten: Sabotage = inSpaces((keyspace) => {
  const putSystem = keyspace.putSystem.bind(keyspace);
  keyspace.putSystem = (name, bytes) => {
    if (name !== "databases") putSystem(name, bytes);
  };
});
