import type { Slot } from "../../core/base/index.ts";
import { stored } from "../../core/execution/commands/index.ts";
import { type Element, pagedStringLength } from "../../core/storage/btree/index.ts";
import { NEVER_MS, RowKind } from "../../core/storage/store/index.ts";
import { CHUNK_BYTES, IN_FLIGHT_BYTES_MAX, PAGED_VALUES_AT_ONCE_MAX } from "./limits.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "./line.ts";
import type { PageLoader } from "./page-loader.ts";
import type { DataRecord, Sink } from "./record.ts";
import { WeightedSemaphore } from "./semaphore.ts";
import { UnreadableKey } from "./source.ts";
import { readStoredStream } from "./stored-stream.ts";
import { ChunkedValue, type Item, scoreText, type Value, type ValueType, withFieldExpiry } from "./value.ts";
import { inlineElementsOf, ValueWalk } from "./value-walk.ts";
import { runWorkers } from "./workers.ts";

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

interface Collection {
  readonly type: ValueType;
  /** Undefined for a field that has expired. */
  itemOf(element: Element, timeMs: number): Item | undefined;
}

function fieldOf({ name, value }: Element, timeMs: number, mayHaveOrdinals = false): Item | undefined {
  const expiresAtMs = stored.expiryOfField(value, mayHaveOrdinals);
  if (expiresAtMs !== 0 && expiresAtMs <= timeMs) return undefined;
  return withFieldExpiry([name, value.subarray(stored.headerBytesOf(value[0], mayHaveOrdinals))], expiresAtMs);
}

const COLLECTIONS: Readonly<Partial<Record<RowKind, Collection>>> = {
  [RowKind.hash]: { type: "hash", itemOf: fieldOf },
  [RowKind.list]: { type: "list", itemOf: ({ value }) => [value] },
  [RowKind.set]: { type: "set", itemOf: ({ name }) => [name] },
  [RowKind.sortedSet]: {
    type: "zset",
    itemOf: ({ key, name }) => [name, Buffer.from(scoreText(stored.scoreOfKey(key)), "latin1")],
  },
};

const HASH_WITH_ORDINALS: Collection = { type: "hash", itemOf: (element, timeMs) => fieldOf(element, timeMs, true) };

const collectionOf = (kind: RowKind, head: Uint8Array): Collection | undefined =>
  kind === RowKind.hash && stored.mayHaveOrdinals(head) ? HASH_WITH_ORDINALS : COLLECTIONS[kind];

/** The large values of all calls share this budget, so that reading several shards at once takes no more memory. */
const largeValues = new WeightedSemaphore(IN_FLIGHT_BYTES_MAX);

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
    const value = inlineValueOf(row, timeMs);
    if (value === undefined) paged.push(row);
    else add(row, value);
  }
  let heldBytes = 0;
  await runWorkers(paged, PAGED_VALUES_AT_ONCE_MAX, async (row) => {
    const walk = new ValueWalk(row.slot, row.payload, keys.pages, largeValues);
    try {
      const value = await pagedValueOf(row.kind, walk, timeMs);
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

const isOrderedHash = (kind: RowKind, head: Uint8Array): boolean =>
  kind === RowKind.hash && stored.nextOrdinalOf(head) !== stored.NO_ORDINAL;

const byOrdinal = (one: Element, other: Element): number =>
  stored.ordinalAt(one.value, 0) - stored.ordinalAt(other.value, 0);

/** Returns the value if it can be decoded from its row alone. Returns undefined if it needs a `ValueWalk`. */
function inlineValueOf({ kind, payload }: StoredKey, timeMs: number): Value | undefined {
  if (kind === RowKind.string) return payload;
  const collection = collectionOf(kind, payload);
  const elements = collection && inlineElementsOf(payload);
  if (collection === undefined || elements === undefined) return undefined;
  const value = new ChunkedValue(collection.type);
  if (isOrderedHash(kind, payload)) elements.sort(byOrdinal);
  addElements(value, collection, elements, timeMs);
  return value;
}

function addElements(value: ChunkedValue, collection: Collection, elements: readonly Element[], timeMs: number): void {
  for (const element of elements) {
    const item = collection.itemOf(element, timeMs);
    if (item !== undefined) value.add(item);
  }
}

async function pagedValueOf(kind: RowKind, walk: ValueWalk, timeMs: number): Promise<Value> {
  const collection = collectionOf(kind, walk.head);
  if (collection !== undefined) {
    return filled(collection.type, async (value) => {
      const batches = walk.elements(0, kind === RowKind.list);
      if (isOrderedHash(kind, walk.head)) {
        const fields: Element[] = [];
        for await (const elements of batches) fields.push(...elements);
        addElements(value, collection, fields.sort(byOrdinal), timeMs);
      } else for await (const elements of batches) addElements(value, collection, elements, timeMs);
    });
  }
  if (kind === RowKind.stream) return filled("stream", (value) => readStoredStream(walk, value));
  if (kind !== RowKind.pagedString) throw new UnreadableKey(`its row has the unknown kind ${kind}`);
  if (pagedStringLength(walk.head) > UNSPLIT_STRING_BYTES_MAX) {
    return filled("string", async (value) => {
      for await (const piece of walk.stringPieces()) value.add([piece]);
    });
  }
  const pieces: Uint8Array[] = [];
  for await (const piece of walk.stringPieces()) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function filled(type: ValueType, fill: (value: ChunkedValue) => Promise<void>): Promise<ChunkedValue> {
  const value = new ChunkedValue(type);
  try {
    await fill(value);
    return value;
  } catch (error) {
    value.dispose();
    throw error;
  }
}
