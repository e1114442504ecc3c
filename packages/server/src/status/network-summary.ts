/** The links between the nodes, according to the reports of their ends. */
import type { NodeId } from "../core/base/index.ts";
import type { LinkHealth } from "../core/env/index.ts";
import { listed, type NodeStatus } from "../core/node/index.ts";
import type { ClusterMap } from "../core/replication/cluster/index.ts";

/** 100 nodes have 4,950 links. Each node's `/status` has all of its own. */
const LINKS_LISTED_MAX = 120;

export interface LinkSummary {
  readonly nodes: readonly [string, string];
  readonly state: "direct" | "relayed" | "broken";
  /** The names of the nodes that relay the link. Each direction can have its own. */
  readonly relays: readonly string[];
  /** Undefined if the link is broken or new. */
  readonly roundTripMs: number | undefined;
  readonly breaks: number;
  readonly isUnstable: boolean;
}

/** It leaves out the links of a node that is down. */
export interface NetworkSummary {
  readonly counts: Readonly<Record<LinkSummary["state"] | "unstable" | "all", number>>;
  /** At most 120 links: first the broken, relayed and unstable ones, and then the slowest. */
  readonly links: readonly LinkSummary[];
  /** There is none for a broken link, which its nodes report as the problem `node-unreachable`. */
  readonly warnings: readonly { readonly text: string; readonly advice: string }[];
}

type Reports = ReadonlyMap<NodeId, Pick<NodeStatus, "peers">>;

/** Returns the nodes that have replied, or to which a node that has replied is connected. */
export function runningNodesOf(reports: Reports): Set<NodeId> {
  const connected = [...reports.values()].flatMap(({ peers }) => peers.filter(({ up }) => up).map(({ node }) => node));
  return new Set([...reports.keys(), ...connected]);
}

const SEVERITIES = { direct: 0, relayed: 2, broken: 4 } as const;
const severityOf = ({ state, isUnstable }: LinkSummary): number => SEVERITIES[state] + Number(isUnstable);

export function summarizeNetwork(map: ClusterMap, reports: Reports): NetworkSummary {
  const links = linksOf(map, reports);
  const inState = (wanted: LinkSummary["state"]): LinkSummary[] => links.filter(({ state }) => state === wanted);
  const [relayed, unstable] = [inState("relayed"), links.filter(({ isUnstable }) => isUnstable)];
  const worstFirst = links.toSorted(
    (left, right) => severityOf(right) - severityOf(left) || (right.roundTripMs ?? 0) - (left.roundTripMs ?? 0),
  );
  return {
    counts: {
      all: links.length,
      direct: inState("direct").length,
      relayed: relayed.length,
      broken: inState("broken").length,
      unstable: unstable.length,
    },
    links: worstFirst.slice(0, LINKS_LISTED_MAX),
    warnings: [
      ...warningAbout(relayed, "relayed", "Check the routes and firewalls between these nodes' peer ports."),
      ...warningAbout(unstable, "unstable", "Check these hosts for packet loss, a wrong MTU and long pauses."),
    ],
  };
}

function linksOf(map: ClusterMap, reports: Reports): LinkSummary[] {
  const running = runningNodesOf(reports);
  const nodes = [...map.nodes.values()]
    .filter(({ id }) => running.has(id))
    .map(({ id, name }) => ({
      id,
      name,
      links: new Map(reports.get(id)?.peers.map(({ node, link }) => [node, link])),
    }));
  return nodes.flatMap((one, at) =>
    nodes.slice(at + 1).flatMap((other): LinkSummary[] => {
      const ends = [one.links.get(other.id), other.links.get(one.id)].filter((end) => end !== undefined);
      return ends.length === 0 ? [] : [{ nodes: [one.name, other.name], ...combine(map, ends) }];
    }),
  );
}

/** Where the two ends differ, the worse report counts. */
function combine(map: ClusterMap, ends: readonly LinkHealth[]): Omit<LinkSummary, "nodes"> {
  const history = {
    breaks: Math.max(...ends.map(({ breaks }) => breaks)),
    isUnstable: ends.some(({ isUnstable }) => isUnstable),
  };
  if (ends.some(({ state }) => state === "down"))
    return { state: "broken", relays: [], roundTripMs: undefined, ...history };
  const relays = [...new Set(ends.flatMap(({ relay }) => relay ?? []))].map((id) => map.nodes.get(id)?.name ?? id);
  const times = ends.flatMap(({ roundTripMs }) => roundTripMs ?? []);
  const roundTripMs = times.length === 0 ? undefined : Math.max(...times);
  return { state: relays.length === 0 ? "direct" : "relayed", relays, roundTripMs, ...history };
}

function warningAbout(links: readonly LinkSummary[], what: string, advice: string): NetworkSummary["warnings"] {
  if (links.length === 0) return [];
  const subject = links.length === 1 ? "A link is" : `${links.length} links are`;
  return [{ text: `${subject} ${what}: ${listed(links.map(({ nodes }) => nodes.join(" to ")))}.`, advice }];
}
