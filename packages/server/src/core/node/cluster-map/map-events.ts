import type { NewEvent } from "../../env/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";

/** Returns the events for those changes of the map that can happen without a client's command, or long after it. */
export function mapEventsOf(before: ClusterMap, after: ClusterMap): NewEvent[] {
  if (after.version <= before.version) return [];
  const events: NewEvent[] = [];
  const isReplaced = ({ membership }: ClusterMap, id: string): boolean =>
    membership?.leaving.some(({ node, why }) => node === id && why === "replaced") === true;
  for (const { id, name, addresses } of after.nodes.values()) {
    if (!before.nodes.has(id))
      events.push({ kind: "members", text: `${name} on ${addresses.host} has joined the cluster` });
    if (isReplaced(after, id) && !isReplaced(before, id))
      events.push({ kind: "members", text: `${name} counts as lost and is being replaced` });
  }
  for (const { id, name } of before.nodes.values())
    if (!after.nodes.has(id)) events.push({ kind: "members", text: `${name} has left the cluster` });
  if (before.reshard !== undefined && after.reshard === undefined)
    events.push({ kind: "shards", text: `resharding has ended; the number of shards is ${after.shards.length}` });
  if (before.recovery?.isRunning === true && after.recovery?.isRunning === false)
    events.push({ kind: "recovery", text: "the recovery from a lost quorum is complete" });
  return events;
}
