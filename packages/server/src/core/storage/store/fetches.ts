import { assert, coverageProbe, hashSlotOf, latin1, mapKeyOf, type Slot } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { corruptionError } from "./corruption.ts";
import type { Databases } from "./databases.ts";
import { fillStoredKey, KEY_HEADER_BYTES, type RowCodec } from "./engine-format.ts";
import type { KeyIndexLoader } from "./key-index-loader.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { Block } from "./rows/block-pool.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import { ABSENT, type MemoryRows } from "./rows/memory-rows.ts";
import type { BlockingReadPolicy, FetchBudget, FetchPriority, Pins, Row, RowToFetch } from "./types.ts";

/**
 * The maximum number of keys in one engine read. Each read costs two messages between threads and one event-loop
 * iteration.
 */
export const FETCH_KEYS_PER_READ_MAX = 128;
/** The maximum number of engine reads in flight for fetches. */
const FETCH_READS_IN_FLIGHT_MAX = 2;
/** While the engine overlaps reads, this many times as many are in flight, with the same bytes in total. */
const OVERLAP_FACTOR = 3;
/** At most this many rows of all keyspaces' prefetches wait for the engine. Each takes about 500 bytes. */
export const PREFETCH_REQUESTS_MAX = 32_768;

/** The parts of a keyspace that a fetch needs. */
interface FetchSource {
  readonly databases: Databases;
  readonly lifecycle: Lifecycle;
}

/** One call of `Keyspace.fetch`, with the arena blocks that it has pinned. */
class Fetch implements Pins {
  readonly #fetches: Fetches;
  /** A sequence number, in the order of the calls. */
  readonly number: number;
  readonly lifecycle: Lifecycle;
  readonly done: (pins: Pins) => void;
  readonly blocks: Block[] = [];
  /** The number of this fetch's row requests that are not complete. */
  waiting = 0;
  budget: FetchBudget | undefined = undefined;
  isBackground = false;
  #released = false;

  constructor(fetches: Fetches, number: number, lifecycle: Lifecycle, done: (pins: Pins) => void) {
    this.#fetches = fetches;
    this.number = number;
    this.lifecycle = lifecycle;
    this.done = done;
  }

  release(): void {
    assert(!this.#released, "pins are released once");
    this.#released = true;
    this.#fetches.unpin(this);
  }
}

/** A queued or running read of one row. Fetches that need the same row share a request. */
class RowRequest {
  /** A sequence number, in the order of creation. */
  readonly number: number;
  readonly database: MemoryDatabase;
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  readonly key: string;
  /** The request's key in `Fetches.#requests`. */
  readonly name: string;
  /** The fetches that wait for the row. */
  readonly fetches: Fetch[] = [];
  /** True if a fetch needs the value, and not only the metadata. */
  withValue = false;
  /**
   * The highest priority among the fetches. The request is in that queue, and may still be in those of lower priority.
   */
  priority: FetchPriority;
  /** True once the request was sent to the engine, or turned out to be unnecessary. */
  started = false;

  constructor(
    number: number,
    database: MemoryDatabase,
    keyIndex: KeyIndex,
    slot: Slot,
    key: string,
    name: string,
    priority: FetchPriority,
  ) {
    this.number = number;
    this.database = database;
    this.keyIndex = keyIndex;
    this.slot = slot;
    this.key = key;
    this.name = name;
    this.priority = priority;
  }
}

const PRIORITIES: readonly FetchPriority[] = ["background", "ahead", "now"];
const isHigherPriority = (one: FetchPriority, other: FetchPriority): boolean =>
  PRIORITIES.indexOf(one) > PRIORITIES.indexOf(other);

/** A FIFO queue of row requests. */
class RequestQueue {
  #requests: RowRequest[] = [];
  #head = 0;
  /** The requests that were put back, with the oldest last. */
  readonly #requeued: RowRequest[] = [];

  get length(): number {
    return this.#requeued.length + this.#requests.length - this.#head;
  }

  get first(): RowRequest | undefined {
    return this.#requeued.at(-1) ?? this.#requests[this.#head];
  }

