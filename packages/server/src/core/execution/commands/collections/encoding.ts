import type { Slot } from "../../../base/index.ts";
import { nextExpiryOf, type Tree } from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { parseInt64 } from "../integer-text.ts";
import type { CommandContext } from "../types.ts";
import { Collection } from "./collection.ts";
import { type CollectionType, HASH, LIST, SET, SORTED_SET } from "./types.ts";

/** Redis' default thresholds, in elements and in bytes per element, up to which it uses a compact encoding. */
const HASH_ENTRIES = 512;
const SORTED_SET_ENTRIES = 128;
const SET_ENTRIES = 128;
const INTEGER_SET_ENTRIES = 512;
const MEMBER_BYTES = 64;
/** Redis' threshold for the total size of a list. */
const LIST_BYTES = 8192;

/** Returns the encoding that Redis 7.2 would report for a collection that has grown to this content. */
export function valueEncoding(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): string {
  const open = (type: CollectionType): Tree => new Collection(context, slot, key, type, row).tree;
  // A hash with field TTLs is always reported as a hash table.
  if (nextExpiryOf(row.payload) !== 0) return "hashtable";
  switch (row.kind) {
    case RowKind.hash:
      return isShort(open(HASH), HASH_ENTRIES, 1) ? "listpack" : "hashtable";
    case RowKind.sortedSet:
      return isShort(open(SORTED_SET), SORTED_SET_ENTRIES, 0) ? "listpack" : "skiplist";
    case RowKind.set: {
      const members = open(SET);
      if (members.count <= INTEGER_SET_ENTRIES && every(members, () => parseInt64(members.name) !== undefined))
        return "intset";
      return isShort(members, SET_ENTRIES, 0) ? "listpack" : "hashtable";
    }
    case RowKind.list: {
      const elements = open(LIST);
      let bytes = 0;
      const fits = (): boolean => {
        // Each listpack entry has about two bytes of overhead.
        bytes += elements.valueLength + 2;
        return bytes <= LIST_BYTES;
      };
      return every(elements, fits) ? "listpack" : "quicklist";
    }
    default:
      return "stream";
  }
}

/** `extra` is the length of the internal header of each value, which does not count. */
const isShort = (tree: Tree, entries: number, extra: number): boolean =>
  tree.count <= entries &&
  every(tree, () => tree.name.length <= MEMBER_BYTES && tree.valueLength - extra <= MEMBER_BYTES);

function every(tree: Tree, holds: () => boolean): boolean {
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) if (!holds()) return false;
  return true;
}
