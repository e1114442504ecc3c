import { assert, type Slot, type SpaceId } from "../../base/index.ts";
import { newRow } from "../row.ts";
import { NO_ROW, type Row, type RowHead, type RowKind } from "../types.ts";
import { ENDS, MARKS, REMOVED, USED } from "./entry.ts";
import type { Home } from "./home.ts";
import { Homes } from "./homes.ts";
import { KeyHash } from "./key-hash.ts";
import { PAGE_WORDS, type Page, Pages, wordOf } from "./pages.ts";
import { roomToGrow } from "./room-to-grow.ts";
import { RowPages } from "./row-pages.ts";
import {
  At,
  DELETED,
  endAt,
  FIRST_WORD,
  GONE,
  HEAD_WORDS,
  keyAt,
  keyBytesAt,
  kindIn,
  Mark,
  payloadAt,
  payloadOf,
  ROOM_BYTES_MAX,
  roomAt,
  setLength,
  setVersion,
  sizeAt,
  slotIn,
  versionAt,
} from "./row-words.ts";
import { TableMemory } from "./table-memory.ts";
import { Tidying } from "./tidying.ts";
import { Uses } from "./uses.ts";
import { Warming } from "./warming.ts";

const UNCHANGEABLE = GONE | Mark.own | Mark.shown;

/** What `find` says of a key without a row in memory: there is certainly none; the engine has one; nobody knows. */
export const ABSENT = 0;
export const COLD = -1;
export const UNKNOWN = -2;

/** A key whose row in the engine, or on its way there, has an end that it has no more. */
export interface LostEnding {
  readonly home: Home;
  readonly slot: Slot;
  /** latin1 of its bytes. */
  readonly key: string;
  readonly endsAtMs: number;
}

/** What a flush carries, as of the moment of `freeze`. */
export interface Frozen {
  readonly pages: readonly Page[];
  readonly lostEndings: readonly LostEnding[];
}

export interface RowsOptions {
  /** Random: nobody outside can know which keys meet in the tables. */
  readonly seeds: readonly [number, number];
  /** A larger value that nobody needs is let go before its head. */
  readonly headValueBytesMax: number;
  /** Beyond this, keys that are not in memory are not remembered: the engine has to be asked for them. */
  readonly directoryBytesMax: number;
  /** Small for tests. */
  readonly pageWords?: number;
}

/** Looks at a row in a page; `words` and `at` as in `row-words.ts`. */
export type Visit = (home: Home, page: Page, at: number) => void;

/**
 * All rows of a node that are in memory, as bytes in pages, and the directory of all keys. A row is written once and never
 * changed, but for what `roomIn` gives: a change writes another, and the table's entry points there. So a flush that began before the change still finds
 * what it has to carry, and whoever was shown a payload may keep the view.
 *
 * Of a row that only the engine has, the entry holds further bits of the key's hash: 73 bits with the slot. Two keys of a slot
 * that agree in all of them would be taken for one; among a hundred million keys that is as likely as one in a million.
 */
export class Rows {
  /** The key that all that is asked and changed is about: read it there first. */
  readonly key: KeyHash;
  readonly pages: RowPages;
  readonly #tables: TableMemory = new TableMemory();
  readonly #homes: Homes = new Homes(this.#tables);
  readonly #tidying: Tidying;
  readonly #headValueBytesMax: number;
  /** Of a payload that is changed where it stands. */
  readonly #roomBytesMax: number;
  readonly #directoryBytesMax: number;
  #lostEndings: LostEnding[] = [];
  /** The word of the entry that `find` found, in the table of its home. */
  #found = -1;
  /** That `find` found last. */
  place = 0;
  readonly uses: Uses = new Uses();
  readonly warming: Warming;
  /** Look-ups that were answered from memory. */
  hits = 0;

