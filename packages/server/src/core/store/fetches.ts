import { assert, hashSlotOf, mark, type Slot } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { corruptionError } from "./corruption.ts";
import type { Databases } from "./databases.ts";
import { fillStoredKey, KEY_PREFIX_BYTES, type RowCodec } from "./layout.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { Block } from "./rows/arena.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import { ABSENT, type Rows } from "./rows/rows.ts";
import type { FetchUrgency, Pins, RowNeed } from "./types.ts";

/** Keys of one read of the engine; more wait for the next. Each read costs two messages between threads, and a pass. */
export const FETCH_KEYS_PER_BATCH_MAX = 128;
/** Reads of the engine under way at once for fetches. */
const FETCH_BATCHES_INFLIGHT_MAX = 2;

/** The parts of a keyspace that a fetch needs. */
interface FetchSource {
  readonly databases: Databases;
  readonly lifecycle: Lifecycle;
}

/** One call of `Space.fetch`, and the pages that it keeps in memory. */
class Fetch implements Pins {
  readonly #fetches: Fetches;
  /** In the order of the calls. */
  readonly number: number;
  readonly lifecycle: Lifecycle;
  readonly done: (pins: Pins) => void;
  readonly blocks: Block[] = [];
  /** Places in asks that have not been answered. */
  waiting = 0;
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
    this.#fetches.released(this.blocks);
  }
}

/** A row that the engine is asked for, or will be. */
class RowRequest {
  /** In the order in which they were made. */
  readonly number: number;
  readonly database: MemoryDatabase;
  readonly keyIndex: KeyIndex;
  readonly slot: Slot;
  readonly key: string;
  readonly name: string;
  /** Who waits for it. */
  readonly fetches: Fetch[] = [];
  /** Somebody needs its value, however large. */
  withValue = false;
  /** The most urgent of those who wait for it; it stands in that queue, and perhaps in less urgent ones, too. */
  urgency: FetchUrgency;
  /** The engine is being asked, or need not be. */
  started = false;

  constructor(
    number: number,
    database: MemoryDatabase,
    keyIndex: KeyIndex,
    slot: Slot,
    key: string,
    name: string,
    urgency: FetchUrgency,
  ) {
    this.number = number;
    this.database = database;
    this.keyIndex = keyIndex;
    this.slot = slot;
    this.key = key;
    this.name = name;
    this.urgency = urgency;
  }
}

const URGENCIES: readonly FetchUrgency[] = ["background", "ahead", "now"];
const isMoreUrgent = (one: FetchUrgency, other: FetchUrgency): boolean =>
  URGENCIES.indexOf(one) > URGENCIES.indexOf(other);

/** First in, first out. */
class RequestQueue {
  #requests: RowRequest[] = [];
  #head = 0;
  /** Those that were put back, the oldest last. */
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

  /** Before those that were never taken. Among them by age, or what two reads leave could push each other back for ever. */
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

/** A read of the engine that is not answered. */
interface EngineRead {
  /** Of `Rows.asked`. */
  readonly flushNumber: number;
}

/**
 * Reads missing rows from the engine, those of one pass together.
 *
 * What that takes in memory has bounds, whatever is asked for:
 * - Values of which only the head is needed are let go as they come.
 * - Who needs many values asks for their heads first, and knows then how much it asks for.
 * - A read of the engine ends with the value by which it has so many bytes.
 * - All together: when the rows in memory are so far beyond the cache's limit and the cache can free no more, only the
 *   oldest fetch of those that are needed now goes on. It ends, runs, and is released. What was asked for ahead waits: the
 *   entry for which it is may never be committed, and when its turn comes it asks again. So does the background.
 */
export class Fetches {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;
  readonly #rows: Rows;
  readonly #cacheBytesMax: number;
  readonly #bytesOverMax: number;
  readonly #readBytes: number;
  readonly #queues: Record<FetchUrgency, RequestQueue> = {
    now: new RequestQueue(),
    ahead: new RequestQueue(),
    background: new RequestQueue(),
  };
  /** By home and name. */
  readonly #requests: Map<KeyIndex, Map<string, RowRequest>> = new Map();
  /** All their rows are in memory; told in the next pass, never inside the call. */
  #ready: Fetch[] = [];
  /** Oldest first. */
  #reads: EngineRead[] = [];
  #fetches = 0;
  #requestCount = 0;
  /** Pages that fetches keep, each as often as it is kept. */
  pinnedBlocks = 0;
  misses = 0;

