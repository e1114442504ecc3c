import { databaseOf, type GroupId, latin1Bytes, mapKeyOf, type Slot } from "../../base/index.ts";
import { idOf } from "../../storage/btree/index.ts";
import { type Row, RowKind, type RowMetadata } from "../../storage/store/index.ts";
import { hasPayload } from "../state-machine/index.ts";

/** The size of the cache between batches. A running batch may exceed it. */
export const REMOTE_ROW_CACHE_BYTES: number = 32 * 1024 * 1024;
/** The memory that an entry takes beyond its key, row and pages. */
const KEY_OVERHEAD_BYTES = 384;

/** The id of the value whose pages a row names, or 0. */
export const valueIdOf = (row: Row | RowMetadata | null): number =>
  row === null || row.kind === RowKind.string || !hasPayload(row) ? 0 : idOf(row.payload);

/**
 * What the coordinator believes a key's row to be. A new entry assumes that the key does not exist. The shard confirms
 * or corrects every belief before a batch relies on it.
 */
export class CachedKey {
  /** One character for the database, followed by the key as latin1. */
  readonly name: string;
  readonly slot: Slot;
  readonly group: GroupId;
  /** The row as the shard stores it. Of a long string, only the length may be known. */
  row: Row | RowMetadata | null = null;
  /** Pages of the value as of `row.version`. Null means that the page does not exist. */
  pages: Map<number, Uint8Array | null> | undefined;
  /** The size of the row and its pages. */
  bytes = 0;
  /** No shard has said anything about the key yet. */
  isGuess = true;

  // --- The state of the running batch, which `BatchRows` maintains.

  /** The first request that has looked the key up, or -1. */
  firstUsedBy = -1;
  /** The number of the attempt in which the shard has last confirmed `row`. */
  confirmedInAttempt = -1;
  needsValue = false;
  wantedPages: Set<number> | undefined;

  constructor(name: string, slot: Slot, group: GroupId) {
    this.name = name;
    this.slot = slot;
    this.group = group;
  }

  /** The bytes are not stored, because a typed array takes several times the memory of a string. */
  get key(): Uint8Array {
    return latin1Bytes(this.name).subarray(1);
  }

  get version(): number {
    return this.row?.version ?? 0;
  }

  get hasValue(): boolean {
    return this.row === null || hasPayload(this.row);
  }
}

/** The rows and pages that recent batches have used, evicted in LRU order. */
export class RemoteRowCache {
  bytes = 0;
  readonly #keys: Map<string, CachedKey> = new Map();
  readonly #latin1: (bytes: Uint8Array) => string;
  readonly #shardOf: (slot: Slot) => GroupId;

  constructor(latin1: (bytes: Uint8Array) => string, shardOf: (slot: Slot) => GroupId) {
    this.#latin1 = latin1;
    this.#shardOf = shardOf;
  }

  find(slot: Slot, key: Uint8Array): CachedKey | undefined {
    return this.#keys.get(mapKeyOf(this.#nameOf(slot, key)));
  }

  #nameOf(slot: Slot, key: Uint8Array): string {
    return String.fromCharCode(databaseOf(slot)) + this.#latin1(key);
  }

  /** Adds the key if it is unknown. */
  findOrAdd(slot: Slot, key: Uint8Array): CachedKey {
    const name = this.#nameOf(slot, key);
    const mapKey = mapKeyOf(name);
    let cachedKey = this.#keys.get(mapKey);
    if (cachedKey === undefined) {
      cachedKey = new CachedKey(name, slot, this.#shardOf(slot));
      this.#keys.set(mapKey, cachedKey);
      this.bytes += KEY_OVERHEAD_BYTES + name.length;
    }
    return cachedKey;
  }

  /** Replaces the row. `pages` are those of the new row that are known. */
  setRow(cachedKey: CachedKey, row: Row | RowMetadata | null, pages?: Map<number, Uint8Array | null>): void {
    let bytes = row !== null && hasPayload(row) ? row.payload.length : 0;
    for (const page of pages?.values() ?? []) bytes += page?.length ?? 0;
    this.bytes += bytes - cachedKey.bytes;
    cachedKey.bytes = bytes;
    cachedKey.row = row;
    cachedKey.pages = pages;
    cachedKey.isGuess = false;
  }

  addPage(cachedKey: CachedKey, number: number, page: Uint8Array | null): void {
    cachedKey.pages ??= new Map();
    const added = (page?.length ?? 0) - (cachedKey.pages.get(number)?.length ?? 0);
    cachedKey.pages.set(number, page);
    cachedKey.bytes += added;
    this.bytes += added;
  }

  markUsed(cachedKey: CachedKey): void {
    const mapKey = mapKeyOf(cachedKey.name);
    if (this.#keys.delete(mapKey)) this.#keys.set(mapKey, cachedKey);
  }

  /** Evicts entries until the cache has at most `bytesMax`. Call this only between batches. */
  shrink(bytesMax: number): void {
    for (const [mapKey, cachedKey] of this.#keys) {
      if (this.bytes <= bytesMax) return;
      this.#keys.delete(mapKey);
      this.bytes -= KEY_OVERHEAD_BYTES + cachedKey.name.length + cachedKey.bytes;
    }
  }
}
