import type { NodeId } from "sherd/core/base";
import type { SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { drawTwo, type Fault, type FaultContext, fault } from "./fault.ts";

const PARTITION_MS = [50, 5_000] as const;
/** Longer than the timeout of a silent peer connection. */
const LONG_PARTITION_MS = [5_000, 15_000] as const;

const drawPartitionMs = (random: Random): number =>
  random.chance(0.2) ? random.between(...LONG_PARTITION_MS) : random.between(...PARTITION_MS);

/** A path with too small an MTU drops larger writes. */
export const PACKET_BYTES_MAX = 1_400;

type PathChange = (network: FaultContext["network"], from: NodeId, to: NodeId) => void;

/** Returns both directions of each link between the host and the others. */
export const pathsOf = (host: SimHost, others: readonly SimHost[]): (readonly [NodeId, NodeId])[] =>
  others
    .filter((other) => other !== host)
    .flatMap(({ info }) => [[host.info.id, info.id] as const, [info.id, host.info.id] as const]);

/** Creates a fault of one path, or of all paths to and from a node. */
const pathFault = (begin: PathChange, end: PathChange): Fault =>
  fault<{ from: string; to: string; isWholeNode: boolean; forMs: number }>({
    draw(random, inputs) {
      const two = drawTwo(random, inputs);
      return two && { ...two, isWholeNode: random.chance(0.5), forMs: drawPartitionMs(random) };
    },
    inject({ host, hosts, network, after }, { from, to, isWholeNode, forMs }) {
      const paths = isWholeNode ? pathsOf(host(from), hosts) : [[host(from).info.id, host(to).info.id] as const];
      for (const path of paths) {
        begin(network, ...path);
        after(forMs, () => end(network, ...path));
      }
      return true;
    },
  });

/** Partitions in one or both directions, slow and lossy links, firewalls and broken connections. */
export const networkFaults: Readonly<Record<string, Fault>> = {
  isolate: fault<{ node: string; forMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), forMs: drawPartitionMs(random) }),
    inject: (context, { node, forMs }) => separate(context, [node], forMs),
  }),

  /** Partitions the nodes into two sides of any size. */
  split: fault<{ side: readonly string[]; forMs: number }>({
    draw(random, { nodes }) {
      const side = nodes.filter(() => random.chance(0.5));
      return { side, forMs: drawPartitionMs(random) };
    },
    inject: (context, { side, forMs }) => separate(context, side, forMs),
  }),

  /** Isolates every node. */
  "partition all": fault<{ forMs: number }>({
    draw: (random) => ({ forMs: drawPartitionMs(random) }),
    inject(context, { forMs }) {
      for (const { name } of context.hosts) separate(context, [name], forMs);
      return context.hosts.length > 1;
    },
  }),

  /** Adds latency and limits the bandwidth in one direction. */
  "slow link": fault<{ from: string; to: string; addedMs: number; bytesPerMs: number; forMs: number }>({
    draw(random, inputs) {
      const two = drawTwo(random, inputs);
      if (two === undefined) return undefined;
      const addedMs = random.pick([20, 200, 800]);
      return { ...two, addedMs, bytesPerMs: random.pick([5, 50, 1_000]), forMs: drawPartitionMs(random) };
    },
    inject({ host, network, after }, { from, to, addedMs, bytesPerMs, forMs }) {
      const link = [host(from).info.id, host(to).info.id] as const;
      network.slow(...link, addedMs, bytesPerMs);
      after(forMs, () => network.slow(...link, 0, Number.POSITIVE_INFINITY));
      return true;
    },
  }),

  "one way": fault<{ from: string; to: string; forMs: number }>({
    draw(random, inputs) {
      const two = drawTwo(random, inputs);
      return two === undefined ? undefined : { ...two, forMs: drawPartitionMs(random) };
    },
    inject(context, { from, to, forMs }) {
      const ids = [context.host(from).info.id, context.host(to).info.id] as const;
      context.network.block(...ids);
      context.after(forMs, () => context.network.unblock(...ids));
      return true;
    },
  }),

  "packet loss": pathFault(
    (network, ...path) => network.losePackets(...path, 0.2),
    (network, ...path) => network.losePackets(...path, 0),
  ),

  "large packets dropped": pathFault(
    (network, ...path) => network.limitPackets(...path, PACKET_BYTES_MAX),
    (network, ...path) => network.limitPackets(...path, Number.POSITIVE_INFINITY),
  ),

  "dials filtered": pathFault(
    (network, ...path) => network.filterDials(...path),
    (network, ...path) => network.allowDials(...path),
  ),

  /** Breaks the connections between two nodes, which may reconnect at once. */
  cut: fault<{ from: string; to: string }>({
    draw: drawTwo,
    inject: (context, { from, to }) => context.network.cut(context.host(from).info.id, context.host(to).info.id),
  }),
};

/** Partitions the nodes of `side` from all others, in both directions. */
export function separate({ network, hosts, after }: FaultContext, side: readonly string[], forMs: number): boolean {
  const links: (readonly [NodeId, NodeId])[] = [];
  for (const here of hosts.filter(({ name }) => side.includes(name))) {
    for (const there of hosts.filter(({ name }) => !side.includes(name))) {
      links.push([here.info.id, there.info.id], [there.info.id, here.info.id]);
    }
  }
  for (const link of links) network.block(...link);
  after(forMs, () => {
    for (const link of links) network.unblock(...link);
  });
  return links.length > 0;
}