  constructor({ seeds, headValueBytesMax, directoryBytesMax, pageWords }: RowsOptions) {
    this.key = new KeyHash(...seeds);
    const pages = new Pages(pageWords ?? PAGE_WORDS);
    this.pages = new RowPages(pages);
    this.warming = new Warming(this.#tables, pages, this.uses);
    this.#headValueBytesMax = headValueBytesMax;
    this.#roomBytesMax = Math.min(this.pages.ownBytesMin - 1, ROOM_BYTES_MAX);
    this.#directoryBytesMax = directoryBytesMax;
    this.#tidying = new Tidying(this.pages, this.#homes, this.key, () => !this.directoryFull);
  }

  get directoryBytes(): number {
    return this.#tables.bytes;
  }

  /** There is room for what was left out. */
  get directoryHalfEmpty(): boolean {
    return this.#tables.bytes <= this.#directoryBytesMax / 2;
  }

  get directoryFull(): boolean {
    return this.#tables.bytes > this.#directoryBytesMax;
  }

  /** `known`: the engine has no row of it. */
  addHome(spaceId: SpaceId, known: boolean, hasPages = false): Home {
    return this.#homes.add(spaceId, known, hasPages);
  }

  /** Its rows are nobody's any more; those that a flush has begun to carry are still carried. */
  dropHome(home: Home): void {
    home.diedIn = this.pages.active;
    home.forget();
    home.table.clear();
    this.#lostEndings = this.#lostEndings.filter((lost) => lost.home !== home);
    this.#tidying.homeDied();
  }

  /** Of the row at this word of the page. */
  homeOf(page: Page, at: number): Home {
    return this.#homes.of(page, at);
  }

  /** See `Tidying.run`. */
  tidy(stepsMax: number, cacheBytesMax: number): boolean {
    return this.#tidying.run(stepsMax, cacheBytesMax);
  }

  // --- reading

  /** The place of the key's row, ABSENT, COLD or UNKNOWN. A deleted key has a place, too, until the engine knows of it. */
  find(home: Home, slot: number): number {
    const hash = this.key;
    const { table } = home;
    const { tag } = hash;
    let cold = -1;
    for (let at = table.seek(slot, tag); at >= 0; at = table.next(tag, at)) {
      const place = table.words[at + 1] as number;
      if (place < 0) {
        if ((place & ~MARKS) === hash.rest) cold = at;
      } else if (this.#has(place)) {
        this.#found = at;
        this.place = place;
        return place;
      }
    }
    this.#found = cold;
    if (cold >= 0) return ((table.words[cold + 1] as number) & REMOVED) === 0 ? COLD : ABSENT;
    return slot < home.knownBelow ? ABSENT : UNKNOWN;
  }

  #has(place: number): boolean {
    const { words } = this.pages.of(place);
    const at = wordOf(place);
    const { length, words: key } = this.key;
    if (keyBytesAt(words, at) !== length) return false;
    for (let i = 0, from = at + HEAD_WORDS, count = (length + 3) >> 2; i < count; i += 1) {
      if (words[from + i] !== key[i]) return false;
    }
    return true;
  }

  /** The row that `find` found counts as used, so that it stays longer than others. */
  use(home: Home, place: number): void {
    this.uses.count(this.key.tag);
    this.keep(home, place);
  }

