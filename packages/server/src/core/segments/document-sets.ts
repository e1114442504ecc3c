/** Sets of a segment's documents, as ascending lists. */

import { IntegerList, lowerBound } from "./lists.ts";

export const NO_DOCUMENTS: Uint32Array = new Uint32Array(0);
const SHORT_LENGTH_MAX = 16;

/** A view of a short array would move its bytes out of the heap, which takes longer than a copy. */
export function part(documents: Uint32Array, from: number, to: number): Uint32Array {
  if (to - from === documents.length) return documents;
  return documents.length <= SHORT_LENGTH_MAX ? documents.slice(from, to) : documents.subarray(from, to);
}

/** The documents in [from, to), or only those of `list`. */
export interface Candidates {
  readonly from: number;
  readonly to: number;
  readonly list?: Uint32Array;
}

export function listOf({ from, to, list }: Candidates): Uint32Array {
  if (list !== undefined) return list;
  const all = new Uint32Array(to - from);
  for (let at = 0; at < all.length; at += 1) all[at] = from + at;
  return all;
}

export function windowsOf(documents: number, size: number): Candidates[] {
  const windows: Candidates[] = [];
  for (let from = 0; from < documents; from += size) windows.push({ from, to: Math.min(documents, from + size) });
  return windows;
}

/** `removed` must be a subset of `documents`. */
export function without(documents: Uint32Array, removed: Uint32Array): Uint32Array {
  if (removed.length === 0) return documents;
  const rest = new Uint32Array(documents.length);
  let count = 0;
  for (let at = 0, next = 0; at < documents.length; at += 1) {
    if (next < removed.length && documents[at] === removed[next]) next += 1;
    else rest[count++] = documents[at] as number;
  }
  return part(rest, 0, count);
}

/** Returns the candidates that are in `documents`. */
export function among(documents: Uint32Array, { from, to, list }: Candidates): Uint32Array {
  const [start, end] = [lowerBound(documents, from), lowerBound(documents, to)];
  if (start >= end) return NO_DOCUMENTS;
  const inRange = part(documents, start, end);
  if (list === undefined) return inRange;
  const [few, many] = list.length < inRange.length ? [list, inRange] : [inRange, list];
  const common = new Uint32Array(few.length);
  let count = 0;
  const isDense = 8 * few.length > many.length;
  for (let at = 0, next = 0; at < few.length && next < many.length; at += 1) {
    const document = few[at] as number;
    if (!isDense) next = lowerBound(many, document, next);
    else while (next < many.length && (many[next] as number) < document) next += 1;
    if (many[next] === document) common[count++] = document;
  }
  return part(common, 0, count);
}

export const sizeOf = ({ from, to, list }: Candidates): number => list?.length ?? to - from;

/** The list must not be empty. */
export const candidatesOf = (list: Uint32Array): Candidates => ({
  from: list[0] as number,
  to: (list[list.length - 1] as number) + 1,
  list,
});

export function unionOf(one: Uint32Array, other: Uint32Array): Uint32Array {
  if (one.length === 0 || other.length === 0) return one.length === 0 ? other : one;
  const union = new Uint32Array(one.length + other.length);
  let [count, inOne, inOther] = [0, 0, 0];
  while (inOne < one.length && inOther < other.length) {
    const [first, second] = [one[inOne] as number, other[inOther] as number];
    union[count++] = Math.min(first, second);
    if (first <= second) inOne += 1;
    if (second <= first) inOther += 1;
  }
  while (inOne < one.length) union[count++] = one[inOne++] as number;
  while (inOther < other.length) union[count++] = other[inOther++] as number;
  return part(union, 0, count);
}

/** Sorts the documents, and removes repetitions. */
function distinct(documents: Uint32Array): Uint32Array {
  documents.sort();
  let count = 0;
  for (let at = 0; at < documents.length; at += 1)
    if (at === 0 || documents[at] !== documents[at - 1]) documents[count++] = documents[at] as number;
  return part(documents, 0, count);
}

/** Beyond this many documents, a `DocumentSet` becomes a bitmap. */
const LISTED_MAX = 1_024;

/** Collects documents of a range in any order, with repetitions. */
export class DocumentSet {
  /** The number of calls of `add`. */
  additions = 0;
  readonly #from: number;
  readonly #to: number;
  readonly #listed: IntegerList = new IntegerList();
  #sorted: Uint32Array | undefined;
  #bits: Uint32Array | undefined;

  constructor(from: number, to: number) {
    this.#from = from;
    this.#to = to;
  }

  get memoryBytes(): number {
    return this.#listed.items.byteLength + (this.#bits?.byteLength ?? 0);
  }

  add(document: number): void {
    this.additions += 1;
    if (this.#bits !== undefined) return this.#setBit(this.#bits, document);
    this.#listed.push(document);
    if (this.#listed.length < LISTED_MAX) return;
    this.#bits = new Uint32Array(Math.ceil((this.#to - this.#from) / 32));
    for (let at = 0; at < this.#listed.length; at += 1) this.#setBit(this.#bits, this.#listed.at(at));
  }

  #setBit(bits: Uint32Array, document: number): void {
    const offset = document - this.#from;
    bits[offset >>> 5] = (bits[offset >>> 5] as number) | (1 << (offset & 31));
  }

  /** The documents, unless they are many. Nothing may be added after this or after `among`. */
  get list(): Uint32Array | undefined {
    if (this.#bits === undefined) this.#sorted ??= distinct(this.#listed.copy());
    return this.#sorted;
  }

  /** Returns the candidates that are in the set. */
  among(candidates: Candidates): Uint32Array {
    const bits = this.#bits;
    if (bits === undefined) return among(this.list as Uint32Array, candidates);
    const documents = candidates.list;
    if (documents === undefined) return this.#inRange(bits, candidates);
    const selected = new Uint32Array(documents.length);
    let count = 0;
    for (let at = 0; at < documents.length; at += 1) {
      const offset = (documents[at] as number) - this.#from;
      if (((bits[offset >>> 5] as number) & (1 << (offset & 31))) !== 0) selected[count++] = documents[at] as number;
    }
    return part(selected, 0, count);
  }

  /** It passes 32 absent documents at a time, because the range may be wide. */
  #inRange(bits: Uint32Array, { from, to }: Candidates): Uint32Array {
    const selected = new Uint32Array(Math.min(to - from, this.additions));
    let count = 0;
    for (let offset = from - this.#from; offset < to - this.#from; offset += 1) {
      const rest = (bits[offset >>> 5] as number) >>> (offset & 31);
      if (rest === 0) offset |= 31;
      else if ((rest & 1) === 1) selected[count++] = this.#from + offset;
    }
    return part(selected, 0, count);
  }
}
