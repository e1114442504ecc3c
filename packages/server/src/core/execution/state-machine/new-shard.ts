import { ByteWriter, type Level, type ReplicaId } from "../../base/index.ts";
import { initialSystemRows } from "./applied.ts";
import { LevelState } from "./level-state.ts";
import { UNSHARED_IDS_ROW } from "./pages/shard-pages.ts";

/** The system rows of a first voter of a shard that is added to a running cluster. `level` is 3 or higher. */
export function newShardRows(voters: readonly ReplicaId[], level: Level): Map<string, Uint8Array> {
  const rows = initialSystemRows(voters);
  const state = new LevelState(undefined, "a new shard");
  state.raise(level);
  state.endOfEntry();
  state.writeChanges((name, bytes) => rows.set(name, bytes));
  // The shard was never at level 2, so all of its value ids are exclusive.
  const firstId = new ByteWriter(8);
  firstId.u64(1);
  return rows.set(UNSHARED_IDS_ROW, firstId.copy());
}
