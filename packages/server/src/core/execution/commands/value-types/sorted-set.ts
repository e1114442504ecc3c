import { repeat, runToEnd } from "../../../base/index.ts";
import { abortCommand, ElementBatch } from "../../../storage/btree/index.ts";
import type { Collection } from "../families/collections/collection.ts";
import { MEMBER_WORK_BYTES } from "../families/collections/rehash.ts";
import { SORTED_SET } from "../families/collections/types.ts";
import { SCORE_KEY_BYTES, scoreKey, scoreOfKey } from "../families/sorted-sets/score.ts";
import { SortedSet } from "../families/sorted-sets/sorted-set.ts";
import { MEMBER_TWICE, MemberLoader } from "./member-loader.ts";
import { badFormat } from "./restoration.ts";
import type { StoredType, StoredValue } from "./stored-type.ts";
import { each, isShort, LISTPACK_ENTRIES, openAs, openForDump, rehashing, treesBytes } from "./trees.ts";

const open = (value: StoredValue): Collection => openAs(SORTED_SET, value);

export const sortedSetType: StoredType = {
  name: "zset",
  encoding: (value) => (isShort(open(value).tree, LISTPACK_ENTRIES) ? "listpack" : "skiplist"),
  pagesBytes: treesBytes,
  copy: rehashing(SORTED_SET, copyScores),
  dump(value) {
    const { tree } = openForDump(value, open);
    const members = each(tree, () => ({ member: tree.name, score: scoreOfKey(tree.key) }));
    return { type: "zset", count: tree.count, members };
  },
  restore(into) {
    const value = into.create(SORTED_SET);
    const loader = new MemberLoader(into, value, SCORE_KEY_BYTES, function* (members, _order, stepElements) {
      const byScore = new ElementBatch(SCORE_KEY_BYTES, members.count);
      yield* repeat(stepElements, () => {
        byScore.add(members.valueOf(byScore.count), members.nameOf(byScore.count));
        return byScore.count < members.count;
      });
      yield* new SortedSet(value).fillByScore(byScore);
    });
    return {
      scored(member, score) {
        if (loader.add(member, scoreKey(score))) return;
        const sorted = new SortedSet(value);
        if (sorted.scoreOf(member) !== undefined) badFormat(MEMBER_TWICE);
        sorted.set(member, score, undefined);
      },
      remainingSteps: () => loader.end(),
      save: (expiresAtMs) => into.save(value, expiresAtMs),
    };
  },
};

function copyScores({ context, tree }: Collection, target: Collection): void {
  if (!context.charge(tree.count * MEMBER_WORK_BYTES)) abortCommand();
  const byScore = new ElementBatch(SCORE_KEY_BYTES, tree.count);
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) byScore.add(tree.key, tree.name);
  runToEnd(new SortedSet(target).fillByScore(byScore));
}
