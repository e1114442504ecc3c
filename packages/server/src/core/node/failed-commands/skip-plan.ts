/** The conditions under which a command may be skipped. */

import { type GroupId, type Lsn } from "../../base/index.ts";
import { type ClusterMap, type CommandSkip, type MapEdit, membersOf } from "../../replication/cluster/index.ts";
import type { StopReport } from "../../replication/messages/index.ts";
import { mayPass, type ReachableMember } from "./stop-reports.ts";

/** The map keeps this many skips. A replica that has missed an older one stops at its command, and is rebuilt. */
const SKIPS_MAX = 128;

export interface SkipOrder {
  readonly group: GroupId;
  readonly lsn: Lsn;
}

/** Returns the reports of a quorum that has stopped at the command, or the reason why it must not be skipped. */
export function stoppedQuorum(
  map: ClusterMap,
  { group, lsn }: SkipOrder,
  members: readonly ReachableMember[],
): readonly StopReport[] | string {
  const stopped = members.flatMap(({ report }) => (report?.stop?.lsn === lsn ? [report] : []));
  const stops = stopped.flatMap(({ stop }) => stop ?? []);
  if (stops.length === 0) return `no reachable replica of shard ${group} has stopped at LSN ${lsn}`;
  const obstacle = stops.find((stop) => stop.obstacle !== undefined)?.obstacle;
  if (obstacle !== undefined) return obstacle;
  const ahead = members.find((member) => mayPass(member, lsn));
  if (ahead !== undefined)
    return `the replica on ${map.nodes.get(ahead.node)?.name} has not stopped at the command, and may have applied it`;
  for (const voters of stops.flatMap((stop) => stop.voters)) {
    const count = stopped.filter(({ replica }) => voters.includes(replica)).length;
    if (count * 2 <= voters.length)
      return `only ${count} of the shard's ${voters.length} voters can be reached and stopped at the command; start the other nodes`;
  }
  return stopped;
}

/** Returns the edit that begins the skip, the reason why it is refused, or undefined if it has been requested already. */
export function planSkip(
  map: ClusterMap,
  order: SkipOrder,
  members: readonly ReachableMember[],
): MapEdit | string | undefined {
  const { group, lsn } = order;
  const skips = (map.skips ?? []).filter((skip) => skip.state !== "refused" || skip.group !== group);
  if (skips.some((skip) => skip.group === group && skip.lsn === lsn)) return undefined;
  if (skips.some(({ state }) => state === "fencing")) return "another skip is being decided; try again";
  const quorum = stoppedQuorum(map, order, members);
  if (typeof quorum === "string") return quorum;
  if (skips.length >= SKIPS_MAX) {
    const oldest = skips.findIndex(
      (skip) => !membersOf(map, skip.group).some(({ replica }) => skip.fenced.includes(replica)),
    );
    if (oldest < 0) return `${SKIPS_MAX} earlier skips still fence replicas; start or replace their nodes`;
    skips.splice(oldest, 1);
  }
  const kept = quorum.map(({ replica, lastIndex }) => ({ replica, lastIndex }));
  const skip: CommandSkip = { id: map.version, group, lsn, state: "fencing", kept, fenced: [] };
  return { expected: map.version, skips: [...skips, skip] };
}
