import { checkDocumentLength } from "../limits.ts";
import {
  checkMatchCount,
  isDone,
  MATCH_WORK,
  MATCHES_MAX,
  type Match,
  rootOf,
  SELECTOR_WORK,
  type Search,
  select,
  selectWithin,
} from "../path/select.ts";
import type { JsonPath, Selector, Step } from "../path/syntax.ts";
import { type Edit, lengthAfter } from "../splice.ts";
import { Char, isOpening } from "../syntax.ts";
import { allOf, changesNothing, type JsonText, type Range } from "../text.ts";
import { type JsonType, typeAt } from "../values.ts";
import { ChildIndex } from "./child-index.ts";
import { ChunkList } from "./chunk-list.ts";
import { editedChunks } from "./rewrite.ts";

/** Bounds the memory of the indexes. Beyond it, they are dropped and built again. */
const INDEXES_MAX = 16_384;

const isDirect = (selector: Selector): boolean =>
  selector.kind === "name" ? selector.ambiguity === undefined : selector.kind === "index" || selector.kind === "slice";

/**
 * A text in chunks. Names, indexes and slices are resolved by indexes of children, which all paths share. Any other
 * step reads and scans the value to which it applies.
 */
export class ChunkedText extends ChunkList implements JsonText {
  /** By the offset of the array or object. */
  readonly #indexes: Map<number, ChildIndex> = new Map();
  #wholeText: Uint8Array | undefined;

  typeOf(value: Range): JsonType {
    const first = this.byteAt(value.start);
    if (isOpening(first)) return first === Char.openBrace ? "object" : "array";
    return first === Char.quote ? "string" : typeAt(this.view(value), 0);
  }

  countChildren(container: Match): number {
    return this.#indexOf(container).count;
  }

  elementAt(array: Match, index: number): Range {
    return this.#indexOf(array).child(index);
  }

  withEdits(edits: readonly Edit[]): JsonText {
    checkDocumentLength(lengthAfter(this.length, edits));
    return changesNothing(this, edits) ? this : new ChunkedText(editedChunks(this, edits), this.source);
  }

  select(path: JsonPath, wanted: number = MATCHES_MAX + 1): Match[] {
    if (path.absoluteOperands.length > 0) return select(path, this.#whole(), this.source.charge, wanted);
    const search: Search = { steps: path.steps, wanted, matches: [] };
    this.#descend(search, 0, rootOf(this));
    checkMatchCount(search.matches);
    return search.matches;
  }

  /** Applies the steps from `position` on to a value. */
  #descend(search: Search, position: number, value: Match): void {
    this.source.charge(MATCH_WORK);
    if (position === search.steps.length) search.matches.push(value);
    else if (isOpening(this.byteAt(value.start))) this.#applyStep(search, position, value);
  }

  #applyStep(search: Search, position: number, value: Match): void {
    const { selectors, isRecursive } = search.steps[position] as Step;
    this.source.charge(SELECTOR_WORK * selectors.length);
    if (isRecursive || !selectors.every(isDirect)) {
      const text = value.start === 0 ? this.#whole() : this.view(value);
      return selectWithin(search, position, value, text, this.source.charge, () => this.#whole());
    }
    const isObject = this.byteAt(value.start) === Char.openBrace;
    for (const selector of selectors) {
      if (isDone(search)) return;
      if (isObject === (selector.kind === "name"))
        this.#applySelector(search, position, selector, this.#indexOf(value));
    }
  }

  #applySelector(search: Search, position: number, selector: Selector, children: ChildIndex): void {
    const { count } = children;
    const fromStart = (index: number): number => (index < 0 ? index + count : index);
    if (selector.kind === "name") {
      const member = children.member(selector.key);
      if (member !== undefined) this.#descend(search, position + 1, member);
    } else if (selector.kind === "index") {
      const at = fromStart(selector.index);
      if (at >= 0 && at < count) this.#descend(search, position + 1, children.child(at));
    } else if (selector.kind === "slice") {
      const to = Math.min(count, fromStart(selector.to));
      for (let at = Math.max(0, fromStart(selector.from)); at < to && !isDone(search); at += selector.stride)
        this.#descend(search, position + 1, children.child(at));
    }
  }

  #indexOf(container: Match): ChildIndex {
    let index = this.#indexes.get(container.start);
    if (index !== undefined) return index;
    if (this.#indexes.size === INDEXES_MAX) this.#indexes.clear();
    index = new ChildIndex(this, container);
    this.#indexes.set(container.start, index);
    return index;
  }

  #whole(): Uint8Array {
    return (this.#wholeText ??= this.view(allOf(this)));
  }
}
