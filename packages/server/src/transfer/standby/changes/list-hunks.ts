import { heightOf, isSameEntry, overflowOf } from "../../../core/storage/btree/index.ts";
import type { StoredTree, TreeNode } from "./stored-tree.ts";
import type { TreeChange } from "./tree-change.ts";

/** The old elements at `[oldFrom, oldTo)` have been replaced with the new ones at `[newFrom, newTo)`. */
export interface Hunk {
  readonly oldFrom: number;
  readonly oldTo: number;
  readonly newFrom: number;
  readonly newTo: number;
}

/** Up to this many differing leaves are searched for large elements that both versions share. */
const SEARCHED_LEAVES_MAX = 16;

/**
 * Returns the ranges between the parts that both versions of a list share, in order. Those parts are subtrees and large
 * elements, which their page numbers identify. No command changes their order.
 */
export async function hunksOf({ before, after, dirty }: TreeChange): Promise<Hunk[]> {
  const idOf = (node: TreeNode): number | undefined => {
    const page = "leaf" in node ? overflowOf(node.leaf, node.at)?.pages[0] : node.page;
    return page === undefined || dirty.has(page) ? undefined : page;
  };
  let [old, current] = [await before.children(), await after.children()];
  for (let height = Math.max(heightOf(before.root), heightOf(after.root)) - 1; ; height -= 1) {
    const oldIds = new Set(old.map(idOf));
    const shared = new Set(current.map(idOf).filter((id) => id !== undefined && oldIds.has(id)));
    const isShared = (node: TreeNode): boolean => shared.has(idOf(node));
    const differs = (node: TreeNode): boolean => node.height === height && !isShared(node);
    if (height < 0 || (height === 0 && [...old, ...current].filter(differs).length > SEARCHED_LEAVES_MAX)) {
      const newGaps = gapsOf(current, isShared);
      return gapsOf(old, isShared).flatMap(([oldFrom, oldTo], at) => {
        const [newFrom, newTo] = newGaps[at] as [number, number];
        return oldFrom === oldTo && newFrom === newTo ? [] : [{ oldFrom, oldTo, newFrom, newTo }];
      });
    }
    [old, current] = await Promise.all([expanded(before, old, differs), expanded(after, current, differs)]);
  }
}

async function expanded(
  tree: StoredTree,
  nodes: TreeNode[],
  differs: (node: TreeNode) => boolean,
): Promise<TreeNode[]> {
  const result: TreeNode[] = [];
  for (const node of nodes) {
    if ("page" in node && differs(node)) result.push(...(await tree.children(node)));
    else result.push(node);
  }
  return result;
}

/** Returns the range of indexes before each shared node, and the range after the last one. */
function gapsOf(nodes: readonly TreeNode[], isShared: (node: TreeNode) => boolean): [from: number, to: number][] {
  const gaps: [number, number][] = [];
  let [from, to] = [0, 0];
  for (const node of nodes) {
    if (isShared(node)) {
      gaps.push([from, to]);
      from = to + node.count;
    }
    to += node.count;
  }
  return [...gaps, [from, to]];
}

export async function isSameAt(
  { before, after, dirty }: TreeChange,
  oldIndex: number,
  newIndex: number,
): Promise<boolean> {
  const old = await before.entryAt(oldIndex);
  const current = await after.entryAt(newIndex);
  return isSameEntry(old, current, dirty);
}

export async function withoutCommonPrefix(trees: TreeChange, hunk: Hunk): Promise<Hunk> {
  const { oldFrom, oldTo, newFrom, newTo } = hunk;
  const limit = Math.min(oldTo - oldFrom, newTo - newFrom);
  let same = 0;
  while (same < limit && (await isSameAt(trees, oldFrom + same, newFrom + same))) same += 1;
  return { ...hunk, oldFrom: oldFrom + same, newFrom: newFrom + same };
}

export async function withoutCommonSuffix(trees: TreeChange, hunk: Hunk): Promise<Hunk> {
  const { oldFrom, oldTo, newFrom, newTo } = hunk;
  const limit = Math.min(oldTo - oldFrom, newTo - newFrom);
  let same = 0;
  while (same < limit && (await isSameAt(trees, oldTo - same - 1, newTo - same - 1))) same += 1;
  return { ...hunk, oldTo: oldTo - same, newTo: newTo - same };
}
