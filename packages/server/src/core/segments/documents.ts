/** Finds documents by their keys, slots and expiry times, and reads their keys. */

import { bytesEqual, putU32BigEndian, smallCopy, u64At } from "../base/index.ts";
import type { Hit } from "../search/index.ts";
import { hashOf } from "./bytes-table.ts";
import { type BlockTest, Column, EVERY_BLOCK, selectByNumber } from "./column.ts";
import { Dictionary, type HashedTerms, type PostingBlocks, withHashes } from "./dictionary.ts";
import { listOf, windowsOf } from "./document-sets.ts";
import { recordStart } from "./lists.ts";
import { CorruptSegment, doublesIn, integersIn, Section, type Segment, type SegmentState } from "./segment.ts";
import { overlapped, type Work } from "./work.ts";

const VERSION_BYTES = 8;
/** This many segments look up keys at once. */
const OVERLAPPED_SEGMENTS = 4;

// These read a block of the section `documents`.
export const versionIn = (block: Uint8Array, offset: number): number => u64At(block, recordStart(block, offset));
export const keyIn = (block: Uint8Array, offset: number): Uint8Array =>
  block.subarray(recordStart(block, offset) + VERSION_BYTES, recordStart(block, offset + 1));

/** Opens a column that every segment has. */
export function* requiredColumn(segment: Segment, section: number): Work<Column> {
  const column = yield* Column.open(segment, section);
  if (column === undefined) throw new CorruptSegment(`section ${section} is missing`);
  return column;
}

export interface WantedKeys extends HashedTerms {
  readonly keys: readonly Uint8Array[];
}

export function wantedKeysOf(seed: number, keys: readonly Uint8Array[]): WantedKeys {
  const terms = keys.map((key) => {
    const term = new Uint8Array(4);
    putU32BigEndian(term, 0, hashOf(seed, key, 0, key.length));
    return term;
  });
  return { ...withHashes(seed, terms), keys };
}

/** Returns the live documents of the keys, in ascending order. */
export function* documentsOfKeys({ segment, dead }: SegmentState, wanted: WantedKeys): Work<number[]> {
  const dictionary = yield* Dictionary.open(segment, Section.keys);
  if (dictionary === undefined) throw new CorruptSegment("the dictionary of the keys is missing");
  // Keys may share a hash, so each candidate's key is compared.
  const candidates = new Map<number, Uint8Array[]>();
  const propose = (document: number, index: number): void => {
    const key = wanted.keys[index] as Uint8Array;
    if (!dead.has(document) && candidates.get(document)?.push(key) === undefined) candidates.set(document, [key]);
  };
  const frequent: (readonly [number, PostingBlocks])[] = [];
  yield* dictionary.find(wanted, (index, record) => {
    if (!record.isInline) frequent.push([index, record.postingBlocks]);
    else for (let at = 0; at < record.integerCount; at += 1) propose(record.integer(at), index);
  });
  for (const [index, { numbers }] of frequent)
    for (const number of numbers)
      for (const document of integersIn(yield* segment.block(number))) propose(document, index);
  if (candidates.size === 0) return [];
  const documents = Uint32Array.from(candidates.keys()).sort();
  const found: number[] = [];
  const column = yield* requiredColumn(segment, Section.documents);
  yield* column.visit(documents, EVERY_BLOCK, (block, { firstDocument, from, to }) => {
    for (const document of documents.subarray(from, to)) {
      const stored = keyIn(block, document - firstDocument);
      if (candidates.get(document)?.some((key) => bytesEqual(key, stored)) === true) found.push(document);
    }
  });
  return found;
}

/** Returns the states in which the documents of these keys are dead. */
export function* withoutKeys(
  all: readonly SegmentState[],
  keys: readonly Uint8Array[],
  seed: number,
): Work<SegmentState[]> {
  const states = [...all];
  if (keys.length === 0) return states;
  const wanted = wantedKeysOf(seed, keys);
  yield* overlapped(
    all.map((_, at) => kill(states, at, wanted)),
    OVERLAPPED_SEGMENTS,
  );
  return states;
}

function* kill(states: SegmentState[], at: number, wanted: WantedKeys): Work {
  const state = states[at] as SegmentState;
  states[at] = { segment: state.segment, dead: state.dead.with(yield* documentsOfKeys(state, wanted)) };
}

/** Returns the documents whose slots have a 1 in `slots`. */
export function* inSlots(segment: Segment, documents: Uint32Array, slots: Uint8Array): Work<Uint32Array> {
  const column = yield* requiredColumn(segment, Section.slots);
  return yield* selectByNumber(column, documents, EVERY_BLOCK, (slot) => slots[slot] === 1);
}

/** Returns the state in which the documents of these slots are dead. */
export function* withoutSlots(state: SegmentState, slots: Uint8Array, windowDocuments: number): Work<SegmentState> {
  const { segment } = state;
  let { dead } = state;
  for (const window of windowsOf(segment.header.documents, windowDocuments))
    dead = dead.with(yield* inSlots(segment.withoutCaching(), dead.liveAmong(listOf(window)), slots));
  return { segment, dead };
}

/** Returns the keys and versions of ascending documents. */
export function* hitsOf(segment: Segment, documents: Uint32Array): Work<Hit[]> {
  const hits: Hit[] = [];
  const column = yield* requiredColumn(segment, Section.documents);
  yield* column.visit(documents, EVERY_BLOCK, (block, { firstDocument, from, to }) => {
    for (const document of documents.subarray(from, to)) {
      const offset = document - firstDocument;
      hits.push({ key: smallCopy(keyIn(block, offset)), version: versionIn(block, offset), sortValue: undefined });
    }
  });
  return hits;
}

/**
 * For each block of a segment's field expiries, the earliest among its live documents. The directory still counts the
 * dead ones, so without this every search would read every block in which a field has ever expired. The times hold for
 * each state with at least `deadCount` dead documents, because the dead set of a segment only grows.
 */
const earliestLive: WeakMap<Segment, { deadCount: number; readonly times: Map<number, number> }> = new WeakMap();

/** Returns the live documents that have a hash field whose expiry time is at most `cutoffMs`. */
export function* withExpiredFields({ segment, dead }: SegmentState, cutoffMs: number): Work<Uint32Array> {
  const column = yield* Column.open(segment, Section.fieldExpiries);
  if (column === undefined) return new Uint32Array(0);
  const memo = earliestLive.get(segment) ?? { deadCount: 0, times: new Map<number, number>() };
  earliestLive.set(segment, memo);
  const mayHaveExpired: BlockTest = (min, _, block) =>
    ((dead.size >= memo.deadCount ? memo.times.get(block) : undefined) ?? min) <= cutoffMs;
  const found: number[] = [];
  yield* column.visit(undefined, mayHaveExpired, (values, { block, firstDocument, count }) => {
    let earliestMs = Number.POSITIVE_INFINITY;
    for (const [offset, timeMs] of doublesIn(values).subarray(0, count).entries()) {
      if (Number.isNaN(timeMs) || dead.has(firstDocument + offset)) continue;
      earliestMs = Math.min(earliestMs, timeMs);
      if (timeMs <= cutoffMs) found.push(firstDocument + offset);
    }
    memo.deadCount = Math.max(memo.deadCount, dead.size);
    memo.times.set(block, earliestMs);
  });
  return Uint32Array.from(found);
}
