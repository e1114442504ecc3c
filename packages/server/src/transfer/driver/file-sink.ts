import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import * as rdb from "../rdb/index.ts";
import type { TransferSink } from "./types.ts";

/**
 * Writes an export. If the source delivers its extras only with its keys, the format must be JSON lines, which has them
 * at its end.
 */
export const fileSink =
  (path: string, options: Omit<data.ExportFileOptions, "extras">): TransferSink =>
  async (fill, extras) => {
    const fillCompletely = async (sink: data.Sink): Promise<void> => {
      const missing = await fill(sink);
      // Only the first of these keys are known by name, so the file could not say what it lacks.
      if (!missing.isEmpty)
        throw new SherdError(
          "SHERD_NOT_RESTORABLE",
          `${data.describeLeftOut(missing, "missing from this backup")}Such a backup can only be restored into a cluster.`,
        );
    };
    const { keys, leftOut, ...names } = await data.writeExport(path, fillCompletely, { ...options, extras });
    const indexes = extras.indexes.map(data.nameOfIndex);
    const refused = indexes.map((name) => ({ name, reason: "an RDB file cannot hold its definition" }));
    return {
      ...names,
      indexes: { ...data.NO_STORED_INDEXES, ...(options.format === undefined ? { names: indexes } : { refused }) },
      mayOmitIndexes: true,
      written: { ...data.nothingWritten(), stored: keys, leftOut },
      scripts: { texts: extras.scripts },
      functions: { texts: extras.functions },
    };
  };

/** Returns false only for an empty file, and for an export or RDB file without keys. It stops at the first keys. */
export async function mayHaveKeys(path: string): Promise<boolean> {
  if ((await data.filesAt(path).sizeOf(path)) === 0) return false;
  const found = new Error("the file has keys");
  const take = (): Promise<void> => Promise.reject(found);
  try {
    const input = await data.openInput(path);
    if (!rdb.isRedisFile(input)) {
      await data.readInput({ ...input, isRepeatable: false }, { take, onChecked() {}, async takeExtras() {} });
      return false;
    }
    const stream = new rdb.ByteStream(input.open());
    try {
      return !(await rdb.readRdb(stream, path, { take })).unsupported.isEmpty || (await stream.next()) !== undefined;
    } finally {
      await stream.close();
    }
  } catch (error) {
    if (error === found || error instanceof SherdError) return true;
    throw error;
  }
}