  push(request: RowRequest): void {
    this.#requests.push(request);
  }

  /**
   * Puts requests back at the front, ordered by age. Without that order, the leftovers of two concurrent reads could
   * starve each other.
   */
  putBack(requests: readonly RowRequest[]): void {
    this.#requeued.push(...requests);
    this.#requeued.sort((one, other) => other.number - one.number);
  }

  shift(): void {
    if (this.#requeued.pop() !== undefined) return;
    this.#head += 1;
    if (this.#head < this.#requests.length / 2) return;
    this.#requests = this.#requests.slice(this.#head);
    this.#head = 0;
  }
}

/** An engine read in flight. */
interface EngineRead {
  /** The result of `RowArena.beginEngineRead`. */
  readonly flushNumber: number;
}

/**
 * Handles cache misses: reads rows from the engine into the row cache. The requests of one event-loop iteration are
 * combined into engine reads of many keys.
 *
 * Memory use is bounded, whatever is requested:
 * - A large value is discarded on arrival if only its metadata is needed.
 * - A caller that needs many values either gives a budget, or fetches their metadata first to learn their total size.
 * - A prefetch leaves out the rows for which its queue has no room.
 * - An engine read stops after the value with which it reaches `readBytes`.
 * - Pinned rows can push the cache beyond its limit. When it is `bytesOverMax` beyond, and eviction can free nothing
 *   more, fetches run one at a time: only the oldest one with priority `now` proceeds. Prefetches end without their
 *   remaining rows, which an entry fetches with `now` when it is applied. Background fetches wait, unless they hold
 *   all the pins, which nobody else would then release.
 */
export class Fetches {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  readonly #keyIndexLoader: KeyIndexLoader;
  /** The present limit of the row cache. */
  cacheBytesMax: number;
  readonly #bytesOverMax: number;
  readonly #readBytes: number;
  readonly #queues: Record<FetchPriority, RequestQueue> = {
    now: new RequestQueue(),
    ahead: new RequestQueue(),
    background: new RequestQueue(),
  };
  /** The open requests, by key index and then by slot and key. */
  readonly #requests: Map<KeyIndex, Map<string, RowRequest>> = new Map();
  /** The fetches whose rows are all in memory. They complete in the next iteration, never inside `add`. */
  #ready: Fetch[] = [];
  /** The engine reads in flight, oldest first. */
  #reads: EngineRead[] = [];
  #fetchCount = 0;
  #requestCount = 0;
  /** The number of pins that fetches hold on arena blocks. */
  pinnedBlocks = 0;
  #backgroundPins = 0;
  misses = 0;

  constructor(
    env: Env,
    engine: Engine,
    codec: RowCodec,
    rows: MemoryRows,
    keyIndexLoader: KeyIndexLoader,
    limits: { readonly cacheBytesMax: number; readonly bytesOverMax: number; readonly readBytes: number },
  ) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#rows = rows;
    this.#keyIndexLoader = keyIndexLoader;
    this.cacheBytesMax = limits.cacheBytesMax;
    this.#bytesOverMax = limits.bytesOverMax;
    this.#readBytes = limits.readBytes;
  }

  get areSlow(): boolean {
    return this.#engine.overlapsReads === true;
  }

