import { replaceMethods, type Sabotage } from "../node/index.ts";

/** A snapshot omits one row at each page boundary. */
export const rowBetweenPages: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      snapshot() {
        const snapshot = engine.snapshot();
        let pages = 0;
        return {
          range(options, done) {
            pages += 1;
            const behind = pages > 1 ? 1 : 0;
            snapshot.range(options, (page) => done({ ...page, rows: page.rows.slice(behind) }));
          },
          close: () => snapshot.close(),
        };
      },
    }),
};

/** The name prefix of a session row. `USED_AT` is the offset of its last use in log time (docs/formats/entry.md). */
const SESSION = "session:";
const USED_AT = 25;
const NEVER_IDLE = 2n ** 50n;

/** A restarted replica never expires the sessions that it loaded, while the other replicas do. */
export const sessionsKept: Sabotage = {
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
