import type { Slot } from "../../../base/index.ts";
import { nextExpiryOf, type Tree } from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { parseInt64 } from "../integer-text.ts";
import type { CommandContext } from "../types.ts";
import { Collection } from "./collection.ts";
import { shortHeaderBytesOf } from "./hash-field.ts";
import { ORDERED_FIELDS_MAX } from "./hash-order.ts";
import { Hash } from "./hash-slow-path.ts";
import { INTEGER_SET_MEMBERS_MAX } from "./set-order.ts";
import { type CollectionType, LIST, SET, SORTED_SET } from "./types.ts";

/** Redis' default thresholds, in elements and in bytes per element, up to which it uses a compact encoding. */
const SORTED_SET_ENTRIES = 128;
const SET_ENTRIES = 128;
const MEMBER_BYTES = 64;
/** Redis' threshold for the total size of a list. */
const LIST_BYTES = 8192;

/** Returns the encoding that Redis 7.2 would report for a collection that has grown to this content. */
export function valueEncoding(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): string {
  const open = (type: CollectionType): Tree => new Collection(context, slot, key, type, row).tree;
  // A hash with field TTLs is always reported as a hash table.
  if (nextExpiryOf(row.payload) !== 0) return "hashtable";
  switch (row.kind) {
    case RowKind.hash: {
      const { tree, mayHaveOrdinals } = new Hash(context, slot, key, row);
      const headerBytes = (): number => shortHeaderBytesOf(tree.valuePrefix[0], mayHaveOrdinals);
      return isShort(tree, ORDERED_FIELDS_MAX, headerBytes) ? "listpack" : "hashtable";
    }
    case RowKind.sortedSet:
      return isShort(open(SORTED_SET), SORTED_SET_ENTRIES) ? "listpack" : "skiplist";
    case RowKind.set: {
      const members = open(SET);
      if (members.count <= INTEGER_SET_MEMBERS_MAX && every(members, () => parseInt64(members.name) !== undefined))
        return "intset";
      return isShort(members, SET_ENTRIES) ? "listpack" : "hashtable";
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

/** The header of a hash field's value does not count. */
const isShort = (tree: Tree, entries: number, headerBytes = (): number => 0): boolean =>
  tree.count <= entries &&
  every(tree, () => tree.name.length <= MEMBER_BYTES && tree.valueLength - headerBytes() <= MEMBER_BYTES);

function every(tree: Tree, holds: () => boolean): boolean {
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) if (!holds()) return false;
  return true;
}
