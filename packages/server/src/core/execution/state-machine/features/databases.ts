import { databaseOf, hasMultiSlotFlag, rulesAt } from "../../../base/index.ts";
import { NEEDS_COORDINATOR, OK, ONE } from "../../commands/index.ts";
import type { ShardFeature } from "../feature.ts";
import type { CommandState } from "../running/command-state.ts";

/** Deletes the keys of one physical database, or of all. Sessions survive, so that a retry finds its reply. */
export function clearDatabase(
  { keyspace, counts, context, ownership }: CommandState,
  database: number | undefined,
): void {
  ownership.cancelImport();
  keyspace.clear(database);
  context.forgetLastLookup();
  counts.clear(database);
  context.pages.garbage.clear(database);
  context.history?.recordUnknownDeletions();
  context.readyKeys?.allWritten();
}

export function swapDatabases(
  { keyspace, databases, context, ownership }: CommandState,
  one: number,
  other: number,
  version: number,
): void {
  ownership.cancelImport();
  databases.swap(one, other, version, context.level);
  keyspace.observer?.swapped?.(one, other);
  context.readyKeys?.allWritten();
}

/**
 * SWAPDB, FLUSHDB and FLUSHALL of one shard. They take constant time, because they swap or drop whole databases and
 * never visit a key. They are escalated to the coordinator while a cross-shard batch holds locks.
 */
export const databaseFeature = (state: CommandState): ShardFeature<"swap" | "clearKeys"> => ({
  operations: {
    swap({ args }, version) {
      if (state.participant.lockingBatch !== undefined) return NEEDS_COORDINATOR;
      const [one, other] = args[0] as Uint8Array;
      state.context.notifier.observer?.allChanged();
      swapDatabases(state, one as number, other as number, version);
      return OK;
    },
    clearKeys({ slot }) {
      if (state.participant.lockingBatch !== undefined) return NEEDS_COORDINATOR;
      // Here the multi-slot flag means that only the slot's database is cleared. Level 1 ignores the flag.
      const isAll = !hasMultiSlotFlag(slot) || !rulesAt(state.context.level).hasDatabases;
      state.context.notifier.observer?.allChanged();
      clearDatabase(state, isAll ? undefined : state.databases.physicalNumberOf(databaseOf(slot)));
      // Only the coordinator can drop indexes, so the reply 1 asks the client's node to have that done.
      const coversIndexes = isAll || databaseOf(slot) === 0;
      return coversIndexes && state.libraries.current.libraries.indexes.length > 0 ? ONE : OK;
    },
  },
  save: ({ put }) => state.databases.writeChanges(put),
});
