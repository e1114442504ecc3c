import { type GroupId, META_GROUP } from "../../base/index.ts";
import { type ClusterMap, coordinatorOf } from "../../replication/cluster/index.ts";

/** The maximum number of shards or nodes that one message names. The rest are only counted. */
const NAMED_MAX = 8;

export function listed(names: readonly string[]): string {
  const more = names.length - NAMED_MAX;
  return more > 0 ? `${names.slice(0, NAMED_MAX).join(", ")} and ${more} more` : names.join(", ");
}

/** Returns a phrase such as `shards 1, 2 and the cluster map`. Users do not know the other groups as shards. */
export function describeGroups(map: ClusterMap, groups: readonly GroupId[]): string {
  const coordinator = coordinatorOf(map);
  const numbers = groups.filter((group) => group !== META_GROUP && group !== coordinator).map(String);
  return [
    ...(numbers.length === 0 ? [] : [`${numbers.length === 1 ? "shard" : "shards"} ${listed(numbers)}`]),
    ...(groups.some((group) => group === coordinator) ? ["the coordinator"] : []),
    ...(groups.includes(META_GROUP) ? ["the cluster map"] : []),
  ].join(" and ");
}
