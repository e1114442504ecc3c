import { databaseOf, isInAnySlots, LEVEL_1 } from "../../../base/index.ts";
import { OK } from "../../commands/index.ts";
import type { Databases } from "../databases.ts";
import type { ShardFeature, ShardState } from "../feature.ts";

/**
 * SWAPDB, FLUSHDB and FLUSHALL. They take constant time, because they change or drop whole keyspaces and never visit a
 * key.
 */
export const databaseFeature = (
  { keyspace, counts, context }: ShardState,
  databases: Databases,
): ShardFeature<"swap" | "flush"> => ({
  operations: {
    swap({ args }, place) {
      const [one, other] = args[0] as Uint8Array;
      databases.swap(one as number, other as number, place, context.level);
      context.watch?.allWritten();
      return OK;
    },
    // Sessions survive a flush, so that a retry still finds its reply.
    flush({ slot }) {
      const isAll = !isInAnySlots(slot) || context.level === LEVEL_1;
      const database = isAll ? undefined : databases.numberOf(databaseOf(slot));
      keyspace.clear(database);
      counts.clear(database);
      context.pages.clear(database);
      context.watch?.allWritten();
      return OK;
    },
  },
  save: ({ put }) => databases.writeChanges(put),
});
