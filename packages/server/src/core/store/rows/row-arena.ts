import { hasOwnBuffer } from "../../base/index.ts";
import type { Row } from "../types.ts";
import { type Arena, addressOf, type Block, wordOf } from "./arena.ts";
import type { KeyHash } from "./key-hash.ts";
import { At, capacityBits, expiryAt, FIRST_WORD, Flag, HEAD_WORDS, payloadAt, sizeAt } from "./row-layout.ts";

/** Generation of pages whose rows the engine has. */
const CLEAN = 0;
/** Payloads from this part of a page on have a buffer of their own: they are neither copied when rows move nor fill pages. */
const EXTERNAL_SHARE = 1 / 32;

/** Where a row is written: among changes, or among what the engine has. */
export type Target = "changes" | "clean";

/**
 * Rows in pages: writing them, moving them, and what they take. Each page belongs to a *generation*, the flush that carries
 * it: changes are written to pages of the active one, and pages of those that are flushed hold what the engine has.
 */
export class RowArena {
  readonly #arena: Arena;
  /** Payloads from here on have a buffer of their own. */
  readonly externalBytesMin: number;
  /** Changes get this generation; all up to `#flushed` are in the engine. */
  active = 1;
  #flushed = 0;
  /** Rows of generations from here on may be newer than an answer that the engine still owes: they stay. */
  #heldFrom = Number.POSITIVE_INFINITY;
  /** The pages that take rows. -1: the next row begins one. */
  readonly #open: Record<Target, number> = { changes: -1, clean: -1 };
  /** Of payloads with a buffer of their own: all, and of them those in pages that the engine does not have yet. */
  #externalBytes = 0;
  #activeExternalBytes = 0;
  #frozenExternalBytes = 0;
  /** Payloads that only the running flush needs. */
  #supersededExternal: { readonly block: Block; readonly number: number }[] = [];
  /** Pages with changes, and those that the running flush carries. */
  #activeBlocks = 0;
  #frozenBlocks = 0;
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

  constructor(arena: Arena) {
    this.#arena = arena;
    // Pages of tests are small, and the longest key has to fit, too.
    this.externalBytesMin = Math.max(1_024, arena.words * 4 * EXTERNAL_SHARE);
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
    const pages = this.#arena.count - this.#activeBlocks - this.#frozenBlocks;
    return pages * this.words * 4 + this.#externalBytes - this.#activeExternalBytes - this.#frozenExternalBytes;
  }

  /** Of a page. */
  get words(): number {
    return this.#arena.words;
  }

  /** All pages' numbers are below this one. */
  get end(): number {
    return this.#arena.end;
  }

  find(number: number): Block | undefined {
    return this.#arena.find(number);
  }

  of(address: number): Block {
    return this.#arena.of(address);
  }

