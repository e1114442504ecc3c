import { bytesEqual, compareBytes } from "../../../core/base/index.ts";
import { type Element, isSameEntry, sortPrefixAt } from "../../../core/storage/btree/index.ts";
import type { LeafEntry, StoredTree, Subtree, TreeNode } from "./stored-tree.ts";
import type { TreeChange } from "./tree-change.ts";

/** An element that was removed, added, or given another value. */
export type ElementChange =
  | { readonly before: Element; readonly after: undefined }
  | { readonly before: Element | undefined; readonly after: Element };

/** A depth-first traversal that can skip subtrees. */
class Traversal {
  readonly #tree: StoredTree;
  readonly #dirty: ReadonlySet<number>;
  readonly #stack: TreeNode[] = [];

  constructor(tree: StoredTree, dirty: ReadonlySet<number>) {
    this.#tree = tree;
    this.#dirty = dirty;
  }

  get next(): TreeNode | undefined {
    return this.#stack.at(-1);
  }

  async start(rank: number): Promise<void> {
    await this.descend();
    for (let left = rank; left > 0; ) {
      if ((this.next as TreeNode).count > left) await this.descend();
      else left -= this.skip().count;
    }
  }

  skip(): TreeNode {
    return this.#stack.pop() as TreeNode;
  }

  /** Replaces the next node with its children. */
  async descend(): Promise<void> {
    const children = await this.#tree.children(this.#stack.pop() as Subtree | undefined);
    const needed = children.filter((child): child is Subtree => "page" in child && this.#dirty.has(child.page));
    if (needed.length > 1) await this.#tree.pages.load(needed.map(({ page }) => page));
    this.#stack.push(...children.reverse());
  }
}

function isShared(one: TreeNode, other: TreeNode, dirty: ReadonlySet<number>): boolean {
  if ("page" in one) return "page" in other && one.page === other.page && !dirty.has(one.page);
  return "leaf" in other && isSameEntry(one, other, dirty);
}

/** Returns the lower of two entries, or both if they have the same key and name. */
async function lowerOf(trees: TreeChange, old?: LeafEntry, current?: LeafEntry): Promise<ElementChange> {
  const oldPrefix = old ? sortPrefixAt(old.leaf, old.at) : "";
  const newPrefix = current ? sortPrefixAt(current.leaf, current.at) : "";
  if (current === undefined || (old !== undefined && oldPrefix < newPrefix))
    return { before: await trees.before.element(old as LeafEntry), after: undefined };
  const after = await trees.after.element(current);
  if (old === undefined || newPrefix < oldPrefix) return { before: undefined, after };
  const before = await trees.before.element(old);
  const order = compareBytes(before.name, after.name);
  return order < 0 ? { before, after: undefined } : { before: order === 0 ? before : undefined, after };
}

/** Merges two versions of a sorted tree, and yields their differences in order. It ignores the first `skipped` old elements. */
export async function* elementChanges(trees: TreeChange, skipped = 0): AsyncGenerator<ElementChange> {
  const old = new Traversal(trees.before, trees.dirty);
  const current = new Traversal(trees.after, trees.dirty);
  await Promise.all([old.start(skipped), current.start(0)]);
  while (old.next !== undefined || current.next !== undefined) {
    const one = old.next;
    const other = current.next;
    const height = Math.max(one?.height ?? -1, other?.height ?? -1);
    if (one !== undefined && other !== undefined && isShared(one, other, trees.dirty)) {
      old.skip();
      current.skip();
    } else if (height >= 0) {
      await Promise.all([old, current].filter(({ next }) => next?.height === height).map((side) => side.descend()));
    } else {
      const change = await lowerOf(trees, one as LeafEntry | undefined, other as LeafEntry | undefined);
      const { before, after } = change;
      if (before !== undefined) old.skip();
      if (after !== undefined) current.skip();
      if (before === undefined || after === undefined || !bytesEqual(before.value, after.value)) yield change;
    }
  }
}
