import { hasOwnBuffer } from "../../base/index.ts";
import type { Row } from "../types.ts";
import type { KeyHash } from "./key-hash.ts";
import { type Page, type Pages, placeOf, wordOf } from "./pages.ts";
import { At, endAt, FIRST_WORD, HEAD_WORDS, Mark, payloadAt, roomOf, sizeAt } from "./row-words.ts";

/** Generation of pages whose rows the engine has. */
const CLEAN = 0;
/** Payloads from this part of a page on have a buffer of their own: they are neither copied when rows move nor fill pages. */
const OWN_PART = 1 / 32;

/** Where a row is written: among changes, or among what the engine has. */
export type Target = "changes" | "clean";

/**
 * Rows in pages: writing them, moving them, and what they take. Each page belongs to a *generation*, the flush that carries
 * it: changes are written to pages of the active one, and pages of those that are flushed hold what the engine has.
 */
export class RowPages {
  readonly #pages: Pages;
  /** Payloads from here on have a buffer of their own. */
  readonly ownBytesMin: number;
  /** Changes get this generation; all up to `#flushed` are in the engine. */
  active = 1;
  #flushed = 0;
  /** Rows of generations from here on may be newer than an answer that the engine still owes: they stay. */
  #heldFrom = Number.POSITIVE_INFINITY;
  /** The pages that take rows. -1: the next row begins one. */
  readonly #open: Record<Target, number> = { changes: -1, clean: -1 };
  /** Of payloads with a buffer of their own: all, and of them those in pages that the engine does not have yet. */
  #ownBytes = 0;
  #activeOwnBytes = 0;
  #frozenOwnBytes = 0;
  /** Payloads that only the running flush needs. */
  #leftOwn: { readonly page: Page; readonly number: number }[] = [];
  /** Pages with changes, and those that the running flush carries. */
  #activePages = 0;
  #frozenPages = 0;
  /** Bytes of their rows that the tables point to. */
  #activeBytes = 0;
  #frozenBytes = 0;
  /** Rows that no flush has taken, and how often they were written. */
  activeRows = 0;
  activeWrites = 0;
  /** Grows when there may be something to tidy: a page was begun, a flush ended, or a read of the engine that held pages. */
  version = 0;
  /** Since `Tidying` last came by: rows that were written, and their words. */
  readonly written: { rows: number; words: number } = { rows: 0, words: 0 };
  /** The most that `cacheBytes` was when a page was added to it. */
  cacheBytesPeak = 0;

  constructor(pages: Pages) {
    this.#pages = pages;
    // Pages of tests are small, and the longest key has to fit, too.
    this.ownBytesMin = Math.max(1_024, pages.words * 4 * OWN_PART);
  }

  /** Rows that are not in the engine. */
  get unflushedBytes(): number {
    return this.#activeBytes + this.#frozenBytes;
  }

  /** Of them those that no flush has taken. */
  get activeBytes(): number {
    return this.#activeBytes;
  }

  /** Pages whose rows the engine has, with all that is in them. */
  get cacheBytes(): number {
    const pages = this.#pages.count - this.#activePages - this.#frozenPages;
    return pages * this.words * 4 + this.#ownBytes - this.#activeOwnBytes - this.#frozenOwnBytes;
  }

  /** Of a page. */
  get words(): number {
    return this.#pages.words;
  }

  /** All pages' numbers are below this one. */
  get end(): number {
    return this.#pages.end;
  }

  find(number: number): Page | undefined {
    return this.#pages.find(number);
  }

  of(place: number): Page {
    return this.#pages.of(place);
  }

