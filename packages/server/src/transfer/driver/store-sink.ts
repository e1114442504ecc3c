import * as data from "../data/index.ts";
import { isSuspendedCheckpoint } from "../replay/index.ts";
import type { TransferSink } from "./types.ts";

interface StoreSinkOptions {
  readonly existing: data.Existing;
  /** Runs before the users are stored, which may end the access to the store. */
  readonly afterKeys?: (() => Promise<void>) | undefined;
}

export const storeSink =
  (store: data.Store, { existing, afterKeys }: StoreSinkOptions): TransferSink =>
  async (fill, extras) => {
    const writer = await data.Writer.open(store, existing);
    const sink: data.Sink = {
      take: (records) => writer.take(records.filter((record) => !isSuspendedCheckpoint(record))),
      leaveOut: (key) => writer.leaveOut(key),
    };
    await fill(sink, data.lineChecksFor(store));
    await writer.end();
    const scripts = await data.storeScripts(store, { texts: extras.scripts });
    const functions = await data.storeFunctions(store, { texts: extras.functions }, existing === "replace");
    await afterKeys?.();
    await data.storeUsers(store, extras.users);
    return { written: writer.written, scripts, functions, acceptsExisting: existing === "skip" };
  };
