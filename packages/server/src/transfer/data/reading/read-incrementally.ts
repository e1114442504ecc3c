import type { ValueType } from "../../../core/rdb/index.ts";
import { outageOf } from "../store/retrier.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { ChunkedValue } from "../values/value.ts";
import { AttemptAborted, IncrementalReader } from "./incremental-reader.ts";
import { type Attempt, addChecked, type Source } from "./source.ts";

/**
 * Reads a value of any size with many commands, under an optimistic lock (WATCH, then EXEC). The value is returned only
 * if the key was not written meanwhile.
 */
export async function readIncrementally(source: Source, key: Uint8Array, type: ValueType): Promise<Attempt> {
  const { store } = source;
  const value = new ChunkedValue(type);
  let attempt: Attempt | undefined;
  try {
    attempt = await store.withConnection(store.serverOf(key), (connection) =>
      readWatched(source, new IncrementalReader(store, connection, key), value),
    );
    return attempt;
  } catch (error) {
    if (error instanceof AttemptAborted) return { status: error.status };
    if (outageOf(error) !== undefined) return { status: "disconnected" };
    throw error;
  } finally {
    if (attempt?.status !== "read") value.dispose();
  }
}

async function readWatched(source: Source, reader: IncrementalReader, value: ChunkedValue): Promise<Attempt> {
  const { key } = reader;
  await reader.call(["WATCH", key]);
  const isConsistent = await TRANSFER_TYPES[value.type].readItems(reader, (item) => addChecked(value, item), source);
  const expiry = await Promise.all(source.expiryCommands(key).map((command) => reader.call(command)));
  const check = await Promise.all(source.watchCheckCommands(key).map((command) => reader.call(command)));
  const { exists, expiresAtMs } = source.parseKeyReplies(key, expiry);
  if (!exists) return { status: "gone" };
  if (!isConsistent || check.at(-1) === null) return { status: "changed", cost: value.cost + value.holeBytes };
  return value.chunkCount === 0 ? { status: "gone" } : { status: "read", value, expiresAtMs };
}
