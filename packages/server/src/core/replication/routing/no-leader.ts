import { type GroupId, META_GROUP } from "../../base/index.ts";
import { type ErrorReply, noEffectError } from "../../execution/commands/index.ts";
import { type ClusterMap, coordinatorOf } from "../cluster/index.ts";

/** The reply to a request that has found no leader. Programs may match the first words, so the group follows them. */
export function noLeaderError(map: ClusterMap, group: GroupId): ErrorReply {
  const role = group === coordinatorOf(map) ? ", the coordinator" : "";
  const name = group === META_GROUP ? "the meta group" : `shard ${group}${role}`;
  return noEffectError(
    "CLUSTERDOWN",
    `The shard has no leader (${name}); see sherd status, or sherd cluster recover if its quorum is lost for good`,
  );
}
