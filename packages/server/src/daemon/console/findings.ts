import { META_GROUP } from "../../core/base/index.ts";
import { describeMismatch, type MismatchStatus, POSSIBLE_SPLIT_ADVICE } from "../../core/replication/cluster/index.ts";
import { describeReplication } from "../../status/replication-summary.ts";
import { allGroupsOf, type ClusterStatus, type GroupSummary, needsUpgrade } from "../../status/status-summary.ts";
import type { Finding } from "./api.ts";

const SEVERITIES: readonly Finding["severity"][] = ["critical", "warning", "notice"];
/** The maximum number of shards or nodes that one finding names. */
const NAMED_MAX = 8;

/** The severity of a node's problem, and what to do. Other kinds are warnings whose own text has the advice. */
const PROBLEMS: Readonly<Record<string, readonly [Finding["severity"], string]>> = {
  unreachable: [
    "warning",
    "Start the node, or check its host and the network. If its data directory is lost, choose Replace in the Cluster view.",
  ],
  stopping: ["notice", "Wait until the node is ready again before you stop another one."],
  "not-met": ["warning", "Start all nodes of the new cluster, and check that they reach each other's peer ports."],
  "map-unknown": ["warning", "Start the nodes that are down."],
  "no-leader": ["warning", "An election takes about a second. If this lasts, check the network between the nodes."],
  recovering: ["critical", "If this lasts, run `sherd cluster recover` again."],
  "no-coordinator": ["notice", "This ends by itself once all nodes are running."],
  "old-format": ["critical", "Start this version on all nodes, or name the lost ones."],
  "replica-diverged": ["critical", "Keep this node's directory. Stop the node, export its data, and then replace it."],
  "command-failed": ["warning", "Report the bug with the node's diagnostic log."],
  "shard-stopped": [
    "critical",
    "Install a fixed release and run `sherd cluster resume`, or skip the command with `--skip`.",
  ],
  "replica-stopped": ["critical", "Read the node's diagnostic log, remove the cause, and restart the node."],
  "replica-damaged": [
    "warning",
    "Check the node's disk, and keep the other nodes running until the replica is rebuilt.",
  ],
  "catching-up": ["warning", "This ends by itself. Do not stop another node until then."],
  "apply-lag": [
    "warning",
    "Do not stop another node until this has ended. If the lag keeps growing, check the node's disk and CPU.",
  ],
  "learner-waiting": ["notice", "Start the awaited node if it is down. Otherwise this ends by itself."],
  "requests-stalled": [
    "warning",
    "Check the disks, CPU and network of the nodes with these replicas, starting with the leader. The Activity view shows slow commands and hot keys.",
  ],
  "index-failed": ["warning", "The index is rebuilt within ten minutes, or when the node restarts. No key is lost."],
  "index-blocked": ["warning", "Free disk space, or enlarge the disk."],
  "index-building": ["notice", "This ends by itself. `sherd status` shows the progress."],
  "index-rebuilding": ["notice", "This ends by itself. Do not stop another node until then."],
  behind: ["notice", "If the lag keeps growing, check the node's disk and CPU."],
  "node-unreachable": ["warning", "Check the network and the firewall between the nodes' peer ports."],
  "time-unknown": ["warning", "Synchronize the hosts' clocks, and start the nodes that are down."],
  "log-time-ahead": ["warning", "Find out why the clocks were ahead. Keys may have expired early."],
  "clock-off": ["warning", "Synchronize the host's clock, for example with NTP."],
  "expiry-suspended": [
    "warning",
    "Finish the migration before clients write there. If it was abandoned, resume expiry.",
  ],
  "data-full": ["critical", "Delete keys, or raise the ceiling with `CONFIG SET max-data-size`."],
  "disk-full": ["critical", "Free disk space, enlarge the disk, or delete keys."],
  "disk-stuck": ["critical", "Check the node's disk and the kernel's log. If the disk has failed, replace the node."],
  "disk-slow": ["warning", "Check the disk for errors, throttling and other programs' work."],
  "peer-disk": ["warning", "Check that node's disk."],
  "network-unstable": ["warning", "Check the node's network for outages, packet loss and a wrong MTU."],
  "network-slow": ["notice", "Check the node's network, unless the node is meant to be far from the others."],
  "network-partial": ["warning", "Check the routes and firewalls of the node's broken links."],
  "writes-slowed": ["warning", "The limit ends when the replica is current."],
  "copy-impossible": ["warning", "Free space on the node that lacks it, or check a slow receiver's disk and link."],
  "disk-low": ["warning", "Free disk space, enlarge the disk, or add nodes."],
  "certificate-expiring": ["warning", "Renew that certificate. The node reloads its files by itself."],
  "certificate-expired": ["critical", "Renew that certificate, and restart no node until then."],
  "certificate-unusable": ["warning", "Correct that file. The node reloads it by itself."],
};

