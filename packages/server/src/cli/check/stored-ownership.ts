import { SLOTS_ROW, SlotOwnership } from "../../core/execution/state-machine/index.ts";
import type { StoredDatabase, StoredRows } from "../../core/storage/store/index.ts";

/** During a move, a shard has incomplete values in the slots that it does not own. They are not part of the data. */
export type StoredOwnership = Pick<SlotOwnership, "hasTakenPartInMove" | "excludes">;

/** `storedDbs` must include database 0 of the group, which has its system rows. */
export async function ownershipOf(
  rows: StoredRows,
  storedDbs: readonly StoredDatabase[],
  group: StoredDatabase["group"],
): Promise<StoredOwnership> {
  const first = storedDbs.find((storedDb) => storedDb.group === group && storedDb.database === 0);
  const row =
    first && (await new Promise<Uint8Array | undefined>((resolve) => rows.system(first.prefix, SLOTS_ROW, resolve)));
  return new SlotOwnership(
    () => row,
    () => true,
    () => [0, 0],
  );
}
