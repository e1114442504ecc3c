import type { Collection } from "../families/collections/collection.ts";
import { LIST } from "../families/collections/types.ts";
import type { StoredType, StoredValue } from "./stored-type.ts";
import { each, every, openAs, openForDump, treesBytes } from "./trees.ts";

/** Redis' threshold for the total size of a list. */
const LIST_BYTES = 8192;

const open = (value: StoredValue): Collection => openAs(LIST, value);

export const listType: StoredType = {
  name: "list",
  encoding(value) {
    const elements = open(value).tree;
    let bytes = 0;
    const fits = (): boolean => {
      // Each listpack entry has about two bytes of overhead.
      bytes += elements.valueLength + 2;
      return bytes <= LIST_BYTES;
    };
    return every(elements, fits) ? "listpack" : "quicklist";
  },
  pagesBytes: treesBytes,
  copy: "pages",
  dump(value) {
    const { tree } = openForDump(value, open);
    return { type: "list", count: tree.count, members: each(tree, () => tree.value) };
  },
  restore(into) {
    const list = into.create(LIST);
    return {
      member(bytes) {
        into.count(1, bytes.length);
        list.insertAt(list.tree.count, bytes);
      },
      end: () => into.rejectIfEmpty(),
      save: (expiresAtMs) => into.save(list, expiresAtMs),
    };
  },
};