  /** Of `key`, with room for a payload of so many bytes, if that is given. Returns its place. */
  write(target: Target, key: KeyHash, home: number, slot: number, row: Row, marks: number, roomBytes = 0): number {
    const { kind, expiresAtMs, version, payload } = row;
    const { length, tag, words: keyWordsOf } = key;
    const keyWords = (length + 3) >> 2;
    const headOnly = marks === Mark.headOnly;
    const own = !headOnly && payload.length >= this.ownBytesMin;
    let bodyWords = (Math.max(payload.length, roomBytes) + 3) >> 2;
    if (own) bodyWords = 1;
    else if (headOnly) bodyWords = 0;
    const size = (HEAD_WORDS + keyWords + bodyWords + 1) & ~1;
    const place = this.#take(target, size);
    const page = this.#pages.of(place);
    const { words } = page;
    const at = wordOf(place);
    if (at === FIRST_WORD) this.version += 1;
    this.written.rows += 1;
    this.written.words += size;
    const endHigh = Math.floor(expiresAtMs / 2 ** 32);
    const versionHigh = Math.floor(version / 2 ** 32);
    words[at + At.tag] = tag;
    words[at + At.flags] = slot | (kind << 14) | marks | (own ? Mark.own : 0);
    words[at + At.length] = payload.length;
    words[at + At.keyLength] = length | (endHigh << 11);
    words[at + At.end] = expiresAtMs - endHigh * 2 ** 32;
    words[at + At.version] = version - versionHigh * 2 ** 32;
    words[at + At.versionHigh] = versionHigh | (roomBytes > 0 ? roomOf(bodyWords) : 0);
    words[at + At.home] = home;
    const keyAt = at + HEAD_WORDS;
    for (let i = 0; i < keyWords; i += 1) words[keyAt + i] = keyWordsOf[i] as number;
    const body = keyAt + keyWords;
    if (own) {
      // Whoever has a buffer to himself gives it away.
      words[body] = page.own.push(hasOwnBuffer(payload) ? payload : payload.slice()) - 1;
      this.#ownBytes += payload.length;
    } else if (!headOnly) page.bytes.set(payload, body * 4);
    if (target === "changes") {
      this.#countActive(size, own ? payload.length : 0);
      this.activeWrites += 1;
    }
    return place;
  }

