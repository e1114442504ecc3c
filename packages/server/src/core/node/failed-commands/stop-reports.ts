import { compareLsns, entryIndexOf, type GroupId, type Lsn, META_GROUP, type NodeId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { type ErrorReply, noEffectError } from "../../execution/commands/index.ts";
import { type CurrentMap, isFenced, membersOf, type ReplicaInfo } from "../../replication/cluster/index.ts";
import { encodeStopReports, type ReportedStop, type StopReport } from "../../replication/messages/index.ts";

/** Reports older than this are ignored. Nodes repeat them twice a second. */
const REPORT_MS_MAX = 3_000;

export interface ReportsDependencies {
  /**
   * For each group that no reachable replica can serve because of a failed command, the reply to its requests. Only
   * `StopReports` modifies it.
   */
  readonly stoppedShards: Map<GroupId, ErrorReply>;
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly map: CurrentMap;
}

export interface ReachableMember extends ReplicaInfo {
  readonly report: StopReport | undefined;
}

/** Whether the member has applied the command, or may do so without the help of another replica. */
export function mayPass({ report }: ReachableMember, lsn: Lsn): boolean {
  if (report === undefined) return true;
  if (report.stop !== undefined) return report.stop.lsn > lsn;
  return report.hasRows && report.lastIndex >= entryIndexOf(lsn);
}

/** The latest reports of all nodes, including this one. No node sends any while no replica has stopped. */
export class StopReports {
  /** For each group, the furthest command at which a replica has stopped. */
  readonly stops: Map<GroupId, ReportedStop> = new Map();
  readonly #deps: ReportsDependencies;
  readonly #byNode: Map<NodeId, { readonly reports: readonly StopReport[]; readonly atMs: number }> = new Map();

  constructor(deps: ReportsDependencies) {
    this.#deps = deps;
  }

  /** Replaces this node's reports everywhere. Call it periodically, because it also drops outdated reports. */
  publish(reports: readonly StopReport[]): void {
    const { self, links, map } = this.#deps;
    if (reports.length > 0 || this.#byNode.has(self)) {
      for (const node of map.current.nodes.keys())
        if (node !== self && links.isUp(node)) links.send(node, encodeStopReports(reports));
    }
    this.receive(self, reports);
  }

  receive(from: NodeId, reports: readonly StopReport[]): void {
    if (reports.length === 0 && this.#byNode.size === 0) return;
    const nowMs = this.#deps.env.monotonicMs();
    this.#byNode.set(from, { reports, atMs: nowMs });
    for (const [node, last] of this.#byNode)
      if (last.reports.length === 0 || nowMs - last.atMs > REPORT_MS_MAX) this.#byNode.delete(node);
    this.#findStops();
  }

  /** Leaves out fenced replicas, whose state says nothing about the group's. */
  reachableMembersOf(group: GroupId): ReachableMember[] {
    const { self, links, map } = this.#deps;
    return membersOf(map.current, group)
      .filter(({ node, replica }) => (node === self || links.isUp(node)) && !isFenced(map.current, replica))
      .map((member) => {
        const reports = this.#byNode.get(member.node)?.reports;
        return { ...member, report: reports?.find((one) => one.group === group && one.replica === member.replica) };
      });
  }

  #findStops(): void {
    this.stops.clear();
    this.#deps.stoppedShards.clear();
    const groups = new Set([...this.#byNode.values()].flatMap(({ reports }) => reports.map(({ group }) => group)));
    for (const group of groups) {
      const members = this.reachableMembersOf(group);
      const [stop] = members.flatMap(({ report }) => report?.stop ?? []).sort((a, b) => compareLsns(b.lsn, a.lsn));
      if (stop === undefined) continue;
      this.stops.set(group, stop);
      if (members.some((member) => mayPass(member, stop.lsn))) continue;
      const role = group === this.#deps.map.current.coordinator ? ", the coordinator," : "";
      const name = group === META_GROUP ? "The meta group" : `Shard ${group}${role}`;
      // The exception's message is left out, because it may contain data that the client must not read.
      const text = `${name} has stopped, because ${stop.command} at LSN ${stop.lsn} keeps failing (SHERD_APPLY_FAILED); see sherd status and sherd cluster resume`;
      this.#deps.stoppedShards.set(group, noEffectError("CLUSTERDOWN", text));
    }
  }
}
