import type { LinkHealth } from "../../core/env/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { one } from "./samples.ts";

const { gauge } = metricsUnder("Links");

const perLink = (
  type: MetricDefinition["type"],
  name: string,
  help: string,
  measure: (link: LinkHealth) => number | undefined,
): MetricDefinition => ({
  name,
  type,
  heading: "Links",
  help,
  labels: ["peer"],
  collect: ({ node }) =>
    node.peers.flatMap(({ name: peer, link }) => {
      const value = link && measure(link);
      return value === undefined ? [] : one(value, { peer });
    }),
});

export const LINKS: readonly MetricDefinition[] = [
  perLink(
    "gauge",
    "sherd_peer_round_trip_seconds",
    "The shortest of the last few round trips to the peer. A link that is down or new has no sample.",
    ({ roundTripMs }) => (roundTripMs === undefined ? undefined : roundTripMs / 1_000),
  ),
  perLink("gauge", "sherd_peer_relayed", "1 while the link to the peer runs through a third node.", ({ state }) =>
    Number(state === "relayed"),
  ),
  perLink("gauge", "sherd_peer_unstable", "1 while the link to the peer keeps breaking.", ({ isUnstable }) =>
    Number(isUnstable),
  ),
  perLink(
    "counter",
    "sherd_peer_link_breaks_total",
    "How often the link to the peer has failed and returned while both nodes kept running.",
    ({ breaks }) => breaks,
  ),
  gauge(
    "sherd_network_unstable",
    "1 if the node gives up its leaderships because its links to a quorum are unstable; otherwise 0.",
    ({ node }) => Number(node.networkHealth.state === "unstable"),
  ),
  gauge(
    "sherd_network_slow",
    "1 if the node gives up its leaderships because its links to a quorum are slow; otherwise 0.",
    ({ node }) => Number(node.networkHealth.state === "slow"),
  ),
  gauge(
    "sherd_network_leadership_backoff_seconds",
    "Time for which the links must stay healthy before the node takes leaderships back.",
    ({ node }) => node.networkHealth.backoffMs / 1_000,
  ),
];
