import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import type { SourceSummary, TransferSource } from "./types.ts";

/** Gives the sink the indexes, before any key. Without those of a snapshot, it asks the store. */
type SendIndexes = (definitions?: readonly data.IndexEntry[]) => Promise<void>;

/**
 * The contents of a store, or of the database that its address names, for a sink that cannot start again. It reads
 * either a cluster snapshot or the keys one by one.
 */
export const copySource = (store: data.Store, readsSnapshot: boolean, options: data.RoleOptions): TransferSource => ({
  async read(handlers) {
    const roles = await data.RoleWatch.begin(store, options);
    let indexes: data.FoundIndexes | undefined;
    const sendIndexes: SendIndexes = async (definitions) => {
      const isKnown = definitions !== undefined && store.database === 0;
      indexes = isKnown ? { definitions, leftOut: [] } : await data.readIndexes(store);
      await handlers.takeExtras({ indexes: indexes.definitions });
    };
    const summary = await (readsSnapshot ? readSnapshot : scan)(store, handlers, sendIndexes);
    const { extras, unread } = await data.readExtras(store, false);
    await roles.end();
    await handlers.takeExtras(extras);
    return { ...summary, unread: { ...unread, indexes } };
  },
});

const databasesIn = ({ address: { database } }: data.Store): readonly number[] =>
  database === undefined ? data.EVERY_DATABASE : [database];

async function scan(store: data.Store, sink: data.Sink, sendIndexes: SendIndexes): Promise<SourceSummary> {
  await sendIndexes();
  const read = store.address.database === undefined ? data.readStore : data.readDatabase;
  data.mustCover(await read(store, sink), databasesIn(store));
  return { note: data.NO_SNAPSHOT_NOTE };
}

async function readSnapshot(store: data.Store, sink: data.Sink, sendIndexes: SendIndexes): Promise<SourceSummary> {
  const snapshot = await data.ClusterSnapshot.open(store);
  const databases = databasesIn(store);
  try {
    await sendIndexes(snapshot.indexes);
    data.mustCover(await snapshot.read(sink, databases), databases);
  } catch (error) {
    if (!(error instanceof SherdError) || error.code !== "SHERD_SNAPSHOT_LOST") throw error;
    const advice = `The target has only a part of the keys. Empty it, or pass --replace, and run the command again. ${data.WITHOUT_SNAPSHOT}`;
    throw new SherdError(error.code, error.detail, { advice });
  } finally {
    await snapshot.close();
  }
  const expirySuspended = snapshot.suspended.filter((database) => databases.includes(database));
  return {
    origin: { snapshotAtMs: snapshot.timeMs, cluster: snapshot.cluster, expirySuspended },
    mismatches: snapshot.mismatches,
    note: data.describeSnapshot(snapshot.timeMs, expirySuspended),
  };
}
