import { databaseOf, type GroupId, latin1Bytes, mapKeyOf, type Slot } from "../../base/index.ts";
import { idOf } from "../../storage/btree/index.ts";
import { type Row, RowKind, type RowMetadata } from "../../storage/store/index.ts";
import { hasPayload } from "../state-machine/index.ts";

/** The size of the cache between batches. The cache may grow beyond it while a batch runs. */
export const REMOTE_ROW_CACHE_BYTES: number = 32 * 1024 * 1024;
/** The memory that a `CachedKey` takes in addition to its key, row and pages. */
const KEY_OVERHEAD_BYTES = 384;
/** A sweep visits all keys, so it waits for this many new ones, and until they are this share of the cache. */
const SWEEP_NEW_KEYS_MIN = 2_048;
const SWEEP_NEW_SHARE_MIN = 1 / 8;

/** Outside database 0, a key gets a first character that neither a latin1 string nor a packed key begins with. */
function mapKeyIn(slot: Slot, name: string): string {
  const database = databaseOf(slot);
  return database === 0 ? mapKeyOf(name) : String.fromCharCode(0x100 + database) + mapKeyOf(name);
}

/** Returns the value id under which the row's pages are stored, or 0 if there is none. */
export const valueIdOf = (row: Row | RowMetadata | null): number =>
  row === null || row.kind === RowKind.string || !hasPayload(row) ? 0 : idOf(row.payload);

const payloadBytesOf = (row: Row | RowMetadata | null): number =>
  row !== null && hasPayload(row) ? row.payload.length : 0;

/** The cached pages of a value. Their size is kept up to date, because a long list may have thousands of them. */
export interface KnownPages {
  readonly byNumber: Map<number, Uint8Array | null>;
  readonly bytes: number;
}

interface CachedValue {
  /** The row as the shard stores it. A long string may be cached without its payload. */
  row: Row | RowMetadata;
  /** The cached pages, as of `row.version`. Null means that the page does not exist. */
  pages: Map<number, Uint8Array | null> | undefined;
  /** The size of the row and its pages. */
  bytes: number;
  /** The numbers of the pages that the running batch must fetch. */
  wantedPages: Set<number> | undefined;
}

/**
 * The coordinator's copy of one key's row, which may be stale. A new `CachedKey` guesses that the key does not exist.
 * The shard confirms or corrects the copy before a batch that has used it can commit.
 */
export class CachedKey {
  /** The key as latin1. */
  readonly name: string;
  readonly slot: Slot;
  readonly group: GroupId;
  /** Undefined if the key does not exist. A script can look up a million such keys, so they take little memory. */
  value: CachedValue | undefined;
  /** True until the shard has reported the key's row, or a batch has committed one. */
  isGuess = true;
  /** The value of the cache's counter when the key last moved to the end of the LRU order. */
  movedAt = 0;

  // --- The state of the running batch, which `BatchRows` maintains.

  /** The index of the first request that has looked the key up, or -1. */
  firstUsedBy = -1;
  /** The number of the last batch attempt in which the shard has confirmed `row`. */
  confirmedInAttempt = -1;
  /** Whether a request needs the value, and not only the type, version and expiry time. */
  needsValue = false;

  constructor(name: string, slot: Slot, group: GroupId) {
    this.name = name;
    this.slot = slot;
    this.group = group;
  }

  /** The key's bytes are built on demand, because a typed array takes several times the memory of a string. */
  get key(): Uint8Array {
    return latin1Bytes(this.name);
  }

  is(slot: Slot, key: Uint8Array): boolean {
    const { name } = this;
    if (slot !== this.slot || key.length !== name.length) return false;
    for (let at = key.length - 1; at >= 0; at -= 1) if (key[at] !== name.charCodeAt(at)) return false;
    return true;
  }

  /** The memory that the key takes even if it does not exist. */
  get keyBytes(): number {
    return KEY_OVERHEAD_BYTES + this.name.length;
  }

  get row(): Row | RowMetadata | null {
    return this.value?.row ?? null;
  }

  get pages(): CachedValue["pages"] {
    return this.value?.pages;
  }

  get bytes(): number {
    return this.value?.bytes ?? 0;
  }

  get pageBytes(): number {
    return this.bytes - payloadBytesOf(this.row);
  }

  get wantedPages(): Set<number> | undefined {
    return this.value?.wantedPages;
  }

  set wantedPages(numbers: Set<number> | undefined) {
    if (this.value !== undefined) this.value.wantedPages = numbers;
  }

  get version(): number {
    return this.row?.version ?? 0;
  }