  /** The same of a row that is no key, and whose uses nobody asks for. */
  keep(home: Home, place: number): void {
    if (this.pages.of(place).pins > 0) return;
    const { words } = home.table;
    words[this.#found] = (words[this.#found] as number) | USED;
  }

  /** Null: deleted. Undefined: its payload is not in memory. */
  row(place: number): Row | null | undefined {
    const page = this.pages.of(place);
    const { words } = page;
    const at = wordOf(place);
    const flags = words[at + At.flags] as number;
    const kind = kindIn(flags);
    if (kind === DELETED) return null;
    if ((flags & Mark.headOnly) !== 0) return undefined;
    return newRow(kind as RowKind, endAt(words, at), versionAt(words, at), payloadOf(page, at));
  }

  /** The same without what a page has no use for. */
  payload(place: number): Uint8Array | null | undefined {
    const page = this.pages.of(place);
    const at = wordOf(place);
    const flags = page.words[at + At.flags] as number;
    if (kindIn(flags) === DELETED) return null;
    return (flags & Mark.headOnly) !== 0 ? undefined : payloadOf(page, at);
  }

  head(place: number): RowHead | null {
    const { words } = this.pages.of(place);
    const at = wordOf(place);
    const kind = kindIn(words[at + At.flags] as number);
    if (kind === DELETED) return null;
    return newRow(kind as RowKind, endAt(words, at), versionAt(words, at), { length: words[at + At.length] as number });
  }

  /** When the key's row ends, 0: never; NO_ROW: there is none; undefined: that is not known. */
  endOf(home: Home, slot: number): number | undefined {
    const place = this.find(home, slot);
    if (place === ABSENT) return NO_ROW;
    if (place === UNKNOWN) return undefined;
    if (place === COLD) return ((home.table.words[this.#found + 1] as number) & ENDS) === 0 ? 0 : undefined;
    const { words } = this.pages.of(place);
    const at = wordOf(place);
    return kindIn(words[at + At.flags] as number) === DELETED ? NO_ROW : endAt(words, at);
  }

  /** Of the row at this place. */
  kindOf(place: number): number {
    return kindIn(this.pages.of(place).words[wordOf(place) + At.flags] as number);
  }

  /** The payload of the row at this place stays as it is: a reply may point there. */
  show(place: number): void {
    const page = this.pages.of(place);
    const { words } = page;
    const at = wordOf(place) + At.flags;
    words[at] = (words[at] as number) | Mark.shown;
    page.isShown = true;
  }

  /**
   * Where the payload of the key's row stands, which is in memory, to be changed there; it has so many bytes from now on. It moves first if it
   * may not be changed where it is. Undefined: a payload of this length has a buffer of its own, which may be another row's, too.
   */
  roomIn(home: Home, slot: number, length: number, version: number): Uint8Array | undefined {
    let place = this.find(home, slot);
    if (!this.mayChangeAt(place, length)) {
      const { words } = this.pages.of(place);
      const at = wordOf(place);
      const before = words[at + At.length] as number;
      const roomBytesMax = this.#roomBytesMax;
      if (((words[at + At.flags] as number) & Mark.own) !== 0 || Math.max(length, before) > roomBytesMax)
        return undefined;
      const roomBytes = Math.min(roomBytesMax, length > before ? roomToGrow(home.hasPages, before, length) : before);
      this.put(home, slot, this.row(place) as Row, roomBytes);
      place = this.find(home, slot);
    }
    return this.roomAt(place, length, version);
  }

  /**
   * Whether the payload at this place may be changed there, to one of so many bytes: the row has not moved, no flush has begun to carry it, no
   * reply may point there, and there is room.
   */
  mayChangeAt(place: number, length: number): boolean {
    const { words, generation } = this.pages.of(place);
    const at = wordOf(place);
    return (
      ((words[at + At.flags] as number) & UNCHANGEABLE) === 0 &&
      generation === this.pages.active &&
      length <= roomAt(words, at) * 4 &&
      Math.max(length, words[at + At.length] as number) <= this.#roomBytesMax
    );
  }

  /** Behind a `mayChangeAt` that said so. */
  roomAt(place: number, length: number, version: number): Uint8Array {
    const { words, buffer } = this.pages.of(place);
    const at = wordOf(place);
    if (words[at + At.length] !== length) setLength(words, at, length);
    setVersion(words, at, version);
    return new Uint8Array(buffer, payloadAt(words, at) * 4, roomAt(words, at) * 4);
  }

  /** Keeps the page of a row in memory until `unpin`. */
  pin(place: number): Page {
    const page = this.pages.of(place);
    page.pins += 1;
    return page;
  }

  unpin(page: Page): void {
    page.pins -= 1;
  }

  /** Rows that the engine does not have yet, the newest of each key; deleted ones have the kind `DELETED`. */
  eachUnflushed(visit: Visit): void {
    for (let number = 0; number < this.pages.end; number += 1) {
      const page = this.pages.find(number);
      if (page !== undefined && !this.pages.isFlushed(page.generation)) this.#each(page, visit);
    }
  }

  /** Some rows, evenly spread over the pages, for an average. */
  sample(rowsMax: number, visit: Visit): void {
    const step = Math.max(1, Math.ceil(this.pages.end / Math.max(1, rowsMax / 64)));
    for (let number = 0; number < this.pages.end; number += step) {
      const page = this.pages.find(number);
      if (page === undefined) continue;
      let left = 64;
      for (let at = FIRST_WORD; at < page.top && left > 0; at += sizeAt(page.words, at)) {
        left -= 1;
        if (((page.words[at + At.flags] as number) & GONE) !== 0) continue;
        const home = this.homeOf(page, at);
        if (!home.dead) visit(home, page, at);
      }
    }
  }

  #each(page: Page, visit: Visit): void {
    const { words } = page;
    for (let at = FIRST_WORD; at < page.top; at += sizeAt(words, at)) {
      if (((words[at + At.flags] as number) & GONE) !== 0) continue;
      const home = this.homeOf(page, at);
      if (!home.dead) visit(home, page, at);
    }
  }

  // --- writing

  /**
   * A new row of the key, or (null) none any more. What was there need not be in memory, but that it has no end must be known:
   * `endOf` has said so.
   */
  put(home: Home, slot: number, row: Row | null, roomBytes = 0): void {
    const before = this.find(home, slot);
    if (row === null && before === ABSENT) return;
    const { table } = home;
    const indexedMs = before > 0 ? this.pages.indexedEnd(before) : 0;
    const indexed = row !== null && indexedMs !== 0 && row.expiresAtMs === indexedMs;
    if (indexedMs !== 0 && !indexed) this.#loseEnding(home, before, indexedMs);
    const place = this.pages.write(
      "changes",
      this.key,
      home.number,
      slot,
      row ?? DELETED_ROW,
      indexed ? Mark.indexed : 0,
      roomBytes,
    );
    let entry = this.#found;
    if (entry < 0) entry = table.add(slot, this.key.tag);
    else if (before > 0) this.pages.forget(before);
    else assert(((table.words[entry + 1] as number) & ENDS) === 0, "the end of a row that is replaced is known");
    table.words[entry] = (table.words[entry] as number) | USED;
    table.words[entry + 1] = place;
  }

  /**
   * What the engine answered for a key; null: it has no row. `withValue`: the payload is needed, however large. False: what is
   * in memory is newer, or was there already.
   */
  load(home: Home, slot: number, row: Row | null, withValue: boolean): boolean {
    const before = this.find(home, slot);
    if (before === ABSENT) return false;
    if (before > 0) {
      const { words } = this.pages.of(before);
      const flags = words[wordOf(before) + At.flags] as number;
      if ((flags & Mark.headOnly) === 0 || !withValue || row === null) return false;
    }
    const headOnly = !withValue && row !== null && row.payload.length > this.#headValueBytesMax;
    const { table } = home;
    // An absence is no answer for another key whose hash is the same, so it has an entry of its own.
    const entry = this.#found < 0 || (before === COLD && row === null) ? -1 : this.#found;
    const place = this.pages.write(
      "clean",
      this.key,
      home.number,
      slot,
      row ?? DELETED_ROW,
      headOnly ? Mark.headOnly : 0,
    );
    if (before > 0) this.pages.forget(before);
    const at = entry < 0 ? table.add(slot, this.key.tag) : entry;
    table.words[at + 1] = place;
    return true;
  }

  /** The engine has this key, or a batch that will be durable before anybody asks. `ends`: its row has an end, or may have. */
  addCold(home: Home, slot: number, ends: boolean): void {
    this.find(home, slot);
    // Whatever is known of it is newer.
    if (this.#found >= 0) return;
    if (this.directoryFull) return home.forget();
    const { table } = home;
    const entry = table.add(slot, this.key.tag);
    table.words[entry + 1] = this.key.rest | (ends ? ENDS : 0);
  }

  #loseEnding(home: Home, place: number, endsAtMs: number): void {
    const page = this.pages.of(place);
    const at = wordOf(place);
    const slot = slotIn(page.words[at + At.flags] as number) as Slot;
    this.#lostEndings.push({ home, slot, key: keyAt(page, at), endsAtMs });
  }

  // --- flushes

  /** Everything changed so far belongs to one flush; later changes belong to the next. */
  freeze(): Frozen {
    const lostEndings = this.#lostEndings;
    this.#lostEndings = [];
    return { pages: this.pages.freeze(), lostEndings };
  }

  /** Where the next row lies, from this word of a frozen page on, that the flush carries; the page's top if there is none. */
  nextFrozen(page: Page, from: number): number {
    const { words, generation } = page;
    let at = from;
    for (; at < page.top; at += sizeAt(words, at)) {
      if (((words[at + At.flags] as number) & Mark.dead) === 0 && this.homeOf(page, at).diedIn > generation) break;
    }
    return at;
  }

  /** What was frozen is in the engine. */
  flushed(): void {
    this.pages.flushed();
    this.#tidying.forgetHomes();
  }
}

const NO_BYTES = new Uint8Array(0);
/** `DELETED` is no kind of a row that anybody puts. */
const DELETED_ROW: Row = newRow(DELETED as unknown as RowKind, 0, 0, NO_BYTES);
