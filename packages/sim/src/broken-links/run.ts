import type { PeerLinks } from "sherd/core/env";
import { NEW_DIRECTORY, placementsOf } from "sherd/core/replication/cluster";
import { Cluster } from "../cluster.ts";
import { Load } from "../faulty-disks/index.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import { Recovery } from "../recovery.ts";
import { Violation, type World } from "../world/index.ts";
import {
  type BrokenPath,
  PATTERNS_OF_THREE,
  patternOf,
  reachability,
  SPARSE_NODES,
  sparsePattern,
} from "./patterns.ts";

export const BROKEN_LINKS = "broken-links";
export const SPARSE_LINKS = "sparse-links";
const SERVED = "a node that reaches a quorum within one relay serves requests";

const KIB = 1024;
/** From this long after the fault on, no request may fail or wait for more than WAIT_MS_MAX. */
const SETTLE_MS = 10_000;
const WAIT_MS_MAX = 1_500;
const OBSERVED_MS = 5_000;
/** An unstable link must pass a minute of probes. */
const DIRECT_MS_MAX = 75_000;

interface Options {
  readonly seed: bigint;
  readonly profile?: string | undefined;
  readonly nodes: number;
  readonly shards: number;
  readonly sabotage?: Sabotage;
}

/** Returns the number of requests. Throws a `Violation` if an invariant is broken. */
export function playBrokenLinks(world: World, options: Options): number {
  const transports: PeerLinks[] = [];
  const links: Sabotage["links"] = (own, at) => {
    transports.push(own);
    return options.sabotage?.links?.(own, at) ?? own;
  };
  const isSparse = options.profile === SPARSE_LINKS;
  const nodes = isSparse ? SPARSE_NODES : options.nodes;
  const cluster = newCluster(world, { ...options, nodes, sabotage: { ...options.sabotage, links } });
  const { hosts, network } = cluster;
  cluster.start();
  world.run(world.nowMs + 3_000);
  const loads = hosts.map((host) => new Load(world, host));
  world.run(world.nowMs + 1_000);

  const number = Number(options.seed % BigInt(2 * PATTERNS_OF_THREE));
  const random = world.random.stream(BROKEN_LINKS);
  const pattern = isSparse ? sparsePattern(random) : patternOf(hosts.length, number, random);
  for (const path of pattern) {
    const [from, to] = [hosts[path.from] as SimHost, hosts[path.to] as SimHost];
    world.trace.event(`the ${path.kind} from ${from.name} to ${to.name} are dropped`);
    if (path.kind === "dials") network.filterDials(from.info.id, to.info.id);
    else network.block(from.info.id, to.info.id);
  }
  const settledMs = world.nowMs + SETTLE_MS;
  world.run(settledMs + OBSERVED_MS);
  for (const [at, load] of loads.entries()) {
    if (!mustServe(cluster, pattern, at)) continue;
    world.coverage.count("broken links: a node had to serve");
    const complaint = load.complaintSince(settledMs, WAIT_MS_MAX);
    if (complaint !== undefined) throw new Violation(SERVED, complaint);
  }

  network.heal();
  awaitDirectLinks(world, hosts, transports);
  for (const load of loads) load.finish();
  const recovery = new Recovery(world, cluster, () => hosts);
  recovery.awaitUnlocked();
  recovery.awaitEqualReplicas();
  recovery.compareReplicas();
  return loads.reduce((sum, { timings }) => sum + timings.length, 0);
}

/** True if some set of nodes that all reach each other has this node and a quorum of every group. */
function mustServe({ hosts }: Cluster, pattern: readonly BrokenPath[], node: number): boolean {
  const areLinked = reachability(hosts.length, pattern);
  const map = hosts[node]?.node?.map;
  if (map === undefined) throw new Violation(SERVED, "a node has exited");
  const cliques = [[node]];
  for (const other of hosts.keys()) {
    const open = cliques.filter((clique) => clique.every((member) => member !== other && areLinked(member, other)));
    cliques.push(...open.map((clique) => [...clique, other]));
  }
  return cliques.some((clique) => {
    const ids = new Set(clique.map((at) => hosts[at]?.info.id));
    return placementsOf(map).every(
      ({ replicas }) => 2 * replicas.filter((one) => ids.has(one.node)).length > replicas.length,
    );
  });
}

function awaitDirectLinks(world: World, hosts: readonly SimHost[], transports: readonly PeerLinks[]): void {
  const isDirect = (links: PeerLinks): boolean =>
    hosts.filter(({ info }) => links.healthOf(info.id)?.state === "direct").length === hosts.length - 1;
  const untilMs = world.nowMs + DIRECT_MS_MAX;
  while (!transports.every(isDirect)) {
    if (world.nowMs >= untilMs)
      throw new Violation("links return to their direct paths", `not within ${DIRECT_MS_MAX} ms`);
    world.run(world.nowMs + 500);
  }
}

function newCluster(world: World, { nodes, shards, sabotage }: Options): Cluster {
  return new Cluster(world, {
    nodes: Math.max(3, nodes),
    shards: Math.max(3, shards),
    sabotage,
    network: {
      latencyMs: [0.1, 2],
      lossProbability: 0,
      reorderProbability: 0,
      duplicateProbability: 0,
      lateProbability: 0,
    },
    sizes: {
      log: { directory: "log", segmentBytes: 4096 * KIB, frameBytesMax: 256 * KIB },
      store: { cacheBytesMax: 1024 * KIB },
    },
    diskWriteMs: [0.1, 2],
    engineMs: [0.02, 1],
    newDirectoryLevels: NEW_DIRECTORY,
  });
}
