import { assert, hashSlotOf, mark, type Slot } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { damageError } from "./damage.ts";
import type { Databases } from "./databases.ts";
import { fillStoredKey, KEY_PREFIX_BYTES, type RowCodec } from "./layout.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { Home } from "./rows/home.ts";
import type { Page } from "./rows/pages.ts";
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
  readonly pages: Page[] = [];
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
    this.#fetches.released(this.pages);
  }
}

/** A row that the engine is asked for, or will be. */
class Ask {
  /** In the order in which they were made. */
  readonly number: number;
  readonly database: MemoryDatabase;
  readonly home: Home;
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
  begun = false;

  constructor(
    number: number,
    database: MemoryDatabase,
    home: Home,
    slot: Slot,
    key: string,
    name: string,
    urgency: FetchUrgency,
  ) {
    this.number = number;
    this.database = database;
    this.home = home;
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
class AskQueue {
  #asks: Ask[] = [];
  #head = 0;
  /** Those that were put back, the oldest last. */
  readonly #again: Ask[] = [];

  get length(): number {
    return this.#again.length + this.#asks.length - this.#head;
  }

  get first(): Ask | undefined {
    return this.#again.at(-1) ?? this.#asks[this.#head];
  }

  push(ask: Ask): void {
    this.#asks.push(ask);
  }

  /** Before those that were never taken. Among them by age, or what two reads leave could push each other back for ever. */
  putBack(asks: readonly Ask[]): void {
    this.#again.push(...asks);
    this.#again.sort((one, other) => other.number - one.number);
  }

  shift(): void {
    if (this.#again.pop() !== undefined) return;
    this.#head += 1;
    if (this.#head < this.#asks.length / 2) return;
    this.#asks = this.#asks.slice(this.#head);
    this.#head = 0;
  }
}

/** A read of the engine that is not answered. */
interface Question {
  /** Of `Rows.asked`. */
  readonly generation: number;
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
  readonly #queues: Record<FetchUrgency, AskQueue> = {
    now: new AskQueue(),
    ahead: new AskQueue(),
    background: new AskQueue(),
  };
  /** By home and name. */
  readonly #asks: Map<Home, Map<string, Ask>> = new Map();
  /** All their rows are in memory; told in the next pass, never inside the call. */
  #ready: Fetch[] = [];
  /** Oldest first. */
  #questions: Question[] = [];
  #fetches = 0;
  #asked = 0;
  /** Pages that fetches keep, each as often as it is kept. */
  pinnedPages = 0;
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

  add(space: FetchSource, needs: readonly RowNeed[], done: (pins: Pins) => void, urgency: FetchUrgency): void {
    this.#fetches += 1;
    const fetch = new Fetch(this, this.#fetches, space.lifecycle, done);
    for (const need of needs) {
      const database = space.databases.forRead(need.slot);
      // A database that was never written has no keys.
      if (database === undefined) continue;
      const slot = hashSlotOf(need.slot);
      const local = slot === need.slot ? need : { ...need, slot };
      if (!this.#hold(fetch, homeOf(database, local), local)) this.#ask(fetch, database, local, urgency);
    }
    if (fetch.waiting === 0) this.#ready.push(fetch);
    this.#env.requestPass();
  }

  /** False: the row has to be read. */
  #hold(fetch: Fetch, home: Home, { slot, key, headOnly }: Pick<RowNeed, "slot" | "key" | "headOnly">): boolean {
    const rows = this.#rows;
    rows.key.readText(key);
    const place = rows.find(home, slot);
    if (place === ABSENT) return true;
    if (place < 0 || (headOnly !== true && rows.row(place) === undefined)) return false;
    fetch.pages.push(rows.pin(place));
    this.pinnedPages += 1;
    return true;
  }

  #ask(fetch: Fetch, database: MemoryDatabase, need: RowNeed, urgency: FetchUrgency): void {
    const { slot, key, headOnly } = need;
    const home = homeOf(database, need);
    let asks = this.#asks.get(home);
    if (asks === undefined) {
      asks = new Map();
      this.#asks.set(home, asks);
    }
    const name = String.fromCharCode(slot) + key;
    let ask = asks.get(name);
    // What is under way may be answered by a head: who needs the value asks once more.
    if (ask === undefined || (ask.begun && headOnly !== true && !ask.withValue)) {
      this.#asked += 1;
      ask = new Ask(this.#asked, database, home, slot, key, name, urgency);
      asks.set(name, ask);
      this.#queues[urgency].push(ask);
    } else if (isMoreUrgent(urgency, ask.urgency)) {
      // Also of one that has begun: it may have to be asked again.
      ask.urgency = urgency;
      if (!ask.begun) this.#queues[urgency].push(ask);
    }
    if (headOnly !== true) ask.withValue = true;
    ask.fetches.push(fetch);
    fetch.waiting += 1;
  }

  released(pages: readonly Page[]): void {
    for (const page of pages) this.#rows.unpin(page);
    this.pinnedPages -= pages.length;
    const { now, ahead, background } = this.#queues;
    const wait = now.length + ahead.length + background.length;
    if (wait > 0 || this.#rows.pages.cacheBytes > this.#cacheBytesMax) this.#env.requestPass();
  }

  /** `evicting`: the cache is over its limit and may free something in the passes to come. */
  pass(evicting: boolean): void {
    const crowded = this.#rows.pages.cacheBytes > this.#cacheBytesMax + this.#bytesOverMax;
    if (crowded) mark("store: fetches wait for memory");
    const readsMax = crowded ? 1 : FETCH_BATCHES_INFLIGHT_MAX;
    while (this.#questions.length < readsMax && !(crowded && evicting)) {
      const asks = this.#next(crowded);
      if (asks.length === 0) break;
      this.#start(asks);
    }
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    for (const fetch of ready) tell(fetch);
  }

  /** The asks of the next read. `oneFetch`: all of the oldest fetch that is needed now. */
  #next(oneFetch: boolean): Ask[] {
    const asks: Ask[] = [];
    while (asks.length < FETCH_KEYS_PER_BATCH_MAX) {
      const queue = this.#queue(oneFetch, asks.length);
      const ask = queue.first;
      if (ask === undefined) break;
      if (!ask.begun && oneFetch && asks.length > 0 && ask.fetches[0] !== asks[0]?.fetches[0]) break;
      queue.shift();
      if (ask.begun) continue;
      ask.begun = true;
      // Written meanwhile.
      if (this.#isThere(ask)) this.#leave(ask, this.#ready);
      else asks.push(ask);
    }
    return asks;
  }

  /** An entry holds back all behind it, a read only itself, and nobody waits for the background. */
  #queue(oneFetch: boolean, asks: number): AskQueue {
    const { now, ahead, background } = this.#queues;
    if (oneFetch) return now;
    if (ahead.length > 0) return ahead;
    // Not the last one: whoever comes next would wait for its end.
    return now.length === 0 && (asks > 0 || this.#questions.length === 0) ? background : now;
  }

  #isThere({ home, slot, key, withValue }: Ask): boolean {
    const rows = this.#rows;
    rows.key.readText(key);
    const place = rows.find(home, slot);
    return place === ABSENT || (place > 0 && (!withValue || rows.row(place) !== undefined));
  }

  #start(asks: readonly Ask[]): void {
    const question: Question = { generation: this.#rows.pages.asked() };
    this.#questions.push(question);
    const keys = primaryKeys(asks);
    const take = (values: readonly (Uint8Array | null | undefined)[], damage?: string): void => {
      const complete: Fetch[] = [];
      this.misses += values.length;
      if (values.length < asks.length) this.#askAgain(asks.slice(values.length));
      for (let i = 0; i < values.length; i += 1) {
        this.#keep(asks[i] as Ask, keys[i] as Uint8Array, values[i], damage);
        this.#leave(asks[i] as Ask, complete);
      }
      this.#questions = this.#questions.filter((other) => other !== question);
      this.#rows.pages.answered(this.#questions[0]?.generation);
      complete.sort((one, other) => one.number - other.number);
      for (const fetch of complete) tell(fetch);
      // For the next read, and for the cache, which this one may have filled beyond its limit.
      this.#env.requestPass();
    };
    this.#engine.getMany(keys, take, this.#readBytes);
  }

  /** The engine had enough bytes before it came to them: they are the next ones again. */
  #askAgain(asks: readonly Ask[]): void {
    mark("store: a read of the engine ends early");
    for (const ask of asks) ask.begun = false;
    for (const urgency of URGENCIES) this.#queues[urgency].putBack(asks.filter((ask) => ask.urgency === urgency));
  }

  /** Its row, or that there is none, is in memory: all who waited for it keep it there. */
  #leave(ask: Ask, complete: Fetch[]): void {
    const asks = this.#asks.get(ask.home);
    if (asks?.get(ask.name) === ask) asks.delete(ask.name);
    if (asks?.size === 0) this.#asks.delete(ask.home);
    for (const fetch of ask.fetches) {
      if (!ask.home.dead) this.#hold(fetch, ask.home, { slot: ask.slot, key: ask.key, headOnly: true });
      fetch.waiting -= 1;
      if (fetch.waiting === 0) complete.push(fetch);
    }
  }

  #keep(ask: Ask, key: Uint8Array, value: Uint8Array | null | undefined, damage: string | undefined): void {
    const { home, slot, database, withValue } = ask;
    if (home.dead) return;
    const row = value === undefined || value === null ? undefined : this.#codec.readRow(key, value);
    if (row === undefined && value !== undefined) {
      const what = `Group ${database.group}, slot ${slot}, key ${JSON.stringify(ask.key)} (space ${database.id})`;
      // All fetches that wait for one row belong to the same keyspace.
      const { lifecycle } = ask.fetches[0] as Fetch;
      return lifecycle.reportCorruption(this.#env, damageError(what, value === null ? damage : undefined));
    }
    this.#rows.key.readText(ask.key);
    // Whatever changed the row meanwhile is newer than what the engine answered.
    if (!this.#rows.load(home, slot, row ?? null, withValue)) mark("store: row changed while it was fetched");
  }
}

const homeOf = (database: MemoryDatabase, { isPage }: RowNeed): Home =>
  isPage === true ? database.pages : database.home;

/** Who waits for rows of a damaged space hears nothing more, and so cannot let go of them. */
function tell(fetch: Fetch): void {
  if (fetch.lifecycle.state === "corrupt") fetch.release();
  else fetch.done(fetch);
}

/** The engine's keys of these rows, in one piece of memory: this is the path of every key that is not in memory. */
function primaryKeys(asks: readonly Ask[]): Uint8Array[] {
  let bytes = 0;
  for (const { key } of asks) bytes += KEY_PREFIX_BYTES + key.length;
  const memory = new Uint8Array(bytes);
  let at = 0;
  return asks.map(({ home, slot, key }) => {
    fillStoredKey(memory, at, home, slot, key);
    const start = at;
    at += KEY_PREFIX_BYTES + key.length;
    return memory.subarray(start, at);
  });
}
