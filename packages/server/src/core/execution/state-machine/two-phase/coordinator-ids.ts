/** A shard remembers which of the coordinator's value ids it has seen, because a recovery may lose the commit records. */

import { ByteWriter, u64At } from "../../../base/index.ts";
import { FIRST_COORDINATOR_VALUE_ID, idOf } from "../../../storage/btree/index.ts";
import { type Keyspace, RowKind } from "../../../storage/store/index.ts";
import type { ShardChanges } from "./changes.ts";

const ROW = "coordinator-id";

/** Returns 0 if the shard has recorded no id. */
export function highestCoordinatorId(keyspace: Keyspace): number {
  const row = keyspace.system(ROW);
  return row === undefined ? 0 : u64At(row, 0);
}

function highestValueIdIn({ values, rows }: ShardChanges): number {
  let highest = 0;
  for (const { valueId } of values) highest = Math.max(highest, valueId);
  for (const { row } of rows)
    if (row !== null && row.kind !== RowKind.string) highest = Math.max(highest, idOf(row.payload));
  return highest;
}

export function recordCoordinatorIds(keyspace: Keyspace, changes: ShardChanges): void {
  const highest = highestValueIdIn(changes);
  if (highest < FIRST_COORDINATOR_VALUE_ID || highest <= highestCoordinatorId(keyspace)) return;
  const out = new ByteWriter(8);
  out.u64(highest);
  keyspace.putSystem(ROW, out.copy());
}
