import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import { keepRecords } from "./selection.ts";
import { warnOfMismatches } from "./sources.ts";
import type { SourceSummary, TransferSource } from "./types.ts";

/** When a copy reads a snapshot. */
export type SnapshotUse = "always" | "if-possible" | "never";

/** Gives the sink the indexes, once and before any key. Without those of a snapshot, it asks the store. */
type SendIndexes = (definitions?: readonly data.IndexEntry[]) => Promise<void>;

/**
 * The contents of a store, or of the database that its address names, for a sink that cannot start again. It reads a
 * cluster snapshot. If there is none, or if it fails halfway, it scans for the keys that the sink does not have yet.
 */
export const copySource = (store: data.Store, use: SnapshotUse): TransferSource => ({
  async read(handlers) {
    let indexes: data.FoundIndexes | undefined;
    const sendIndexes: SendIndexes = async (definitions) => {
      if (indexes !== undefined) return;
      const isKnown = definitions !== undefined && store.database === 0;
      indexes = isKnown ? { definitions, leftOut: [] } : await data.readIndexes(store);
      await handlers.takeExtras({ indexes: indexes.definitions });
    };
    const summary = await readKeys(store, handlers, use, sendIndexes);
    const { extras, unread } = await data.readExtras(store, false);
    await handlers.takeExtras(extras);
    return { ...summary, unread: { ...unread, indexes } };
  },
});

const databasesIn = ({ address: { database } }: data.Store): readonly number[] =>
  database === undefined ? data.EVERY_DATABASE : [database];

async function readKeys(
  store: data.Store,
  sink: data.Sink,
  use: SnapshotUse,
  sendIndexes: SendIndexes,
): Promise<SourceSummary> {
  const delivered = new data.DeliveredKeys();
  const result = use === "never" ? "--no-snapshot was given." : await trySnapshot(store, sink, delivered, sendIndexes);
  if (typeof result !== "string") return result;
  if (use === "always") throw data.noSnapshot(store, result);
  await sendIndexes();
  const isSherd = store.topology.kind === "sherd";
  if (!delivered.isEmpty) store.notify(`warning: ${result} The remaining keys are read one by one.\n`);
  // A key that was delivered twice with different values would be reported as a conflict with the target.
  const rest: data.Sink = {
    take: (records) => sink.take(keepRecords(records, (record) => !delivered.has(record))),
    leaveOut: (key) => (delivered.has(key) ? Promise.resolve() : sink.leaveOut(key)),
  };
  const scan = store.address.database === undefined ? data.readStore : data.readDatabase;
  data.mustCover(await scan(store, rest), databasesIn(store));
  return { note: isSherd ? data.describeNoSnapshot(result) : "" };
}

/** Returns the reason if the source has failed to provide a whole snapshot. A failure of the sink is thrown. */
async function trySnapshot(
  store: data.Store,
  sink: data.Sink,
  delivered: data.DeliveredKeys,
  sendIndexes: SendIndexes,
): Promise<SourceSummary | string> {
  const sinkFailures: unknown[] = [];
  const fail = (error: unknown): never => {
    sinkFailures.push(error);
    throw error;
  };
  const watched: data.Sink = {
    take: (records) => sink.take(records).catch(fail),
    leaveOut: (key) => sink.leaveOut(key).catch(fail),
  };
  // A snapshot also needs the coordinator, so it can time out in a cluster that can still be scanned.
  const own = store.topology.kind === "sherd" ? await store.withOwnTimeout() : undefined;
  try {
    const snapshot = await data.ClusterSnapshot.open(own ?? store);
    if (!(snapshot instanceof data.ClusterSnapshot)) return snapshot.reason;
    warnOfMismatches(snapshot.mismatches, store.notify);
    const databases = databasesIn(store);
    try {
      await sendIndexes(snapshot.indexes);
      data.mustCover(await snapshot.read(watched, databases, delivered), databases);
    } finally {
      await snapshot.close();
    }
    const expirySuspended = snapshot.suspended.filter((database) => databases.includes(database));
    return {
      origin: { snapshotAtMs: snapshot.timeMs, cluster: snapshot.cluster, expirySuspended },
      note: data.describeSnapshot(snapshot.timeMs, expirySuspended),
    };
  } catch (error) {
    if (sinkFailures.length > 0) throw sinkFailures[0];
    if (error instanceof SherdError) return error.detail;
    throw error;
  } finally {
    own?.destroy();
  }
}
