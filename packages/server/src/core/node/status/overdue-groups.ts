import { type GroupId, type LargeRequestLimits, META_GROUP } from "../../base/index.ts";
import type { Coordinator } from "../../replication/coordinator/index.ts";
import { OverdueCheck, type Replica } from "../../replication/replica/index.ts";
import type { Routing } from "../../replication/routing/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { WriteSlowdown } from "../data-size/write-slowdown.ts";

/** This is well below every timeout, so a request is seen as overdue before it fails. */
const OVERDUE_MS = 1_000;

/** The places where a request can wait. A command that CLIENT PAUSE holds has not reached any of them. */
export interface RequestQueues {
  readonly map: LocalMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly routing: Pick<Routing, "overdueGroups">;
  readonly coordinator: Pick<Coordinator, "overdueGroups">;
  readonly dataSize: { readonly slowdown: WriteSlowdown };
  readonly largeRequests: LargeRequestLimits;
}

/**
 * Returns the groups for which a request has been waiting on this node for OVERDUE_MS. It reads the arrival times that
 * the queues keep for their timeouts, so it adds no work to a request and sends no message.
 */
export function overdueGroupsOf(queues: RequestQueues, nowMs: number): ReadonlySet<GroupId> {
  const { map, replicas, routing, coordinator, dataSize, largeRequests } = queues;
  const check = new OverdueCheck(nowMs - OVERDUE_MS, largeRequests);
  const groups = new Set([
    ...routing.overdueGroups(check),
    ...coordinator.overdueGroups(check),
    ...dataSize.slowdown.slotsWaitingFor(OVERDUE_MS).flatMap((slot) => map.shardOf(slot) ?? []),
  ]);
  for (const { group, requests } of replicas.values()) if (requests.hasOverdue(check)) groups.add(group);
  groups.delete(META_GROUP);
  return groups;
}
