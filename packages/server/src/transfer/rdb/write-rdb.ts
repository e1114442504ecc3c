import { Mutex } from "async-mutex";
import { SherdError } from "../../core/base/index.ts";
import { RdbFileWriter, type RdbTarget } from "../../core/rdb/index.ts";
import {
  type DataRecord,
  describeLeftOut,
  disposeValue,
  type ExportFormat,
  LeftOut,
  type LeftOutKey,
  type Sink,
  sourceOf,
} from "../data/index.ts";

/** The output is written in parts of about this size. */
const WRITE_BYTES = 256 * 1024;
const FIELD_TTLS =
  "the hash has fields with a TTL; use --rdb-target redis for Redis 7.4 and newer, or --rdb-target valkey for Valkey 9 and newer";

/**
 * The RDB format of `sherd export`. An RDB file cannot say that it lacks keys, so an incomplete one is never finished.
 * The source must not deliver a key twice, because Redis would refuse the file.
 */
export const rdbFormat =
  (target: RdbTarget): ExportFormat =>
  async (write, fill, { scripts, functions, snapshotAtMs = Date.now() }) => {
    const file = new RdbFileWriter(target);
    file.auxiliary("ctime", Buffer.from(String(Math.floor(snapshotAtMs / 1000))));
    for (const code of functions) file.library(code);
    for (const text of scripts) file.auxiliary("lua", text);
    const sink = new RdbSink(file, write, snapshotAtMs);
    await fill(sink);
    const { keys, leftOut } = sink;
    if (!leftOut.isEmpty) {
      const detail = `${describeLeftOut(leftOut, "The file would lack").trimEnd()}.`;
      throw new SherdError("SHERD_RDB_INCOMPLETE", detail);
    }
    for (const bytes of file.finish()) await write(bytes);
    return { keys, leftOut };
  };

class RdbSink implements Sink {
  keys = 0;
  readonly leftOut = new LeftOut();
  readonly #file: RdbFileWriter;
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  readonly #nowMs: number;
  /** Keeps the parts of a large value together. */
  readonly #mutex = new Mutex();

  constructor(file: RdbFileWriter, write: (bytes: Uint8Array) => Promise<void>, nowMs: number) {
    this.#file = file;
    this.#write = write;
    this.#nowMs = nowMs;
  }

  take(records: readonly DataRecord[]): Promise<void> {
    const file = this.#file;
    const writeBuffered = (): Promise<void> => this.#write(file.take());
    return this.#mutex.runExclusive(async () => {
      for (const record of records) {
        const value = sourceOf(record.value, this.#nowMs);
        if (!file.canHold(value)) this.leftOut.add({ ...record, reason: FIELD_TTLS });
        // Once the file is incomplete, the export goes on only to name all such keys.
        if (this.leftOut.isEmpty)
          for (const _ of file.key(record, value)) if (file.bufferedBytes >= WRITE_BYTES) await writeBuffered();
        if (file.bufferedBytes >= WRITE_BYTES) await writeBuffered();
        disposeValue(record.value);
        this.keys += 1;
      }
    });
  }

  leaveOut(key: LeftOutKey): Promise<void> {
    this.leftOut.add(key);
    return Promise.resolve();
  }
}
