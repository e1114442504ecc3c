import { bytesEqual, compareBytes } from "../../../core/base/index.ts";
import {
  type Element,
  elementAt,
  entryCountOf,
  idOf,
  isSameEntry,
  overflowOf,
  rootsOf,
} from "../../../core/storage/btree/index.ts";
import { pagesIn } from "../../data/cluster-snapshot/value-walk.ts";

const NO_OVERFLOW = pagesIn(new Map());
const NONE_WRITTEN: ReadonlySet<number> = new Set();

/** A collection whose elements are all in its head row. */
export class InlineLeaf {
  readonly head: Uint8Array;
  readonly count: number;
  readonly #leaf: Uint8Array;

  private constructor(head: Uint8Array, leaf: Uint8Array) {
    this.head = head;
    this.count = entryCountOf(leaf);
    this.#leaf = leaf;
  }

  /** Returns undefined if an element is in a page. */
  static of(head: Uint8Array): InlineLeaf | undefined {
    const leaf = rootsOf(head)[0]?.leaf;
    if (leaf === undefined) return undefined;
    if (idOf(head) !== 0)
      for (let at = 0; at < entryCountOf(leaf); at += 1) if (overflowOf(leaf, at) !== undefined) return undefined;
    return new InlineLeaf(head, leaf);
  }

  element(at: number): Element {
    return elementAt(this.#leaf, at, NO_OVERFLOW);
  }

  /** Counts the equal elements from these positions on, without decoding them. */
  commonRun(from: number, other: InlineLeaf, otherFrom: number): number {
    const one = { leaf: this.#leaf, at: from };
    const two = { leaf: other.#leaf, at: otherFrom };
    while (one.at < this.count && two.at < other.count && isSameEntry(one, two, NONE_WRITTEN)) {
      one.at += 1;
      two.at += 1;
    }
    return one.at - from;
  }
}

/** Two versions of a key. They need not be related: the key may have been deleted and created again in between. */
export interface InlineChange {
  readonly before: InlineLeaf;
  readonly after: InlineLeaf;
}

/** Merges two sorted leaves, and returns the elements that only one of them has with this key, name and value. */
export function unmatchedElements({ before, after }: InlineChange): { old: Element[]; current: Element[] } {
  const [old, current]: [Element[], Element[]] = [[], []];
  for (let oldAt = 0, newAt = 0; ; ) {
    const run = before.commonRun(oldAt, after, newAt);
    oldAt += run;
    newAt += run;
    const one = oldAt < before.count ? before.element(oldAt) : undefined;
    const other = newAt < after.count ? after.element(newAt) : undefined;
    if (one === undefined && other === undefined) return { old, current };
    const order = one === undefined ? 1 : other === undefined ? -1 : orderOf(one, other);
    if (order <= 0) oldAt += 1;
    if (order >= 0) newAt += 1;
    if (order <= 0) old.push(one as Element);
    if (order >= 0) current.push(other as Element);
  }
}

const orderOf = (one: Element, other: Element): number =>
  bytesEqual(one.key, other.key) ? compareBytes(one.name, other.name) : compareBytes(one.key, other.key);
