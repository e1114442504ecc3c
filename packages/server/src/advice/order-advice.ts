import type { OrderCounts } from "../core/node/index.ts";
import { type ClusterMap, pipelineOrderOf } from "../core/replication/cluster/index.ts";
import type { MinuteCounts } from "../core/service/console/index.ts";
import { ORDER_MANUAL } from "./second-shard.ts";
import type { Advice } from "./types.ts";

/** Two of the last three minutes must count, so one burst gives no advice, and one quiet minute does not end it. */
const RECENT_MINUTES = 3;
const COUNTING_MINUTES_MIN = 2;
/** Fewer affected commands per minute than this are no load worth giving up order for. */
const AFFECTED_COMMANDS_MIN = 6_000;
const COORDINATED_SHARE_MIN = 0.5;
/** This share is lower, because each stall also delays all requests behind it. */
const STALLED_SHARE_MIN = 0.1;
/** A kind of client gets advice if it has sent this share of the coordinated commands. */
const CLIENT_SHARE_MIN = 0.2;

const COST =
  "Their pipelined commands and transactions may then take effect in any order, unless they share a key or a hash tag. That is safe if each caller waits for a reply before it sends a command that depends on it.";
const PER_CONNECTION = `Keep only the order within each hash slot, on their connections or for all clients with \`CONFIG SET ordered-pipelines slot\`. ${COST}`;
const OPTION = "SHERD.OPTION ordered-pipelines slot";

const STALLED: Advice = {
  kind: "cluster-client-order",
  text: `Recently, \`ordered-pipelines yes\` made many requests of cluster clients wait for other shards. ${PER_CONNECTION}`,
  command: OPTION,
  manual: ORDER_MANUAL,
};

type Load = Pick<MinuteCounts, "requests" | keyof OrderCounts>;

const sumOf = (loads: readonly Load[], field: keyof Load): number =>
  loads.reduce((sum, load) => sum + (load[field] ?? 0), 0);

/** Whether order has sent most of a minute's commands to the coordinator. */
export const isMostlyOrdered = ({ requests, proxiedCommands = 0, directCommands = 0 }: Load): boolean =>
  proxiedCommands + directCommands >= Math.max(AFFECTED_COMMANDS_MIN, COORDINATED_SHARE_MIN * requests);

const isStalled = ({ requests, clusterStalls = 0 }: Load): boolean =>
  clusterStalls >= Math.max(AFFECTED_COMMANDS_MIN, STALLED_SHARE_MIN * requests);

/** Says which clients `ordered-pipelines yes` has recently slowed down. */
export function orderAdviceFor(
  map: ClusterMap,
  reports: Iterable<{ readonly minutes?: readonly MinuteCounts[] | undefined }>,
): Advice[] {
  // Under another setting, a client that has this order has asked for it.
  if (pipelineOrderOf(map) !== true || map.shards.length === 1) return [];
  const byNode = [...reports].map(({ minutes = [] }) => minutes.slice(-RECENT_MINUTES));
  // Only a node that leads several shards stalls cluster clients, so each node is judged by itself.
  const hasStalls = byNode.some((minutes) => minutes.filter(isStalled).length >= COUNTING_MINUTES_MIN);
  return [...coordinatorAdvice(sumByAge(byNode).filter(isMostlyOrdered)), ...(hasStalls ? [STALLED] : [])];
}

/** Each node counts only its own clients, so the sums need neither every node nor equal clocks. */
function sumByAge(byNode: readonly (readonly Load[])[]): Load[] {
  return Array.from({ length: RECENT_MINUTES }, (_, age) => {
    const loads = byNode.flatMap((minutes) => minutes.at(-1 - age) ?? []);
    return {
      requests: sumOf(loads, "requests"),
      proxiedCommands: sumOf(loads, "proxiedCommands"),
      directCommands: sumOf(loads, "directCommands"),
    };
  });
}

function coordinatorAdvice(minutes: readonly Load[]): Advice[] {
  if (minutes.length < COUNTING_MINUTES_MIN) return [];
  const [proxied, direct] = [sumOf(minutes, "proxiedCommands"), sumOf(minutes, "directCommands")];
  // `requests` lacks the commands that are still in flight.
  const all = Math.max(proxied + direct, sumOf(minutes, "requests"));
  const advise = (kind: Advice["kind"], commands: number, remedy: string, command: string): Advice[] => {
    if (commands < CLIENT_SHARE_MIN * (proxied + direct)) return [];
    const text = `Recently, \`ordered-pipelines yes\` sent ${Math.round((100 * commands) / all)}% of all commands to the coordinator, which more nodes do not make faster. ${remedy}`;
    return [{ kind, text, command, manual: ORDER_MANUAL }];
  };
  return [
    ...advise(
      "proxy-order",
      proxied,
      `They came through proxies, and a proxy can relax the order for only its own clients. ${COST}`,
      "sherd proxy --ordered-pipelines slot",
    ),
    ...advise("connection-order", direct, `They came from clients without a proxy. ${PER_CONNECTION}`, OPTION),
  ];
}
