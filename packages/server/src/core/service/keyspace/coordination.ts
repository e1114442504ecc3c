import type { GroupId } from "../../base/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { clusterSettingsOf, coordinatorOf } from "../../replication/cluster/index.ts";
import type { KeyspaceClient } from "./shards.ts";

/** Whether the client's MGET, MSET, DEL, UNLINK, EXISTS and TOUCH are atomic across shards, or only in each shard. */
export const isAtomicFor = ({ atomicMultiKeyCommands }: KeyspaceClient, { map }: Pick<NodeApi, "map">): boolean =>
  atomicMultiKeyCommands ?? clusterSettingsOf(map).atomicMultiKeyCommands;

/**
 * Records, for WAIT, a write that the coordinator runs on these shards. The coordinator's own Raft group counts too,
 * because its log holds the commit decision.
 */
export function recordCoordinatedWrite(client: KeyspaceClient, { map }: NodeApi, shards: Iterable<GroupId>): void {
  const coordinator = coordinatorOf(map);
  for (const group of shards) client.recordWrite?.(group);
  if (coordinator !== undefined) client.recordWrite?.(coordinator);
}
