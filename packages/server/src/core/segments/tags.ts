/** Lists the distinct tags of a field. */

import { smallCopy } from "../base/index.ts";
import { isMissingTerm, RESULTS_MAX, SearchError, TERM_BYTES_MAX, TOO_MANY_TAGS } from "../search/index.ts";
import { Dictionary, TermCursor, type TermRecord } from "./dictionary.ts";
import { listOf, windowsOf } from "./document-sets.ts";
import { inSlots } from "./documents.ts";
import { type SegmentSearch, withoutExpired } from "./search.ts";
import { FieldPart, integersIn, type Segment, type SegmentOptions, type SegmentState, sectionOf } from "./segment.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

/** The memory of a listed tag besides its bytes. */
const TAG_BYTES = 192;
const TOO_LONG = `ERR a document has a tag of more than ${TERM_BYTES_MAX} bytes, which cannot be listed; shorten the tag`;

export interface TagListing extends Pick<SegmentSearch, "expiry" | "slots" | "memory"> {
  readonly field: number;
}

/** Returns the tags of the documents that a search for `*` finds, in ascending order. */
export function* tagsIn(
  states: readonly SegmentState[],
  wanted: TagListing,
  options: SegmentOptions,
): Work<Uint8Array[]> {
  let tags: Uint8Array[] = [];
  // Each segment copies the list, so the large ones come last.
  for (const state of states.toSorted((one, other) => one.segment.header.documents - other.segment.header.documents)) {
    const dictionary = yield* Dictionary.open(state.segment, sectionOf(wanted.field, FieldPart.terms));
    if (dictionary === undefined) continue;
    const { documents } = state.segment.header;
    wanted.memory.reserve(documents);
    tags = yield* withTagsOf(dictionary, yield* visibleIn(state, wanted, options), tags, wanted);
    wanted.memory.release(documents);
  }
  return tags;
}

/** Returns a 1 for each live, unexpired document in the wanted slots. */
function* visibleIn(state: SegmentState, { slots, expiry }: TagListing, options: SegmentOptions): Work<Uint8Array> {
  const { segment, dead } = state;
  const visible = new Uint8Array(segment.header.documents);
  for (const window of windowsOf(visible.length, options.windowDocuments)) {
    let documents = dead.liveAmong(listOf(window));
    yield 256 + 16 * (window.to - window.from);
    if (slots !== undefined) documents = yield* inSlots(segment, documents, slots);
    for (const document of yield* withoutExpired(state, documents, expiry)) visible[document] = 1;
  }
  return visible;
}

/** Merges the tags of the visible documents with the `known` ones. */
function* withTagsOf(
  dictionary: Dictionary,
  visible: Uint8Array,
  known: readonly Uint8Array[],
  { memory }: TagListing,
): Work<Uint8Array[]> {
  const tags: Uint8Array[] = [];
  const cursor = new TermCursor(dictionary, new Uint8Array(0));
  let next = 0;
  while (cursor.next() || (yield* cursor.nextBlock())) {
    let order = -1;
    for (; next < known.length; next += 1) {
      const tag = known[next] as Uint8Array;
      order = cursor.compareTo(tag, 0, tag.length);
      if (order <= 0) break;
      if (tags.push(tag) % STEP_ITEMS === 0) yield STEP_COST;
    }
    const { block, termFrom, termTo } = cursor;
    if (order === 0 || isMissingTerm(block, termFrom, termTo)) continue;
    if (!(cursor.isInline ? hasInline(cursor, visible) : yield* hasInBlocks(cursor, dictionary.segment, visible)))
      continue;
    if (termTo - termFrom > TERM_BYTES_MAX) throw new SearchError(TOO_LONG);
    if (tags.length + known.length - next >= RESULTS_MAX) throw new SearchError(TOO_MANY_TAGS);
    memory.reserve(TAG_BYTES + 2 * (termTo - termFrom));
    if (tags.push(smallCopy(block.subarray(termFrom, termTo))) % STEP_ITEMS === 0) yield 2 * STEP_COST;
  }
  yield 16 * known.length;
  return tags.concat(known.slice(next));
}

function hasInline(record: TermRecord, visible: Uint8Array): boolean {
  for (let at = 0; at < record.integerCount; at += 1) if (visible[record.integer(at)] === 1) return true;
  return false;
}

function* hasInBlocks(record: TermRecord, segment: Segment, visible: Uint8Array): Work<boolean> {
  for (const number of record.postingBlocks.numbers) {
    const block = yield* segment.block(number);
    if (integersIn(block).some((document) => visible[document] === 1)) return true;
    yield 4 * block.length;
  }
  return false;
}
