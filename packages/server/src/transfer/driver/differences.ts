import * as data from "../data/index.ts";
import type { Selection } from "./selection.ts";
import { type TransferOptions, transfer } from "./transfer.ts";
import type { TransferSink, TransferSource } from "./types.ts";

/**
 * Returns the keys whose values a transfer that replaces keys would overwrite with other ones, and writes nothing.
 * The source must be readable again afterwards. Its warnings are left to that transfer.
 */
export async function findDifferences(
  source: TransferSource,
  selection: Selection,
  store: data.Store,
  options: TransferOptions,
): Promise<data.KeyTally> {
  const sink: TransferSink = async (fill) => {
    const finder = new data.DifferenceFinder(store);
    await fill(finder);
    const written = { ...data.nothingWritten(), differing: await finder.end() };
    return { written, scripts: { texts: [] }, functions: { texts: [] }, indexes: data.NO_STORED_INDEXES };
  };
  const monitor = { ...options.monitor, warn() {} };
  return (await transfer(source, selection, sink, { ...options, monitor })).written.differing;
}
