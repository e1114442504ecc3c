import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, one } from "./samples.ts";

const { gauge, counter, histogram } = metricsUnder("Node");

export const NODE: readonly MetricDefinition[] = [
  {
    name: "sherd_info",
    type: "gauge",
    heading: "Node",
    help: "Always 1; the labels say which node this is, and of which version.",
    labels: ["node", "version"],
    collect: ({ node, version }) => one(1, { node: node.name, version }),
  },
  gauge("sherd_ready", "1 when the node serves and has caught up: what /readyz says; else 0.", ({ node }) =>
    Number(node.ready),
  ),
  {
    name: "sherd_disk_free_bytes",
    type: "gauge",
    heading: "Node",
    help: "Free bytes of the file system that holds the node's data.",
    labels: [],
    // There is no sample until the disk has been checked for the first time.
    collect: ({ node }) => (node.disk.freeBytes === undefined ? [] : one(node.disk.freeBytes)),
  },
  gauge("sherd_disk_full", "1 while the disk is nearly full and writes that add data are refused.", ({ node }) =>
    Number(node.disk.full),
  ),
  gauge("sherd_map_version", "Version of this node's copy of the cluster map.", ({ node }) => node.map.version),
  {
    name: "sherd_peer_up",
    type: "gauge",
    heading: "Node",
    help: "1 while there is a connection in both directions to the other node.",
    labels: ["peer"],
    collect: ({ node }) =>
      each(
        node.peers,
        ({ name }) => ({ peer: name }),
        ({ up }) => Number(up),
      ),
  },
  gauge(
    "sherd_clock_offset_seconds",
    "This machine's clock less the middle of the cluster's clocks; more than 5 s away from it, the node does not lead.",
    ({ node }) => node.clock.offsetMs / 1_000,
  ),
  histogram(
    "sherd_pass_duration_seconds",
    "How long each pass of the node's loop took.",
    ({ node }) => node.iterations,
  ),
  gauge(
    "sherd_requests_waiting",
    "Requests that wait for a leader, or for a way to it.",
    ({ node }) => node.requests.waiting,
  ),
  gauge(
    "sherd_requests_forwarded",
    "Requests that were forwarded to another node and have no answer yet.",
    ({ node }) => node.requests.forwardsInFlight,
  ),
  counter(
    "sherd_forwarded_requests_total",
    "Requests that were forwarded to another node; one that came back and was forwarded again counts again.",
    ({ node }) => node.requests.forwardsTotal,
  ),
];
