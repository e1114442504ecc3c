import { DATABASES } from "../../../core/base/index.ts";
import type { Coverage } from "../coverage.ts";
import type { Sink } from "../record.ts";
import { surveyDatabases } from "../store/databases.ts";
import type { Store } from "../store/store.ts";
import { Reader } from "./read.ts";
import { scanAllKeys } from "./scan.ts";
import { Source } from "./source.ts";

/** Gives all keys of all databases to the sink, one database after the other. */
export async function readStore(store: Store, sink: Sink): Promise<Coverage> {
  const completed = [await readDatabase(store, sink)];
  const { toRead, empty } = await surveyDatabases(store);
  for (const database of toRead) {
    if (database === store.database) continue;
    const other = await store.openDatabase(database);
    try {
      completed.push(await (database < DATABASES ? readDatabase(other, sink) : leaveOutDatabase(other, sink)));
    } finally {
      other.destroy();
    }
  }
  return [...completed, empty].flat();
}

/** Gives the keys of the store's own database to the sink. */
export async function readDatabase(store: Store, sink: Sink): Promise<Coverage> {
  const reader = new Reader(await Source.open(store));
  return scanAllKeys(store, (keys) => reader.read(keys, sink));
}

function leaveOutDatabase(store: Store, sink: Sink): Promise<Coverage> {
  const reason = `only databases 0 to ${DATABASES - 1} are supported`;
  return scanAllKeys(store, async (keys) => {
    for (const key of keys) await sink.leaveOut({ database: store.database, key, reason });
  });
}
