import { runToEnd, type Slot } from "../../../../base/index.ts";
import type { Shape, Tree } from "../../../../storage/btree/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import type { CommandContext } from "../../types.ts";
import { Collection } from "./collection.ts";
import { readAheadAfter } from "./for-each-with-prefetch.ts";
import { eachDrawn } from "./members.ts";

/** The approximate size of a page's row key plus its entry in the parent page. */
const PAGE_NAME_BYTES = 40;
/** Placeholder shapes that work for any type, because measuring pages does not depend on the order of elements. */
const SHAPES: readonly Shape[] = Array.from({ length: 8 }, () => ({ keyBytes: 0, leafBytes: 0 }));

/**
 * Estimates the memory usage of a collection's pages from the leaves of `samples` evenly spaced elements, or from all
 * leaves if `samples` is 0. Each page is a row, whose overhead is `rowBytes`.
 */
export function pagesBytes(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  samples: number,
  rowBytes: number,
): number {
  const value = new Collection(context, slot, key, { kind: row.kind, shapes: SHAPES }, row);
  let bytes = 0;
  for (const tree of value.buffered.trees) {
    if (tree.isLeaf) bytes += tree.count === 0 || !tree.seekAt(0) ? 0 : tree.leaf.overflowBytes;
    else bytes += leavesBytes(context, tree, samples, rowBytes + PAGE_NAME_BYTES);
  }
  return Math.round(bytes);
}

function leavesBytes(context: CommandContext, tree: Tree, samples: number, pageBytes: number): number {
  const { count } = tree;
  let bytes = 0;
  if (samples === 0 || samples >= count) {
    try {
      for (let at = 0; at < count; at += tree.leaf.elementCount) {
        tree.seekAt(at);
        bytes += pageBytes + tree.leaf.bytes + tree.leaf.overflowBytes;
      }
    } catch (error) {
      readAheadAfter(error, context, () => tree.prefetchAll());
      throw error;
    }
    return bytes;
  }
  const rankOf = (sample: number): number => Math.floor(((sample + 0.5) * count) / samples);
  const measure = (rank: number): void => {
    tree.seekAt(rank);
    const { leaf } = tree;
    bytes += (pageBytes + leaf.bytes + leaf.overflowBytes) / leaf.elementCount;
  };
  runToEnd(eachDrawn(tree, samples, Number.POSITIVE_INFINITY, rankOf, measure));
  return (bytes / samples) * count;
}
