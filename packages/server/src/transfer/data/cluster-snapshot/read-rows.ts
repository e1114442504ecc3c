import { Semaphore } from "async-mutex";
import type { Slot } from "../../../core/base/index.ts";
import { NEVER_MS, type RowKind } from "../../../core/storage/store/index.ts";
import { CHUNK_BYTES, IN_FLIGHT_BYTES_MAX, PAGED_VALUES_AT_ONCE_MAX } from "../limits.ts";
import { UnreadableKey } from "../reading/source.ts";
import type { DataRecord, Sink } from "../record.ts";
import { transferTypeOf } from "../types/table.ts";
import { ChunkedValue, type Value } from "../values/value.ts";
import { runWorkers } from "../workers.ts";
import type { PageLoader } from "./page-loader.ts";
import { ValueWalk } from "./value-walk.ts";

/** The row of a key in a node's store. */
export interface StoredKey {
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly kind: RowKind;
  readonly expiresAtMs: number;
  readonly payload: Uint8Array;
}

/** Some rows of one database of a shard, and access to that database's pages at the same log position. */
export interface StoredKeys {
  /** The number that clients use. */
  readonly database: number;
  /** Keys and fields that expire up to this Unix time are skipped. */
  readonly timeMs: number;
  readonly rows: readonly StoredKey[];
  readonly pages: PageLoader;
}

/** The large values of all calls share this budget, so that reading several shards at once takes no more memory. */
const largeValues = new Semaphore(IN_FLIGHT_BYTES_MAX);

/**
 * Decodes stored rows (docs/formats/values.md), and resolves when the sink has received each key as a record or as left
 * out.
 */
export async function readRows(keys: StoredKeys, sink: Sink): Promise<void> {
  const { database, timeMs } = keys;
  const records: DataRecord[] = [];
  const add = ({ key, expiresAtMs }: StoredKey, value: Value): void => {
    // A hash whose fields have all expired no longer exists.
    if (value instanceof ChunkedValue && value.chunkCount === 0) return;
    records.push({
      database,
      key,
      value,
      expiresAtMs: expiresAtMs === NEVER_MS ? undefined : expiresAtMs || undefined,
    });
  };
  const paged: StoredKey[] = [];
  for (const row of keys.rows) {
    if (row.expiresAtMs !== 0 && row.expiresAtMs <= timeMs) continue;
    const value = transferTypeOf(row.kind)?.fromRow(row, timeMs);
    if (value === undefined) paged.push(row);
    else add(row, value);
  }
  let heldBytes = 0;
  await runWorkers(paged, PAGED_VALUES_AT_ONCE_MAX, async (row) => {
    const walk = new ValueWalk(row.slot, row.payload, keys.pages, largeValues);
    try {
      const type = transferTypeOf(row.kind);
      if (type === undefined) throw new UnreadableKey(`its row has the unknown kind ${row.kind}`);
      const value = await type.fromPages(walk, timeMs);
      add(row, value);
      heldBytes += value instanceof ChunkedValue ? value.cost : value.length;
      if (heldBytes < CHUNK_BYTES) return;
      heldBytes = 0;
      await sink.take(records.splice(0));
    } catch (error) {
      if (!(error instanceof UnreadableKey)) throw error;
      await sink.leaveOut({ database, key: row.key, reason: error.message });
    } finally {
      walk.end();
    }
  });
  if (records.length > 0) await sink.take(records);
}
