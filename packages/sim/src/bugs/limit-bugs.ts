import { PackedRowCursor } from "sherd/core/storage/store";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { FREQUENT_RESTARTS } from "./timings.ts";

/** A snapshot omits one row at each page boundary. */
const rowBetweenPages: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      snapshot() {
        const snapshot = engine.snapshot();
        let pages = 0;
        return replaceMethods(snapshot, {
          readPacked(options, done) {
            pages += 1;
            const omits = pages > 1;
            snapshot.readPacked(options, (page) => {
              const first = new PackedRowCursor(page.bytes);
              done(
                omits && first.next()
                  ? { ...page, bytes: page.bytes.subarray(first.end), count: page.count - 1 }
                  : page,
              );
            });
          },
        });
      },
    }),
};

/** The name prefix of a session row. `USED_AT` is the offset of its last use in log time (docs/formats/entry.md). */
const SESSION = "session:";
const USED_AT = 25;
const NEVER_IDLE = 2n ** 50n;

/** A restarted replica never expires the sessions that it loaded, while the other replicas do. */
const sessionsKept: Sabotage = {
  store(store) {
    for (const keyspace of store.keyspaces) {
      const system = keyspace.system.bind(keyspace);
      keyspace.system = (name) => {
        const row = system(name)?.slice();
        if (row !== undefined && name.startsWith(SESSION)) {
          new DataView(row.buffer).setBigUint64(USED_AT, NEVER_IDLE, true);
        }
        return row;
      };
    }
    return store;
  },
};

export const limitBugs: readonly Bug[] = [
  {
    name: "row-between-pages",
    what: "a snapshot omits a row at each page boundary",
    make: () => rowBetweenPages,
    profile: "tight",
    breaks: ["replicas catch up", "the size equals a recount", "the comparison finds equal replicas"],
  },
  {
    name: "sessions-kept",
    what: "a restarted replica never expires the sessions that it loaded",
    make: () => sessionsKept,
    profile: "crashes",
    profileChanges: { ...FREQUENT_RESTARTS, tinyLimits: 1 },
    startsNew: true,
    breaks: ["each command of a session takes effect once", "the comparison finds equal replicas"],
  },
];