  add(
    keyspace: FetchSource,
    rows: readonly RowToFetch[],
    done: (pins: Pins) => void,
    priority: FetchPriority,
    budget?: FetchBudget,
  ): void {
    this.#fetchCount += 1;
    const fetch = new Fetch(this, this.#fetchCount, keyspace.lifecycle, done);
    fetch.budget = budget;
    fetch.isBackground = priority === "background";
    for (const row of rows) {
      if (priority === "ahead" && this.#queues.ahead.length >= PREFETCH_REQUESTS_MAX) break;
      const database = keyspace.databases.forRead(row.slot);
      // A database that was never written has no keys.
      if (database === undefined) continue;
      const slot = hashSlotOf(row.slot);
      const plain = slot === row.slot ? row : { ...row, slot };
      if (!this.#pinIfCached(fetch, keyIndexFor(database, plain), plain))
        this.#request(fetch, database, plain, priority);
    }
    if (fetch.waiting === 0) this.#ready.push(fetch);
    this.#env.requestIteration();
  }

  /**
   * Loads one row with a blocking read, during which no flush or eviction can happen. Returns false if `policy` has not
   * allowed the read, or if the row is corrupt. The caller then fetches the row, which reports the corruption between
   * commands.
   */
  loadBlocking(
    keyIndex: KeyIndex,
    slot: Slot,
    name: Uint8Array,
    withValue: boolean,
    policy: BlockingReadPolicy,
  ): boolean {
    if (!policy.mayBlock()) return false;
    const key = new Uint8Array(KEY_HEADER_BYTES + name.length);
    fillStoredKey(key, 0, keyIndex, slot, latin1(name));
    const value = this.#engine.getNow(key, () => policy.mayBlock());
    policy.endRead?.();
    if (value === "unread") return false;
    const row = value === "absent" ? null : this.#codec.readRow(key, value);
    if (row === undefined) return false;
    this.misses += 1;
    this.#rows.currentKey.set(name);
    this.#cache(keyIndex, slot, row, withValue);
    return true;
  }

  /** Pins the row if it is in memory. Returns false if the row has to be read from the engine. */
  #pinIfCached(
    fetch: Fetch,
    keyIndex: KeyIndex,
    { slot, key, metadataOnly }: Pick<RowToFetch, "slot" | "key" | "metadataOnly">,
  ): boolean {
    const rows = this.#rows;
    rows.currentKey.setText(key);
    const address = rows.find(keyIndex, slot);
    if (address === ABSENT) return true;
    if (address < 0 || (metadataOnly !== true && rows.row(address) === undefined)) return false;
    fetch.blocks.push(rows.pinBlock(rows.arena.blockAt(address)));
    this.pinnedBlocks += 1;
    if (fetch.isBackground) this.#backgroundPins += 1;
    return true;
  }

  #request(fetch: Fetch, database: MemoryDatabase, row: RowToFetch, priority: FetchPriority): void {
    const { slot, key, metadataOnly } = row;
    const keyIndex = keyIndexFor(database, row);
    let requests = this.#requests.get(keyIndex);
    if (requests === undefined) {
      requests = new Map();
      this.#requests.set(keyIndex, requests);
    }
    const name = String.fromCharCode(slot) + mapKeyOf(key);
    let request = requests.get(name);
    // A request in flight for metadata may discard the value, so a fetch that needs the value makes a new request.
    if (request === undefined || (request.started && metadataOnly !== true && !request.withValue)) {
      this.#requestCount += 1;
      request = new RowRequest(this.#requestCount, database, keyIndex, slot, key, name, priority);
      requests.set(name, request);
      this.#queues[priority].push(request);
    } else if (isHigherPriority(priority, request.priority)) {
      // Raise the priority of a started request too, because it may be put back into the queue.
      request.priority = priority;
      if (!request.started) this.#queues[priority].push(request);
    }
    if (metadataOnly !== true) request.withValue = true;
    request.fetches.push(fetch);
    fetch.waiting += 1;
  }

  /** Pins blocks like a fetch whose rows are all in them. */
  pin(keyspace: FetchSource, blocks: Iterable<Block>): Pins {
    const fetch = new Fetch(this, 0, keyspace.lifecycle, () => {});
    for (const block of blocks) fetch.blocks.push(this.#rows.pinBlock(block));
    this.pinnedBlocks += fetch.blocks.length;
    return fetch;
  }

  unpin({ blocks, isBackground }: Fetch): void {
    for (const block of blocks) this.#rows.unpin(block);
    this.pinnedBlocks -= blocks.length;
    if (isBackground) this.#backgroundPins -= blocks.length;
    const { now, ahead, background } = this.#queues;
    const queued = now.length + ahead.length + background.length;
    if (queued > 0 || this.#rows.arena.cacheBytes > this.cacheBytesMax) this.#env.requestIteration();
  }

  /** Starts engine reads and completes fetches. `evicting` says that eviction may still free memory. */
  runIteration(evicting: boolean): void {
    const overLimit = this.#rows.arena.cacheBytes > this.cacheBytesMax + this.#bytesOverMax;
    if (overLimit) coverageProbe("store: fetches wait for memory");
    if (overLimit && !evicting) this.#abandonPrefetches();
    const factor = this.areSlow ? OVERLAP_FACTOR : 1;
    const readsMax = overLimit ? 1 : factor * FETCH_READS_IN_FLIGHT_MAX;
    while (this.#reads.length < readsMax && !(overLimit && evicting)) {
      const requests = this.#takeRequests(overLimit);
      if (requests.length === 0) break;
      this.#startEngineRead(requests, Math.ceil(this.#readBytes / factor));
    }
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    for (const fetch of ready) completeFetch(fetch);
  }

  /** A prefetch must not wait for memory, because its own pins may be what keeps the cache over its limit. */
  #abandonPrefetches(): void {
    const { ahead } = this.#queues;
    for (let request = ahead.first; request !== undefined; request = ahead.first) {
      ahead.shift();
      if (request.started || request.priority === "now") continue;
      request.started = true;
      this.#complete(request, this.#ready);
    }
  }

  /** Takes the requests for the next engine read. With `oneFetch`, they all belong to one fetch. */
  #takeRequests(oneFetch: boolean): RowRequest[] {
    const requests: RowRequest[] = [];
    while (requests.length < FETCH_KEYS_PER_READ_MAX) {
      const queue = this.#chooseQueue(oneFetch, requests.length);
      const request = queue.first;
      if (request === undefined) break;
      if (!request.started && oneFetch && requests.length > 0 && request.fetches[0] !== requests[0]?.fetches[0]) break;
      queue.shift();
      if (request.started) continue;
      request.started = true;
      // The row may have been written since it was requested.
      if (this.#isCached(request) || request.fetches.every(hasUsedBudget)) this.#complete(request, this.#ready);
      else requests.push(request);
    }
    return requests;
  }

  /**
   * Chooses the queue to take from. Prefetches normally go first, because a stalled entry delays all later entries,
   * while a stalled read delays only itself.
   */
  #chooseQueue(oneFetch: boolean, requests: number): RequestQueue {
    const { now, ahead, background } = this.#queues;
    const hasOnlyBackgroundPins = this.#backgroundPins > 0 && this.#backgroundPins === this.pinnedBlocks;
    if (oneFetch) return now.length === 0 && hasOnlyBackgroundPins ? background : now;
    if (ahead.length > 0) return ahead;
    // Background requests never start a second concurrent read, because the next urgent fetch would have to wait.
    return now.length === 0 && (requests > 0 || this.#reads.length === 0) ? background : now;
  }

  #isCached({ keyIndex, slot, key, withValue }: RowRequest): boolean {
    const rows = this.#rows;
    rows.currentKey.setText(key);
    const address = rows.find(keyIndex, slot);
    return address === ABSENT || (address > 0 && (!withValue || rows.row(address) !== undefined));
  }

  #startEngineRead(requests: readonly RowRequest[], bytesMax: number): void {
    const read: EngineRead = { flushNumber: this.#rows.arena.beginEngineRead() };
    this.#reads.push(read);
    const keys = engineKeysOf(requests);
    const take = (values: readonly (Uint8Array | null | undefined)[], corruption?: string): void => {
      const complete: Fetch[] = [];
      this.misses += values.length;
      if (values.length < requests.length) this.#requeue(requests.slice(values.length));
      for (let i = 0; i < values.length; i += 1) {
        this.#load(requests[i] as RowRequest, keys[i] as Uint8Array, values[i], corruption);
        this.#complete(requests[i] as RowRequest, complete);
      }
      this.#reads = this.#reads.filter((other) => other !== read);
      this.#rows.arena.endEngineRead(this.#reads[0]?.flushNumber);
      complete.sort((one, other) => one.number - other.number);
      for (const fetch of complete) completeFetch(fetch);
      // The next read can start, and this read may have filled the cache beyond its limit.
      this.#env.requestIteration();
    };
    this.#engine.getMany(keys, take, bytesMax);
  }

  /** Puts back the requests that an engine read skipped because it had reached its byte limit. */
  #requeue(requests: readonly RowRequest[]): void {
    coverageProbe("store: engine read reaches its byte limit");
    for (const request of requests) request.started = false;
    for (const priority of PRIORITIES)
      this.#queues[priority].putBack(requests.filter((request) => request.priority === priority));
  }

  /** Finishes a request, and pins its row for every waiting fetch if the row is in memory. */
  #complete(request: RowRequest, complete: Fetch[]): void {
    const requests = this.#requests.get(request.keyIndex);
    if (requests?.get(request.name) === request) requests.delete(request.name);
    if (requests?.size === 0) this.#requests.delete(request.keyIndex);
    for (const fetch of request.fetches) {
      if (!request.keyIndex.dropped)
        this.#pinIfCached(fetch, request.keyIndex, { slot: request.slot, key: request.key, metadataOnly: true });
      fetch.waiting -= 1;
      if (fetch.waiting === 0) complete.push(fetch);
    }
  }

