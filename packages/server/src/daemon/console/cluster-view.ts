import type { NodeId } from "../../core/base/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { type NodeReport, summarize } from "../../status/status-summary.ts";
import { STATUS_TIMEOUT_MS } from "../limits.ts";
import type { ClusterView, NodeDetails } from "./api.ts";
import { findingsOf } from "./findings.ts";
import type { NoReplyReason, Replies } from "./report-collector.ts";

/** The page is refreshed often, so it gets only the proxies that come first. */
const PROXIES_SHOWN_MAX = 100;

/** Combines the nodes' status reports, as seen from this node. */
export function clusterViewOf(node: NodeApi, replies: Replies<"status">, nowMs: number): ClusterView {
  const model = node.inspect();
  const reasons: Record<NoReplyReason, string> = {
    down: `${model.name} has no connection to it`,
    late: `no reply within ${STATUS_TIMEOUT_MS} ms`,
    unanswered: "it is still starting",
  };
  const reports = new Map<NodeId, NodeReport>();
  const noReplyReasons = new Map<NodeId, string>();
  const details: Record<string, NodeDetails> = {};
  const keys: Record<number, number> = {};
  for (const [id, reply] of replies) {
    if (typeof reply === "string") noReplyReasons.set(id, reasons[reply]);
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
  return {
    ...status,
    proxies: status.proxies && { ...status.proxies, list: status.proxies.list.slice(0, PROXIES_SHOWN_MAX) },
    nowMs,
    findings: findingsOf(status),
    databases: model.keysByDatabase("cluster").map((counts) => counts.keys),
    keys,
    details,
    lastBackupAtMs: model.lastBackupAtMs,
  };
}