  get hasValue(): boolean {
    return this.row === null || hasPayload(this.row);
  }
}

/** The coordinator's LRU cache of the rows and pages that it has fetched from the shards or has written to them. */
export class RemoteRowCache {
  bytes = 0;
  readonly #keys: Map<string, CachedKey> = new Map();
  readonly #latin1: (bytes: Uint8Array) => string;
  readonly #shardOf: (slot: Slot) => GroupId;
  /** A command looks a key up several times in a row, and comparing the key costs much less than hashing it. */
  #lastFound: CachedKey | undefined;
  #moves = 0;
  #movesAtSweep = 0;
  #keysSinceSweep = 0;

  constructor(latin1: (bytes: Uint8Array) => string, shardOf: (slot: Slot) => GroupId) {
    this.#latin1 = latin1;
    this.#shardOf = shardOf;
  }

  find(slot: Slot, key: Uint8Array): CachedKey | undefined {
    return this.#keys.get(mapKeyIn(slot, this.#latin1(key)));
  }

  findOrAdd(slot: Slot, key: Uint8Array): CachedKey {
    if (this.#lastFound?.is(slot, key) === true) return this.#lastFound;
    const name = this.#latin1(key);
    const mapKey = mapKeyIn(slot, name);
    let cachedKey = this.#keys.get(mapKey);
    if (cachedKey === undefined) {
      cachedKey = new CachedKey(name, slot, this.#shardOf(slot));
      this.#append(mapKey, cachedKey);
      this.bytes += cachedKey.keyBytes;
      this.#keysSinceSweep += 1;
    }
    this.#lastFound = cachedKey;
    return cachedKey;
  }

  #append(mapKey: string, cachedKey: CachedKey): void {
    this.#moves += 1;
    cachedKey.movedAt = this.#moves;
    this.#keys.set(mapKey, cachedKey);
  }

  /** Replaces the row and all cached pages. `pages` are the known pages of the new row. */
  setRow(cachedKey: CachedKey, row: Row | RowMetadata | null, pages?: KnownPages): void {
    const bytes = payloadBytesOf(row) + (pages?.bytes ?? 0);
    this.bytes -= cachedKey.bytes;
    cachedKey.value =
      row === null ? undefined : { row, pages: pages?.byNumber, bytes, wantedPages: cachedKey.wantedPages };
    this.bytes += cachedKey.bytes;
    cachedKey.isGuess = false;
  }

  addPage({ value }: CachedKey, number: number, page: Uint8Array | null): void {
    if (value === undefined) return;
    value.pages ??= new Map();
    const added = (page?.length ?? 0) - (value.pages.get(number)?.length ?? 0);
    value.pages.set(number, page);
    value.bytes += added;
    this.bytes += added;
  }

  /** Moves the keys to the end of the LRU order, except those that are already among that many newest ones. */
  markUsed(cachedKeys: readonly CachedKey[]): void {
    const recentFrom = this.#moves - cachedKeys.length;
    for (const cachedKey of cachedKeys) {
      if (cachedKey.movedAt > recentFrom) continue;
      const mapKey = mapKeyIn(cachedKey.slot, cachedKey.name);
      if (this.#keys.delete(mapKey)) this.#append(mapKey, cachedKey);
    }
  }

  /** Evicts keys until the cache has at most `bytesMax` bytes. Call this only between batches. */
  shrink(bytesMax: number): void {
    this.#lastFound = undefined;
    if (bytesMax === 0) {
      this.#keys.clear();
      this.bytes = 0;
    }
    if (this.#keysSinceSweep >= Math.max(SWEEP_NEW_KEYS_MIN, SWEEP_NEW_SHARE_MIN * this.#keys.size)) this.#sweep();
    for (const [mapKey, cachedKey] of this.#keys) {
      if (this.bytes <= bytesMax) return;
      this.#keys.delete(mapKey);
      this.bytes -= cachedKey.keyBytes + cachedKey.bytes;
    }
  }

  /**
   * Evicts the absent keys that no batch has used since the last sweep. A job queue would otherwise fill the cache with
   * the names of deleted jobs. They save little, because an uncached key is guessed to be absent too.
   */
  #sweep(): void {
    for (const [mapKey, cachedKey] of this.#keys) {
      if (cachedKey.movedAt > this.#movesAtSweep) break;
      if (cachedKey.value !== undefined) continue;
      this.#keys.delete(mapKey);
      this.bytes -= cachedKey.keyBytes;
    }
    this.#movesAtSweep = this.#moves;
    this.#keysSinceSweep = 0;
  }
}
