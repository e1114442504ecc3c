import { ABORTED, type CommandSpec, errorReply, runHandler } from "sherd/core/execution/commands";
import { abortCommand } from "sherd/core/storage/btree";
import { LSNS_PER_ENTRY, replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { FREQUENT_RESTARTS } from "./timings.ts";

type Run = NonNullable<CommandSpec["run"]>;

const changed =
  (change: (run: Run) => Run): NonNullable<Sabotage["commands"]> =>
  (commandOf) =>
  (opcode) => {
    const spec = commandOf(opcode);
    return spec?.run === undefined || !spec.flags.includes("write") ? spec : { ...spec, run: change(spec.run) };
  };

/** The system row that stores the applied position. Its second format points into an entry (docs/formats/entry.md). */
const POSITION = "applied";
const BETWEEN_ENTRIES = 1;

/** A restarted replica forgets which commands of a partly applied entry are done, and applies them again. */
const entryPositionLost: Sabotage = {
  store(store) {
    for (const keyspace of store.keyspaces) {
      const system = keyspace.system.bind(keyspace);
      keyspace.system = (name) => {
        const row = system(name)?.slice();
        if (row !== undefined && name === POSITION) row[0] = BETWEEN_ENTRIES;
        return row;
      };
    }
    return store;
  },
};

/** All writes of one entry get the same version, so WATCH misses a change between two commands of that entry. */
export const versionOfEntry: Sabotage = {
  commands: changed((run) => (context, slot, args) => {
    const version = context.version - (context.version % LSNS_PER_ENTRY);
    return run(version === 0 ? context : replaceMethods(context, { version }), slot, args);
  }),
};

/** A command is rejected after a cache miss, but succeeds on replicas that had its rows in memory. */
const rejectedOnCacheMiss: Sabotage = {
  commands: (commandOf, wallMs, at) => {
    let missed = 0;
    return changed((run) => (context, slot, args) => {
      if (missed === context.version) return errorReply("ERR", "too many rows");
      const reply = runHandler(run, context, slot, args);
      missed = reply === ABORTED ? context.version : 0;
      return reply === ABORTED ? abortCommand() : reply;
    })(commandOf, wallMs, at);
  },
};

export const applyingBugs: readonly Bug[] = [
  {
    name: "entry-position-lost",
    what: "a restarted replica repeats the commands of a partly applied entry",
    make: () => entryPositionLost,
    profile: "tight",
    profileChanges: FREQUENT_RESTARTS,
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "rejected-on-cache-miss",
    what: "a command is rejected on replicas that did not have its rows in memory",
    make: () => rejectedOnCacheMiss,
    profile: "tight",
    breaks: "replicas apply entries identically",
  },
];