  constructor(
    env: Env,
    engine: Engine,
    codec: RowCodec,
    rows: Rows,
    limits: { readonly cacheBytesMax: number; readonly bytesOverMax: number; readonly readBytes: number },
  ) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
    this.#rows = rows;
    this.#cacheBytesMax = limits.cacheBytesMax;
    this.#bytesOverMax = limits.bytesOverMax;
    this.#readBytes = limits.readBytes;
  }

  add(keyspace: FetchSource, needs: readonly RowNeed[], done: (pins: Pins) => void, urgency: FetchUrgency): void {
    this.#fetches += 1;
    const fetch = new Fetch(this, this.#fetches, keyspace.lifecycle, done);
    for (const need of needs) {
      const database = keyspace.databases.forRead(need.slot);
      // A database that was never written has no keys.
      if (database === undefined) continue;
      const slot = hashSlotOf(need.slot);
      const local = slot === need.slot ? need : { ...need, slot };
      if (!this.#pinIfResident(fetch, keyIndexFor(database, local), local))
        this.#request(fetch, database, local, urgency);
    }
    if (fetch.waiting === 0) this.#ready.push(fetch);
    this.#env.requestPass();
  }

  /** False: the row has to be read. */
  #pinIfResident(
    fetch: Fetch,
    keyIndex: KeyIndex,
    { slot, key, headOnly }: Pick<RowNeed, "slot" | "key" | "headOnly">,
  ): boolean {
    const rows = this.#rows;
    rows.key.readText(key);
    const address = rows.find(keyIndex, slot);
    if (address === ABSENT) return true;
    if (address < 0 || (headOnly !== true && rows.row(address) === undefined)) return false;
    fetch.blocks.push(rows.pin(address));
    this.pinnedBlocks += 1;
    return true;
  }

  #request(fetch: Fetch, database: MemoryDatabase, need: RowNeed, urgency: FetchUrgency): void {
    const { slot, key, headOnly } = need;
    const keyIndex = keyIndexFor(database, need);
    let requests = this.#requests.get(keyIndex);
    if (requests === undefined) {
      requests = new Map();
      this.#requests.set(keyIndex, requests);
    }
    const name = String.fromCharCode(slot) + key;
    let request = requests.get(name);
    // What is under way may be answered by a head: who needs the value asks once more.
    if (request === undefined || (request.started && headOnly !== true && !request.withValue)) {
      this.#requestCount += 1;
      request = new RowRequest(this.#requestCount, database, keyIndex, slot, key, name, urgency);
      requests.set(name, request);
      this.#queues[urgency].push(request);
    } else if (isMoreUrgent(urgency, request.urgency)) {
      // Also of one that has begun: it may have to be asked again.
      request.urgency = urgency;
      if (!request.started) this.#queues[urgency].push(request);
    }
    if (headOnly !== true) request.withValue = true;
    request.fetches.push(fetch);
    fetch.waiting += 1;
  }

  released(blocks: readonly Block[]): void {
    for (const block of blocks) this.#rows.unpin(block);
    this.pinnedBlocks -= blocks.length;
    const { now, ahead, background } = this.#queues;
    const wait = now.length + ahead.length + background.length;
    if (wait > 0 || this.#rows.arena.cacheBytes > this.#cacheBytesMax) this.#env.requestPass();
  }

  /** `evicting`: the cache is over its limit and may free something in the passes to come. */
  runIteration(evicting: boolean): void {
    const overLimit = this.#rows.arena.cacheBytes > this.#cacheBytesMax + this.#bytesOverMax;
    if (overLimit) mark("store: fetches wait for memory");
    const readsMax = overLimit ? 1 : FETCH_BATCHES_INFLIGHT_MAX;
    while (this.#reads.length < readsMax && !(overLimit && evicting)) {
      const requests = this.#next(overLimit);
      if (requests.length === 0) break;
      this.#start(requests);
    }
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    for (const fetch of ready) notify(fetch);
  }

  /** The asks of the next read. `oneFetch`: all of the oldest fetch that is needed now. */
  #next(oneFetch: boolean): RowRequest[] {
    const requests: RowRequest[] = [];
    while (requests.length < FETCH_KEYS_PER_BATCH_MAX) {
      const queue = this.#queue(oneFetch, requests.length);
      const request = queue.first;
      if (request === undefined) break;
      if (!request.started && oneFetch && requests.length > 0 && request.fetches[0] !== requests[0]?.fetches[0]) break;
      queue.shift();
      if (request.started) continue;
      request.started = true;
      // Written meanwhile.
      if (this.#isResident(request)) this.#complete(request, this.#ready);
      else requests.push(request);
    }
    return requests;
  }

  /** An entry holds back all behind it, a read only itself, and nobody waits for the background. */
  #queue(oneFetch: boolean, requests: number): RequestQueue {
    const { now, ahead, background } = this.#queues;
    if (oneFetch) return now;
    if (ahead.length > 0) return ahead;
    // Not the last one: whoever comes next would wait for its end.
    return now.length === 0 && (requests > 0 || this.#reads.length === 0) ? background : now;
  }

  #isResident({ keyIndex, slot, key, withValue }: RowRequest): boolean {
    const rows = this.#rows;
    rows.key.readText(key);
    const address = rows.find(keyIndex, slot);
    return address === ABSENT || (address > 0 && (!withValue || rows.row(address) !== undefined));
  }

  #start(requests: readonly RowRequest[]): void {
    const read: EngineRead = { flushNumber: this.#rows.arena.beginEngineRead() };
    this.#reads.push(read);
    const keys = primaryKeys(requests);
    const take = (values: readonly (Uint8Array | null | undefined)[], damage?: string): void => {
      const complete: Fetch[] = [];
      this.misses += values.length;
      if (values.length < requests.length) this.#requeue(requests.slice(values.length));
      for (let i = 0; i < values.length; i += 1) {
        this.#load(requests[i] as RowRequest, keys[i] as Uint8Array, values[i], damage);
        this.#complete(requests[i] as RowRequest, complete);
      }
      this.#reads = this.#reads.filter((other) => other !== read);
      this.#rows.arena.endEngineRead(this.#reads[0]?.flushNumber);
      complete.sort((one, other) => one.number - other.number);
      for (const fetch of complete) notify(fetch);
      // For the next read, and for the cache, which this one may have filled beyond its limit.
      this.#env.requestPass();
    };
    this.#engine.getMany(keys, take, this.#readBytes);
  }

  /** The engine had enough bytes before it came to them: they are the next ones again. */
  #requeue(requests: readonly RowRequest[]): void {
    mark("store: a read of the engine ends early");
    for (const request of requests) request.started = false;
    for (const urgency of URGENCIES)
      this.#queues[urgency].putBack(requests.filter((request) => request.urgency === urgency));
  }

  /** Its row, or that there is none, is in memory: all who waited for it keep it there. */
  #complete(request: RowRequest, complete: Fetch[]): void {
    const requests = this.#requests.get(request.keyIndex);
    if (requests?.get(request.name) === request) requests.delete(request.name);
    if (requests?.size === 0) this.#requests.delete(request.keyIndex);
    for (const fetch of request.fetches) {
      if (!request.keyIndex.dropped)
        this.#pinIfResident(fetch, request.keyIndex, { slot: request.slot, key: request.key, headOnly: true });
      fetch.waiting -= 1;
      if (fetch.waiting === 0) complete.push(fetch);
    }
  }

  #load(request: RowRequest, key: Uint8Array, value: Uint8Array | null | undefined, damage: string | undefined): void {
    const { keyIndex, slot, database, withValue } = request;
    if (keyIndex.dropped) return;
    const row = value === undefined || value === null ? undefined : this.#codec.readRow(key, value);
    if (row === undefined && value !== undefined) {
      const what = `Group ${database.group}, slot ${slot}, key ${JSON.stringify(request.key)} (space ${database.id})`;
      // All fetches that wait for one row belong to the same keyspace.
      const { lifecycle } = request.fetches[0] as Fetch;
      return lifecycle.reportCorruption(this.#env, corruptionError(what, value === null ? damage : undefined));
    }
    this.#rows.key.readText(request.key);
    // Whatever changed the row meanwhile is newer than what the engine answered.
    if (!this.#rows.load(keyIndex, slot, row ?? null, withValue)) mark("store: row changed while it was fetched");
  }
}

const keyIndexFor = (database: MemoryDatabase, { isPage }: RowNeed): KeyIndex =>
  isPage === true ? database.pageIndex : database.keyIndex;

/** Who waits for rows of a damaged space hears nothing more, and so cannot let go of them. */
function notify(fetch: Fetch): void {
  if (fetch.lifecycle.state === "corrupt") fetch.release();
  else fetch.done(fetch);
}

/** The engine's keys of these rows, in one piece of memory: this is the path of every key that is not in memory. */
function primaryKeys(requests: readonly RowRequest[]): Uint8Array[] {
  let bytes = 0;
  for (const { key } of requests) bytes += KEY_PREFIX_BYTES + key.length;
  const memory = new Uint8Array(bytes);
  let at = 0;
  return requests.map(({ keyIndex, slot, key }) => {
    fillStoredKey(memory, at, keyIndex, slot, key);
    const start = at;
    at += KEY_PREFIX_BYTES + key.length;
    return memory.subarray(start, at);
  });
}
