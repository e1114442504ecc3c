import { sortedInSteps } from "../../base/index.ts";
import type { Task } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { ResultReader } from "../../execution/state-machine/index.ts";
import { compareHits, type Hit } from "../../search/index.ts";

/** A step merges this many hits, which takes about as long as reading STEP_BYTES. */
const STEP_HITS = 1_024;
const STEP_BYTES: number = 1024 * 1024;

/** The positions [from, to) among a shard's hits. */
export interface Window {
  readonly from: number;
  readonly to: number;
}

/** The part of the merged hits that the client wants. */
export interface Page {
  readonly offset: number;
  readonly count: number;
  readonly isDescending: boolean;
}

/** Reads the hits of one shard in order. */
export class HitCursor {
  readonly result: ResultReader;
  /** The next hit, which is undefined at the end, and its position. */
  hit: Hit | undefined;
  position = 0;
  /** The position at which the page has begun. */
  pageFrom = 0;
  readonly #contentFrom: number;

  constructor(result: ResultReader, contentFrom: number) {
    this.result = result;
    this.#contentFrom = result.needsSorting === true ? 0 : contentFrom;
    this.hit = result.nextHit();
  }

  /** The fields of `hit`, if the shard was asked for them. */
  get content(): Reply | undefined {
    return this.result.contents[this.position - this.#contentFrom];
  }

  advance(): void {
    this.hit = this.result.nextHit();
    this.position += 1;
  }
}

/** Moves the first item of a binary heap down to its place. */
function siftDown(heap: HitCursor[], compare: (one: HitCursor, other: HitCursor) => number): void {
  const moved = heap[0] as HitCursor;
  let at = 0;
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    const right = heap[child + 1];
    if (right !== undefined && compare(right, heap[child] as HitCursor) < 0) child += 1;
    if (compare(moved, heap[child] as HitCursor) <= 0) break;
    heap[at] = heap[child] as HitCursor;
    at = child;
  }
  heap[at] = moved;
}

type Visit = (hit: Hit, content: Reply | undefined) => void;
type Merge = Task & Iterable<number, void>;

/**
 * Calls `visit` for each hit of the page, in order. Afterwards each cursor's part of the page is from its `pageFrom` to
 * its `position`.
 */
export function mergePage(cursors: readonly HitCursor[], page: Page, visit: Visit): Merge {
  const { nearestCount, needsSorting } = cursors[0]?.result ?? {};
  if (nearestCount === undefined) return mergeHits(cursors, page, visit);
  if (needsSorting === true) return sortNearest(cursors, nearestCount, page, visit);
  const count = Math.min(page.count, nearestCount - page.offset);
  return mergeHits(cursors, { offset: page.offset, count, isDescending: false }, visit);
}

/** SORTBY applies to the nearest documents of all shards together. */
function* sortNearest(cursors: readonly HitCursor[], nearestCount: number, page: Page, visit: Visit): Merge {
  const { offset, count, isDescending } = page;
  const nearest: (Hit & { readonly content: Reply | undefined })[] = [];
  yield* mergeHits(cursors, { offset: 0, count: nearestCount, isDescending: false }, (hit, content) => {
    nearest.push({ ...hit, sortValue: hit.values?.at(-1), content });
  });
  const sorting = sortedInSteps(nearest, (one, other) => compareHits(one, other, isDescending));
  let step = sorting.next();
  for (; step.done !== true; step = sorting.next()) yield STEP_BYTES / 8;
  for (const [at, hit] of step.value.slice(offset, offset + count).entries()) {
    if (at > 0 && at % STEP_HITS === 0) yield STEP_BYTES;
    visit(hit, hit.content);
  }
}

function* mergeHits(cursors: readonly HitCursor[], { offset, count, isDescending }: Page, visit: Visit): Merge {
  const compare = (one: HitCursor, other: HitCursor): number =>
    compareHits(one.hit as Hit, other.hit as Hit, isDescending);
  const heap = cursors.filter(({ hit }) => hit !== undefined).sort(compare);
  for (let merged = 0; merged < offset + count && heap.length > 0; merged += 1) {
    if (merged > 0 && merged % STEP_HITS === 0) yield STEP_BYTES;
    const first = heap[0] as HitCursor;
    if (merged >= offset) visit(first.hit as Hit, first.content);
    else first.pageFrom += 1;
    first.advance();
    if (first.hit === undefined) {
      heap[0] = heap.at(-1) as HitCursor;
      heap.pop();
    }
    if (heap.length > 1) siftDown(heap, compare);
  }
}
