import * as data from "../data/index.ts";
import { isSuspendedCheckpoint } from "../replay/index.ts";
import { KeyList } from "./key-list.ts";
import type { TransferSink } from "./types.ts";

interface StoreSinkOptions {
  readonly existing: data.Existing;
  /** An index that sherd cannot create is reported, instead of making the file invalid. */
  readonly skipsUnsupported?: boolean;
  /** See `SinkSummary`. */
  readonly mayOmitIndexes?: boolean;
  /** Runs before the users are stored, which may end the access to the store. */
  readonly afterKeys?: (() => Promise<void>) | undefined;
}

export const storeSink =
  (store: data.Store, options: StoreSinkOptions): TransferSink =>
  async (fill, extras) => {
    const conflicts = options.existing === "skip" ? undefined : new KeyList("conflicts", store.notify);
    try {
      const summary = await writingTo(store, options, conflicts)(fill, extras).finally(() => conflicts?.close());
      return { ...summary, conflicts };
    } catch (error) {
      if (conflicts !== undefined && conflicts.count > 0) store.notify(conflicts.describe("conflicts so far"));
      throw error;
    }
  };

const writingTo =
  (
    store: data.Store,
    { existing, skipsUnsupported, mayOmitIndexes, afterKeys }: StoreSinkOptions,
    differing: data.KeyTally | undefined,
  ): TransferSink =>
  async (fill, extras) => {
    const writer = await data.Writer.open(store, existing, { differing });
    const evictions = await data.EvictionWatch.begin(store);
    const indexWriter = new data.IndexWriter(store, existing === "replace");
    const sink: data.Sink = {
      async take(records) {
        await evictions?.before(records);
        // By now, a regular file has been validated.
        if (extras.indexes.length > 0) await indexWriter.catchUp(extras.indexes);
        await writer.take(records.filter((record) => !isSuspendedCheckpoint(record)));
      },
      leaveOut: (key) => writer.leaveOut(key),
    };
    await fill(sink, data.lineChecksFor(store, skipsUnsupported));
    await writer.end();
    await evictions?.end();
    await indexWriter.catchUp(extras.indexes);
    const scripts = await data.storeScripts(store, { texts: extras.scripts });
    const functions = await data.storeFunctions(store, { texts: extras.functions }, existing === "replace");
    await afterKeys?.();
    await data.restoreUsers(store, extras.users);
    return {
      written: writer.written,
      scripts,
      functions,
      indexes: indexWriter.stored,
      mayOmitIndexes,
      acceptsExisting: existing === "skip",
    };
  };