  /** Of `key`, with room for a payload of so many bytes, if that is given. Returns its place. */
  write(
    target: Target,
    key: KeyHash,
    keyIndex: number,
    slot: number,
    row: Row,
    flags: number,
    capacityBytes = 0,
  ): number {
    const { kind, expiresAtMs, version, payload } = row;
    const { length, tag, words: keyWordsOf } = key;
    const keyWords = (length + 3) >> 2;
    const headOnly = flags === Flag.headOnly;
    const external = !headOnly && payload.length >= this.externalBytesMin;
    let bodyWords = (Math.max(payload.length, capacityBytes) + 3) >> 2;
    if (external) bodyWords = 1;
    else if (headOnly) bodyWords = 0;
    const size = (HEAD_WORDS + keyWords + bodyWords + 1) & ~1;
    const address = this.#allocate(target, size);
    const block = this.#arena.of(address);
    const { words } = block;
    const at = wordOf(address);
    if (at === FIRST_WORD) this.version += 1;
    this.written.rows += 1;
    this.written.words += size;
    const expiryHigh = Math.floor(expiresAtMs / 2 ** 32);
    const versionHigh = Math.floor(version / 2 ** 32);
    words[at + At.tag] = tag;
    words[at + At.flags] = slot | (kind << 14) | flags | (external ? Flag.external : 0);
    words[at + At.length] = payload.length;
    words[at + At.keyLength] = length | (expiryHigh << 11);
    words[at + At.expiry] = expiresAtMs - expiryHigh * 2 ** 32;
    words[at + At.version] = version - versionHigh * 2 ** 32;
    words[at + At.versionHigh] = versionHigh | (capacityBytes > 0 ? capacityBits(bodyWords) : 0);
    words[at + At.keyIndex] = keyIndex;
    const keyAt = at + HEAD_WORDS;
    for (let i = 0; i < keyWords; i += 1) words[keyAt + i] = keyWordsOf[i] as number;
    const body = keyAt + keyWords;
    if (external) {
      // Whoever has a buffer to himself gives it away.
      words[body] = block.external.push(hasOwnBuffer(payload) ? payload : payload.slice()) - 1;
      this.#externalBytes += payload.length;
    } else if (!headOnly) block.bytes.set(payload, body * 4);
    if (target === "changes") {
      this.#countActive(size, external ? payload.length : 0);
      this.activeWrites += 1;
    }
    return address;
  }

