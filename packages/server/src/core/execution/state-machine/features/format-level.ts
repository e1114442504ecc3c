import { rulesAt } from "../../../base/index.ts";
import { OK } from "../../commands/index.ts";
import type { ShardFeature, ShardState } from "../feature.ts";
import { decodeLevel, type LevelState } from "../level-state.ts";

/** Raises the shard's format level, and sets up the state that the new level needs. */
export const formatLevelFeature = (
  { keyspace, applied, context }: ShardState,
  level: LevelState,
): ShardFeature<"level"> => ({
  operations: {
    level({ args: [target, seeds] }) {
      const isRaised = level.raise(decodeLevel(target, `shard ${keyspace.group}, index ${applied.index + 1}`));
      // These hash seeds order the members of collections, so they are set only once, when the shard leaves level 1.
      // That level has no collections.
      if (isRaised && !rulesAt(context.level).hasCollections && seeds !== undefined) context.pages.setSeeds(seeds);
      return OK;
    },
  },
  endEntry() {
    const before = level.current;
    level.endOfEntry();
    if (!rulesAt(before).hasUnsharedValueIds && rulesAt(level.current).hasUnsharedValueIds)
      context.pages.beginUnsharedIds();
  },
  save: ({ put }) => level.writeChanges(put),
});