  /** Room for a row, whose place it gives. */
  #take(target: Target, size: number): number {
    let number = this.#open[target];
    let page = number < 0 ? undefined : this.#pages.find(number);
    if (page === undefined || page.top + size > this.words) {
      number = this.#pages.add(target === "changes" ? this.active : CLEAN);
      page = this.#pages.find(number) as Page;
      this.#open[target] = number;
      if (target === "changes") this.#activePages += 1;
      else this.cacheBytesPeak = Math.max(this.cacheBytesPeak, this.cacheBytes);
    }
    const at = page.top;
    page.top = at + size;
    page.live += size;
    return placeOf(number, at);
  }

  /** A row came to a page with changes. */
  #countActive(words: number, ownBytes: number): void {
    this.activeRows += 1;
    this.#activeBytes += words * 4 + ownBytes;
    this.#activeOwnBytes += ownBytes;
  }

  /** The same row in another page. */
  copy(from: Page, at: number): number {
    const { words } = from;
    const size = sizeAt(words, at);
    const changed = from.generation === this.active;
    const place = this.#take(changed ? "changes" : "clean", size);
    const page = this.#pages.of(place);
    const to = wordOf(place);
    page.words.set(words.subarray(at, at + size), to);
    const flags = words[at + At.flags] as number;
    let ownBytes = 0;
    if ((flags & Mark.own) !== 0) {
      const payload = from.own[words[payloadAt(words, at)] as number] as Uint8Array;
      page.words[payloadAt(words, at) - at + to] = page.own.push(payload) - 1;
      ownBytes = payload.length;
      this.#ownBytes += ownBytes;
    }
    if (changed) this.#countActive(size, ownBytes);
    return place;
  }

  /** Of a large row what is known without its payload. */
  copyHead(from: Page, at: number): number {
    const { words } = from;
    const size = (payloadAt(words, at) - at + 1) & ~1;
    const place = this.#take("clean", size);
    const page = this.#pages.of(place);
    const to = wordOf(place);
    page.words.set(words.subarray(at, at + size), to);
    page.words[to + At.flags] = ((words[at + At.flags] as number) & ~Mark.own) | Mark.headOnly;
    return place;
  }

  /** The end that the engine's index has of this key, or will have with the running flush; 0: none. */
  indexedEnd(place: number): number {
    const { words, generation } = this.#pages.of(place);
    const at = wordOf(place);
    const known = generation !== this.active || ((words[at + At.flags] as number) & Mark.indexed) !== 0;
    return known ? endAt(words, at) : 0;
  }

  /** The tables do not point to this row any more. */
  forget(place: number): void {
    const page = this.#pages.of(place);
    const { words } = page;
    const at = wordOf(place);
    const size = sizeAt(words, at);
    const flags = words[at + At.flags] as number;
    const { generation } = page;
    words[at + At.flags] = flags | (generation === this.active ? Mark.dead : Mark.left);
    page.live -= size;
    const ownBytes = (flags & Mark.own) === 0 ? 0 : (words[at + At.length] as number);
    if (generation === this.active) {
      this.activeRows -= 1;
      this.#activeBytes -= size * 4 + ownBytes;
      this.#activeOwnBytes -= ownBytes;
    }
    if (ownBytes === 0) return;
    const number = words[payloadAt(words, at)] as number;
    if (generation > this.#flushed && generation !== this.active) this.#leftOwn.push({ page, number });
    else this.#dropOwn(page, number);
  }

  #dropOwn(page: Page, number: number): void {
    this.#ownBytes -= (page.own[number] as Uint8Array).length;
    page.own[number] = undefined;
  }

  // --- flushes

  /** Everything changed so far belongs to one flush; later changes belong to the next. The pages with the changes. */
  freeze(): Page[] {
    const pages: Page[] = [];
    for (let number = 0; number < this.end; number += 1) {
      const page = this.#pages.find(number);
      if (page?.generation === this.active) pages.push(page);
    }
    this.active += 1;
    this.#open.changes = -1;
    this.#frozenBytes = this.#activeBytes;
    this.#frozenOwnBytes = this.#activeOwnBytes;
    this.#frozenPages = this.#activePages;
    this.activeRows = 0;
    this.activeWrites = 0;
    this.#activeBytes = 0;
    this.#activeOwnBytes = 0;
    this.#activePages = 0;
    return pages;
  }

  /** What was frozen is in the engine. */
  flushed(): void {
    this.version += 1;
    this.#flushed = this.active - 1;
    this.#frozenBytes = 0;
    this.#frozenOwnBytes = 0;
    this.#frozenPages = 0;
    for (const { page, number } of this.#leftOwn) this.#dropOwn(page, number);
    this.#leftOwn = [];
  }

  /** Whether the engine has all rows of this generation. */
  isFlushed(generation: number): boolean {
    return generation <= this.#flushed;
  }

  /** The engine is asked for rows: what is changed from now on stays in memory until `answered`. Returns what to give it. */
  asked(): number {
    const { active } = this;
    if (active < this.#heldFrom) this.#heldFrom = active;
    return active;
  }

  /** `oldest`: what `asked` returned for the oldest question that has no answer; undefined: there is none. */
  answered(oldest: number | undefined): void {
    if (this.isFlushed(this.#heldFrom)) this.version += 1;
    this.#heldFrom = oldest ?? Number.POSITIVE_INFINITY;
  }

  // --- giving pages up

  /** The page, if its rows may be moved or let go now. */
  idle(number: number): Page | undefined {
    const page = this.#pages.find(number);
    if (page === undefined || page.pins > 0 || number === this.#open.changes || number === this.#open.clean) {
      return undefined;
    }
    const { generation } = page;
    const flushed = this.isFlushed(generation) && generation < this.#heldFrom;
    return flushed || generation === this.active ? page : undefined;
  }

  /** No further row comes to the page that takes what the engine has, so it may be emptied, too. False: there is none. */
  closeClean(): boolean {
    const { clean } = this.#open;
    if (clean < 0 || (this.#pages.find(clean) as Page).pins > 0) return false;
    this.#open.clean = -1;
    return true;
  }

  remove(number: number): void {
    if (this.#pages.find(number)?.generation === this.active) this.#activePages -= 1;
    this.#pages.remove(number);
  }
}