  /** Room for a row, whose place it gives. */
  #allocate(target: Target, size: number): number {
    let number = this.#open[target];
    let block = number < 0 ? undefined : this.#arena.find(number);
    if (block === undefined || block.top + size > this.words) {
      number = this.#arena.add(target === "changes" ? this.active : CLEAN);
      block = this.#arena.find(number) as Block;
      this.#open[target] = number;
      if (target === "changes") this.#activeBlocks += 1;
      else this.cacheBytesPeak = Math.max(this.cacheBytesPeak, this.cacheBytes);
    }
    const at = block.top;
    block.top = at + size;
    block.live += size;
    return addressOf(number, at);
  }

  /** A row came to a page with changes. */
  #countActive(words: number, externalBytes: number): void {
    this.activeRows += 1;
    this.#activeBytes += words * 4 + externalBytes;
    this.#activeExternalBytes += externalBytes;
  }

  /** The same row in another page. */
  copy(from: Block, at: number): number {
    const { words } = from;
    const size = sizeAt(words, at);
    const changed = from.flushNumber === this.active;
    const address = this.#allocate(changed ? "changes" : "clean", size);
    const block = this.#arena.of(address);
    const to = wordOf(address);
    block.words.set(words.subarray(at, at + size), to);
    const flags = words[at + At.flags] as number;
    let externalBytes = 0;
    if ((flags & Flag.external) !== 0) {
      const payload = from.external[words[payloadAt(words, at)] as number] as Uint8Array;
      block.words[payloadAt(words, at) - at + to] = block.external.push(payload) - 1;
      externalBytes = payload.length;
      this.#externalBytes += externalBytes;
    }
    if (changed) this.#countActive(size, externalBytes);
    return address;
  }

  /** Of a large row what is known without its payload. */
  copyHead(from: Block, at: number): number {
    const { words } = from;
    const size = (payloadAt(words, at) - at + 1) & ~1;
    const address = this.#allocate("clean", size);
    const block = this.#arena.of(address);
    const to = wordOf(address);
    block.words.set(words.subarray(at, at + size), to);
    block.words[to + At.flags] = ((words[at + At.flags] as number) & ~Flag.external) | Flag.headOnly;
    return address;
  }

  /** The end that the engine's index has of this key, or will have with the running flush; 0: none. */
  indexedExpiry(address: number): number {
    const { words, flushNumber } = this.#arena.of(address);
    const at = wordOf(address);
    const known = flushNumber !== this.active || ((words[at + At.flags] as number) & Flag.indexed) !== 0;
    return known ? expiryAt(words, at) : 0;
  }

  /** The tables do not point to this row any more. */
  forget(address: number): void {
    const block = this.#arena.of(address);
    const { words } = block;
    const at = wordOf(address);
    const size = sizeAt(words, at);
    const flags = words[at + At.flags] as number;
    const { flushNumber } = block;
    words[at + At.flags] = flags | (flushNumber === this.active ? Flag.dead : Flag.superseded);
    block.live -= size;
    const externalBytes = (flags & Flag.external) === 0 ? 0 : (words[at + At.length] as number);
    if (flushNumber === this.active) {
      this.activeRows -= 1;
      this.#activeBytes -= size * 4 + externalBytes;
      this.#activeExternalBytes -= externalBytes;
    }
    if (externalBytes === 0) return;
    const number = words[payloadAt(words, at)] as number;
    if (flushNumber > this.#flushed && flushNumber !== this.active) this.#supersededExternal.push({ block, number });
    else this.#dropExternal(block, number);
  }

  #dropExternal(block: Block, number: number): void {
    this.#externalBytes -= (block.external[number] as Uint8Array).length;
    block.external[number] = undefined;
  }

  // --- flushes

  /** Everything changed so far belongs to one flush; later changes belong to the next. The pages with the changes. */
  freeze(): Block[] {
    const blocks: Block[] = [];
    for (let number = 0; number < this.end; number += 1) {
      const block = this.#arena.find(number);
      if (block?.flushNumber === this.active) blocks.push(block);
    }
    this.active += 1;
    this.#open.changes = -1;
    this.#frozenBytes = this.#activeBytes;
    this.#frozenExternalBytes = this.#activeExternalBytes;
    this.#frozenBlocks = this.#activeBlocks;
    this.activeRows = 0;
    this.activeWrites = 0;
    this.#activeBytes = 0;
    this.#activeExternalBytes = 0;
    this.#activeBlocks = 0;
    return blocks;
  }

  /** What was frozen is in the engine. */
  flushed(): void {
    this.version += 1;
    this.#flushed = this.active - 1;
    this.#frozenBytes = 0;
    this.#frozenExternalBytes = 0;
    this.#frozenBlocks = 0;
    for (const { block, number } of this.#supersededExternal) this.#dropExternal(block, number);
    this.#supersededExternal = [];
  }

  /** Whether the engine has all rows of this generation. */
  isFlushed(flushNumber: number): boolean {
    return flushNumber <= this.#flushed;
  }

  /** The engine is asked for rows: what is changed from now on stays in memory until `answered`. Returns what to give it. */
  beginEngineRead(): number {
    const { active } = this;
    if (active < this.#heldFrom) this.#heldFrom = active;
    return active;
  }

  /** `oldest`: what `asked` returned for the oldest question that has no answer; undefined: there is none. */
  endEngineRead(oldest: number | undefined): void {
    if (this.isFlushed(this.#heldFrom)) this.version += 1;
    this.#heldFrom = oldest ?? Number.POSITIVE_INFINITY;
  }

  // --- giving pages up

  /** The page, if its rows may be moved or let go now. */
  idle(number: number): Block | undefined {
    const block = this.#arena.find(number);
    if (block === undefined || block.pins > 0 || number === this.#open.changes || number === this.#open.clean) {
      return undefined;
    }
    const { flushNumber } = block;
    const flushed = this.isFlushed(flushNumber) && flushNumber < this.#heldFrom;
    return flushed || flushNumber === this.active ? block : undefined;
  }

  /** No further row comes to the page that takes what the engine has, so it may be emptied, too. False: there is none. */
  closeClean(): boolean {
    const { clean } = this.#open;
    if (clean < 0 || (this.#arena.find(clean) as Block).pins > 0) return false;
    this.#open.clean = -1;
    return true;
  }

  remove(number: number): void {
    if (this.#arena.find(number)?.flushNumber === this.active) this.#activeBlocks -= 1;
    this.#arena.remove(number);
  }
}
