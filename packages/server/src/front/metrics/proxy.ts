import type { ProxyCounts, ProxyStatus } from "../../core/proxy/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { one } from "./samples.ts";
import type { MetricSources } from "./sources.ts";
import { TLS } from "./tls.ts";

/** The state of a proxy during one scrape. */
export interface ProxyScrape extends Pick<MetricSources, "version" | "certificates"> {
  readonly status: ProxyStatus;
  readonly counts: ProxyCounts;
  /** The clients that were refused for lack of file descriptors, which `counts` omits. */
  readonly rejectedByPorts: number;
  readonly clientsMax: number;
  readonly bufferBytesMax: number;
}

const heading = "The proxy";
const { gauge, counter } = metricsUnder<ProxyScrape>(heading);

const count = (name: string, field: keyof ProxyCounts, help: string): MetricDefinition<ProxyScrape> =>
  counter(`sherd_proxy_${name}_total`, help, ({ counts }) => counts[field]);

/** The metrics that only a proxy has. */
export const PROXY: readonly MetricDefinition<ProxyScrape>[] = [
  {
    name: "sherd_proxy_info",
    type: "gauge",
    heading,
    help: "Always 1. The labels give the proxy's version, the node that it uses, and that node's site: primary or standby. Without a node, the last two are empty.",
    labels: ["version", "node", "site"],
    collect: ({ version, status }) => one(1, { version, node: status.node ?? "", site: status.site ?? "" }),
  },
  gauge("sherd_proxy_ready", "1 if the proxy has a node that serves, otherwise 0.", ({ status }) =>
    Number(status.isReady),
  ),
  gauge("sherd_proxy_known_nodes", "Nodes whose addresses the proxy knows.", ({ status }) => status.nodesKnown),
  gauge("sherd_proxy_clients", "Clients of the proxy.", ({ status }) => status.clients),
  gauge("sherd_proxy_clients_max", "The limit on clients.", ({ clientsMax }) => clientsMax),
  gauge(
    "sherd_proxy_blocked_clients",
    "Clients that wait in a blocking command.",
    ({ status }) => status.blockedClients,
  ),
  gauge(
    "sherd_proxy_paused_clients",
    "Clients whose commands wait for a node that can serve them, or have had no reply for 300 ms.",
    ({ status }) => status.pausedClients,
  ),
  gauge(
    "sherd_proxy_longest_wait_seconds",
    "The longest time for which a paused client has waited so far.",
    ({ status }) => status.longestWaitMs / 1_000,
  ),
  gauge(
    "sherd_proxy_pending_cancellations",
    "Writes with an unknown outcome that are being cancelled. Later writes on their keys wait.",
    ({ status }) => status.cancellations,
  ),
  gauge("sherd_proxy_sessions", "Sessions that the proxy has open in the cluster.", ({ status }) => status.sessions),
  gauge("sherd_proxy_lanes", "Connections to the shards' leaders that clients share.", ({ status }) => status.lanes),
  gauge(
    "sherd_proxy_buffered_bytes",
    "Commands and replies in the proxy's memory.",
    ({ status }) => status.bufferedBytes,
  ),
  gauge(
    "sherd_proxy_buffer_max_bytes",
    "The limit on buffered commands and replies.",
    ({ bufferBytesMax }) => bufferBytesMax,
  ),
  count("connections", "connections", "Client connections that were accepted."),
  counter(
    "sherd_proxy_connections_rejected_total",
    "Client connections that were refused at the limit on clients.",
    ({ counts, rejectedByPorts }) => counts.rejectedConnections + rejectedByPorts,
  ),
  count("commands", "commands", "Commands that clients have sent."),
  count("lane_commands", "laneCommands", "Commands that got their replies on a lane."),
  count(
    "lane_fallbacks",
    "laneFallbacks",
    "Requests that got no result on a lane, and were sent over their client's own connection.",
  ),
  count(
    "ordered_commands",
    "orderedCommands",
    "Commands for one shard that took the slow path across shards because of `ordered-pipelines yes`.",
  ),
  count("rounds", "rounds", "Numbered requests, each of which carries one or more commands."),
  count("repeats", "repeats", "Requests that were sent again after a failure."),
  count("hedges", "hedges", "Requests that had no reply in time, and were also sent through another node."),
  count("hedges_won", "hedgesWon", "Hedged requests that the other node answered first."),
  count(
    "connection_timeouts",
    "timeouts",
    "Connections to a node that were replaced because they had lost a request or its reply.",
  ),
  count("abandoned_requests", "abandoned", "Clients that disconnected with a write or a pop in flight."),
  counter(
    "sherd_proxy_abandoned_wait_seconds_total",
    "The time for which those clients had waited, in steps of 20 ms.",
    ({ counts }) => counts.abandonedWaitMs / 1_000,
  ),
  count("node_changes", "nodeChanges", "Times that the proxy has moved to another node."),
  count("site_changes", "siteChanges", "Times that the proxy has moved between the primary and the standby."),
  count(
    "indeterminate",
    "indeterminate",
    "Requests that got INDETERMINATE, because the proxy could not learn their outcome.",
  ),
  count("expired", "expired", "Requests that failed without effect because their pause reached the limit."),
  count(
    "closed_clients",
    "closedClients",
    "Clients that were disconnected because a node closed them or they may have missed a message, and those that left during a pause and had their commands dropped.",
  ),
  count("evicted_clients", "evictedClients", "Clients that were disconnected at the limit on buffered bytes."),
];

/** All metrics that a proxy serves. */
export const proxyMetricDefinitions: readonly MetricDefinition<ProxyScrape>[] = [...PROXY, ...TLS];
