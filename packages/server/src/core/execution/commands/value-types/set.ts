import { EMPTY_BYTES } from "../../../base/index.ts";
import type { Collection } from "../families/collections/collection.ts";
import { rehashAll } from "../families/collections/rehash.ts";
import { SET } from "../families/collections/types.ts";
import { INTEGER_SET_MEMBERS_MAX } from "../families/sets/set-order.ts";
import { parseInt64 } from "../machinery/arguments/integer-text.ts";
import { MEMBER_TWICE, MemberLoader } from "./member-loader.ts";
import { badFormat } from "./restoration.ts";
import type { StoredType, StoredValue } from "./stored-type.ts";
import { each, every, isShort, LISTPACK_ENTRIES, openAs, openForDump, rehashing, treesBytes } from "./trees.ts";

const open = (value: StoredValue): Collection => openAs(SET, value);

export const setType: StoredType = {
  name: "set",
  encoding(value) {
    const members = open(value).tree;
    if (members.count <= INTEGER_SET_MEMBERS_MAX && every(members, () => parseInt64(members.name) !== undefined))
      return "intset";
    return isShort(members, LISTPACK_ENTRIES) ? "listpack" : "hashtable";
  },
  pagesBytes: treesBytes,
  copy: rehashing(SET, ({ context, tree, slot }, target) => {
    const batch = rehashAll(context, { tree, slot, hasScores: false }, target.slot);
    target.tree.bulkLoad(batch, batch.sorted());
  }),
  dump(value) {
    const { tree } = openForDump(value, open);
    return { type: "set", count: tree.count, members: each(tree, () => tree.name) };
  },
  restore(into) {
    const set = into.create(SET);
    const loader = new MemberLoader(into, set, 0, (members, order, step) =>
      set.tree.bulkLoadInSteps(members, order, step),
    );
    return {
      member(bytes) {
        if (loader.add(bytes)) return;
        if (set.seek(bytes)) badFormat(MEMBER_TWICE);
        set.insert(bytes, EMPTY_BYTES);
      },
      remainingSteps: () => loader.end(),
      save: (expiresAtMs) => into.save(set, expiresAtMs),
    };
  },
};
