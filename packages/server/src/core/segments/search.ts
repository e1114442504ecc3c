import type { Hit, Query } from "../search/index.ts";
import { Column, selectByNumber } from "./column.ts";
import { windowsOf, without } from "./document-sets.ts";
import { hitsOf, inSlots } from "./documents.ts";
import { Matchers, type SearchMemory } from "./matcher.ts";
import { Section, type SegmentOptions, type SegmentState } from "./segment.ts";
import { type Order, TopHits } from "./top-hits.ts";
import { overlapped, type Work } from "./work.ts";

/** This many segments may wait for their blocks at once. */
const OVERLAPPED_SEGMENTS = 8;

/** Says which documents have expired, and learns of those that would otherwise have matched. */
export interface Expiry {
  /** Expiry times up to this one have passed. */
  readonly cutoffMs: number;
  onExpired(expiresAtMs: number): void;
  /** It is left out if the keys are not needed, because finding them takes reads. */
  readonly onExpiredKey?: ((key: Uint8Array) => void) | undefined;
}

export interface SegmentSearch {
  readonly query: Query;
  readonly order: Order;
  readonly hitsMax: number;
  readonly expiry: Expiry;
  /** If it is set, only documents whose slots have a 1 here match. */
  readonly slots: Uint8Array | undefined;
  readonly memory: SearchMemory;
}

export interface Found {
  readonly total: number;
  readonly hits: readonly Hit[];
}

/** Counts the live documents that match, and returns the first of them. The result is independent of the segments' bounds. */
export function* search(states: readonly SegmentState[], wanted: SegmentSearch, options: SegmentOptions): Work<Found> {
  const { query, order, hitsMax, memory } = wanted;
  const run = { wanted, matchers: new Matchers(options.seed), top: new TopHits(hitsMax, order, memory), total: 0 };
  const works = states
    .filter(({ segment }) => !run.matchers.excludes(query, segment))
    .map((state) => searchSegment(state, run, options.windowDocuments));
  yield* overlapped(order.isDescending ? works.reverse() : works, OVERLAPPED_SEGMENTS);
  return { total: run.total, hits: yield* run.top.take() };
}

interface Run {
  readonly wanted: SegmentSearch;
  readonly matchers: Matchers;
  readonly top: TopHits;
  total: number;
}

function* searchSegment(state: SegmentState, run: Run, windowDocuments: number): Work {
  const { segment, dead } = state;
  const { query, order, expiry, slots, memory } = run.wanted;
  let reserved = 0;
  const reserve = (bytes: number): void => {
    memory.reserve(bytes);
    reserved += bytes;
  };
  const matcher = yield* run.matchers.of(query, state, { reserve });
  const windows = matcher.countMax === 0 ? [] : windowsOf(segment.header.documents, windowDocuments);
  for (const window of order.isDescending ? windows.reverse() : windows) {
    if (matcher.mayMatch?.(window) === false) continue;
    let documents = dead.liveAmong(yield* matcher.select(window));
    yield 256 + 4 * documents.length;
    if (documents.length === 0) continue;
    if (slots !== undefined) documents = yield* inSlots(segment, documents, slots);
    documents = yield* withoutExpired(state, documents, expiry);
    run.total += documents.length;
    yield* run.top.offer(segment, documents);
  }
  memory.release(reserved);
}

function* withoutExpired({ segment }: SegmentState, documents: Uint32Array, expiry: Expiry): Work<Uint32Array> {
  const column = yield* Column.open(segment, Section.expiries);
  if (column === undefined) return documents;
  const { cutoffMs, onExpiredKey } = expiry;
  const hasPassed = (timeMs: number): boolean => {
    if (timeMs <= cutoffMs) expiry.onExpired(timeMs);
    return timeMs <= cutoffMs;
  };
  const expired = yield* selectByNumber(column, documents, (min) => min <= cutoffMs, hasPassed);
  if (onExpiredKey !== undefined) for (const { key } of yield* hitsOf(segment, expired)) onExpiredKey(key);
  return without(documents, expired);
}

/** Returns those of the documents that match the query, or whose expiry time is negative. */
export function* matchingAmong(
  state: SegmentState,
  documents: Uint32Array,
  query: Query,
  seed: number,
  memory: SearchMemory,
): Work<Uint32Array> {
  const { segment } = state;
  const candidates = { from: 0, to: segment.header.documents, list: documents };
  const matcher = yield* new Matchers(seed).of(query, state, memory);
  const others = without(documents, yield* matcher.select(candidates));
  const expiries = yield* Column.open(segment, Section.expiries);
  if (expiries === undefined) return without(documents, others);
  const invalid = yield* selectByNumber(
    expiries,
    others,
    (min) => min < 0,
    (timeMs) => timeMs < 0,
  );
  return without(documents, without(others, invalid));
}