/** Returns what is wrong with the cluster or in progress in it, most severe first. */
export function findingsOf(status: ClusterStatus): Finding[] {
  const findings = [...quorumFindings(status), ...nodeFindings(status), ...mismatchFindings(status)];
  for (const { warning } of status.survival)
    if (warning !== undefined) findings.push({ severity: "warning", ...warning });
  for (const warning of status.network.warnings) findings.push({ severity: "warning", ...warning });
  if (needsUpgrade(status)) {
    const advice = "Start this release on every node, then run `sherd cluster upgrade --finish`.";
    findings.push({ severity: "warning", text: "The upgrade is not finished.", advice });
  }
  if (status.copies.length > 0) {
    const text = `Data is being copied to ${listed([...new Set(status.copies.map(({ to }) => to))])}.`;
    findings.push({ severity: "notice", text, advice: "The Cluster view shows the progress." });
  }
  const isResizing = status.replication.pending.length > 0;
  if (status.rebalancing || isResizing) {
    const advice = "This ends by itself, provided that enough nodes are running.";
    const text = isResizing ? describeReplication(status.replication) : "Replicas are being moved between nodes.";
    findings.push({ severity: "notice", text, advice });
  }
  return findings.sort((left, right) => SEVERITIES.indexOf(left.severity) - SEVERITIES.indexOf(right.severity));
}

/** Distinguishes the groups that cannot elect a leader from those that are about to. */
function quorumFindings(status: ClusterStatus): Finding[] {
  const down = new Set(status.nodes.filter(({ state }) => state === "unreachable").map(({ name }) => name));
  const hasQuorum = ({ replicas }: GroupSummary): boolean =>
    2 * replicas.filter(({ node, stopped }) => !down.has(node) && stopped === undefined).length > replicas.length;
  const leaderless = allGroupsOf(status).filter(({ leader }) => leader === undefined);
  const lost = leaderless.filter((group) => !hasQuorum(group));
  // No election helps a shard that has stopped at a command. The nodes report that problem themselves.
  const electing = leaderless.filter((group) => hasQuorum(group) && !group.replicas.some((one) => one.failedCommand));
  const findings: Finding[] = [];
  if (lost.length > 0) {
    const start = down.size === 0 ? "Restart the nodes with stopped replicas." : `Start ${listed([...down])}.`;
    findings.push({
      severity: "critical",
      text: `There is no quorum for ${describeGroups(lost, status)}, so requests to them fail.`,
      advice: `${start} A majority of the replicas must be reachable. If only this node is cut off, open the console of another one. If the nodes are lost for good, see \`sherd cluster recover\`.`,
    });
  }
  if (electing.length > 0) {
    const text = `There is no leader for ${describeGroups(electing, status)}.`;
    findings.push({ severity: "warning", text, advice: PROBLEMS["no-leader"]?.[1] });
  }
  return findings;
}

/** A problem that several nodes report is one finding. */
function nodeFindings({ nodes, ok, comparison }: ClusterStatus): Finding[] {
  const reporters = new Map<string, { readonly kind: string; readonly names: string[] }>();
  for (const { name, problems } of nodes) {
    for (const { kind, text } of problems) {
      if (kind === "no-leader" && !ok) continue;
      if (kind === "replica-mismatch" && comparison !== undefined) continue;
      reporters.set(text, { kind, names: [...(reporters.get(text)?.names ?? []), name] });
    }
  }
  return [...reporters].map(([text, { kind, names }]) => {
    const [severity, advice] = PROBLEMS[kind] ?? ["warning"];
    if (kind === "shard-stopped") return { severity, text: `${text}.`, advice };
    const several = names.length > 1;
    const sentence =
      kind === "unreachable"
        ? `${listed(names)} ${several ? text.replace(/^does/, "do").replace(/ to it$/, " to them") : text}.`
        : `${listed(names)}: ${text}.`;
    return { severity, text: sentence, advice };
  });
}

/** Without a majority the replicas still differ, so what clients read depends on the leader. */
function mismatchFindings({ comparison }: ClusterStatus): Finding[] {
  const distinct = new Map(comparison?.mismatches.map((one) => [describeMismatch(one), one]));
  return [...distinct].map(([what, mismatch]) => ({
    severity: mismatch.outcome === "undecided" || mismatch.outcome === "split" ? "critical" : "warning",
    text: `A check of the replicas found that ${what}.`,
    advice: mismatchAdvice(mismatch),
  }));
}

function mismatchAdvice({ outcome, mayBeSplit }: MismatchStatus): string {
  if (outcome === "split") return "Keep that node's directory. Save both sides, and choose one (docs/run/verify.md).";
  if (mayBeSplit === true) return `Keep that node's directory, and ${POSSIBLE_SPLIT_ADVICE}.`;
  return "The cause is a bug or bad hardware. `sherd cluster verify --list` shows the keys, and `--acknowledge` removes this message.";
}

function describeGroups(groups: readonly GroupSummary[], { coordinator }: ClusterStatus): string {
  const shards = groups.filter((one) => one !== coordinator && one.group !== META_GROUP).map(({ group }) => `${group}`);
  return listed([
    ...(shards.length === 0 ? [] : [`${shards.length === 1 ? "shard" : "shards"} ${listed(shards, ", ")}`]),
    ...(groups.some((one) => one === coordinator) ? ["the coordinator"] : []),
    ...(groups.some(({ group }) => group === META_GROUP) ? ["the cluster map"] : []),
  ]);
}

function listed(names: readonly string[], beforeLast = " and "): string {
  if (names.length > NAMED_MAX) return `${names.slice(0, NAMED_MAX).join(", ")} and ${names.length - NAMED_MAX} more`;
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")}${beforeLast}${names.at(-1)}`;
}