  #load(
    request: RowRequest,
    key: Uint8Array,
    value: Uint8Array | null | undefined,
    corruption: string | undefined,
  ): void {
    const { keyIndex, slot, database, withValue } = request;
    if (keyIndex.dropped) return;
    for (const { budget } of request.fetches) if (budget !== undefined) budget.bytesLeft -= value?.length ?? 0;
    const row = value === undefined || value === null ? undefined : this.#codec.readRow(key, value);
    if (row === undefined && value !== undefined) {
      const { group, prefix } = database;
      const what = `Group ${group}, slot ${slot}, key ${JSON.stringify(request.key)} (key prefix ${prefix})`;
      // All fetches that wait for one row belong to the same keyspace.
      const { lifecycle } = request.fetches[0] as Fetch;
      return lifecycle.reportCorruption(this.#env, corruptionError(what, value === null ? corruption : undefined));
    }
    this.#rows.currentKey.setText(request.key);
    // If the row changed during the read, the row in memory is newer than the engine's.
    if (!this.#cache(keyIndex, slot, row ?? null, withValue)) coverageProbe("store: row changed while it was fetched");
  }

  /** Calls `MemoryRows.load`, and counts the lookup if it found nothing, or a row that a write can replace unread. */
  #cache(keyIndex: KeyIndex, slot: Slot, row: Row | null, withValue: boolean): boolean {
    if (row === null || (!withValue && row.expiresAtMs === 0)) this.#keyIndexLoader.countLookup(keyIndex, slot);
    return this.#rows.load(keyIndex, slot, row, withValue);
  }
}

const hasUsedBudget = ({ budget }: Fetch): boolean => budget !== undefined && budget.bytesLeft <= 0;

const keyIndexFor = (database: MemoryDatabase, { isPage }: RowToFetch): KeyIndex =>
  isPage === true ? database.pageIndex : database.keyIndex;

/** Completes a fetch. The caller of a fetch on a corrupt keyspace is never called back, so release its pins here. */
function completeFetch(fetch: Fetch): void {
  if (fetch.lifecycle.state === "corrupt") fetch.release();
  else fetch.done(fetch);
}

/** Builds the engine keys of the requests in one buffer, because every cache miss takes this path. */
function engineKeysOf(requests: readonly RowRequest[]): Uint8Array[] {
  let bytes = 0;
  for (const { key } of requests) bytes += KEY_HEADER_BYTES + key.length;
  const memory = new Uint8Array(bytes);
  let at = 0;
  return requests.map(({ keyIndex, slot, key }) => {
    fillStoredKey(memory, at, keyIndex, slot, key);
    const start = at;
    at += KEY_HEADER_BYTES + key.length;
    return memory.subarray(start, at);
  });
}
