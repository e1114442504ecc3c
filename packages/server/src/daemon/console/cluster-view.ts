import { index, type NodeId, replicaId } from "../../core/base/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { placementsOf } from "../../core/replication/cluster/index.ts";
import { type GroupSummary, type NodeReport, summarize } from "../../status/status-summary.ts";
import { STATUS_TIMEOUT_MS } from "../limits.ts";
import type { ClusterView, NodeDetails } from "./api.ts";
import { findingsOf } from "./findings.ts";
import type { NoReplyReason, Replies } from "./report-collector.ts";

/** The page is refreshed often, so it gets only the proxies that come first. */
const PROXIES_SHOWN_MAX = 100;

/** Combines the nodes' status reports, as seen from this node. */
export function clusterViewOf(node: NodeApi, replies: Replies<"status">, nowMs: number): ClusterView {
  const model = node.inspect();
  const reasons: Record<Exclude<NoReplyReason, "older">, string> = {
    down: `${model.name} has no connection to it`,
    late: `no reply within ${STATUS_TIMEOUT_MS} ms`,
    unanswered: "it is still starting",
  };
  const reports = new Map<NodeId, NodeReport>();
  const noReplyReasons = new Map<NodeId, string>();
  const older = new Set<string | undefined>();
  const details: Record<string, NodeDetails> = {};
  const keys: Record<number, number> = {};
  for (const [id, reply] of replies) {
    if (reply === "older") {
      const report = reportOfOlder(node, id);
      reports.set(id, report);
      older.add(report.name);
    } else if (typeof reply === "string") noReplyReasons.set(id, reasons[reply]);
    else {
      reports.set(id, reply);
      const { version, uptimeMs, clients, cpuPercent, residentBytes, numbers, groups } = reply;
      details[id] = {
        version,
        uptimeMs,
        clients,
        cpuPercent,
        residentBytes,
        diskFreeBytes: numbers["disk_free_bytes"],
      };
      for (const group of groups) if (group.role === Role.leader) keys[group.group] = group.keys;
    }
  }
  const status = summarize(node.map, reports, noReplyReasons);
  const withKnownLags = (group: GroupSummary): GroupSummary =>
    older.has(group.leader) ? { ...group, replicas: group.replicas.map((one) => ({ ...one, lag: undefined })) } : group;
  return {
    ...status,
    groups: status.groups.map(withKnownLags),
    proxies: status.proxies && { ...status.proxies, list: status.proxies.list.slice(0, PROXIES_SHOWN_MAX) },
    nowMs,
    findings: findingsOf(status),
    databases: model.keysByDatabase("cluster").map((counts) => counts.keys),
    keys,
    details,
    lastBackupAtMs: model.lastBackupAtMs,
  };
}

/** A node of an older release answers no queries, but its leader hints tell which groups it leads. */
function reportOfOlder(node: NodeApi, id: NodeId): NodeReport {
  const none = index(0);
  const groups = placementsOf(node.map).flatMap(({ group }) => {
    const hint = node.leaderOf(group);
    if (hint?.node !== id) return [];
    const unknown = { replica: replicaId(0), applied: none, commit: none, lastIndex: none, keys: 0, behind: 0 };
    return [
      { ...unknown, group, role: Role.leader, term: hint.term, leader: id, stopped: undefined, damaged: undefined },
    ];
  });
  const problem = { kind: "older-release", unready: false, text: "runs an older release, so its state is not shown" };
  const name = node.map.nodes.get(id)?.name ?? id;
  return { id, name, ready: true, mapVersion: 0, groups, peers: [], numbers: {}, problems: [problem] };
}
