import type { PeerLinks } from "sherd/core/env";
import { placementsOf } from "sherd/core/replication/cluster";
import { Cluster } from "../cluster.ts";
import { finishLoads, Load } from "../faulty-disks/index.ts";
import { Harness, KIB } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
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

/** From this long after the fault on, no request may fail or wait for more than WAIT_MS_MAX. */
const SETTLE_MS = 10_000;
const WAIT_MS_MAX = 1_500;
const OBSERVED_MS = 5_000;
/** An unstable link must pass a minute of probes. */
const PATIENCE = { msMax: 75_000, pollMs: 500 };

export function playBrokenLinks(world: World, options: DriverOptions): number {
  const transports: PeerLinks[] = [];
  const links: Sabotage["links"] = (own, at) => {
    transports.push(own);
    return options.sabotage?.links?.(own, at) ?? own;
  };
  const isSparse = options.profile === SPARSE_LINKS;
  const run = new Harness(world, {
    nodes: Math.max(3, isSparse ? SPARSE_NODES : options.nodes),
    shards: Math.max(3, options.shards),
    sabotage: { ...options.sabotage, links },
    log: { segmentBytes: 4096 * KIB },
  });
  const { cluster } = run;
  const { hosts, network } = cluster;
  cluster.start();
  world.runFor(3_000);
  const loads = hosts.map((host) => new Load(world, host));
  world.runFor(1_000);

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
  const isDirect = (own: PeerLinks): boolean =>
    hosts.filter(({ info }) => own.healthOf(info.id)?.state === "direct").length === hosts.length - 1;
  run.waitUntil("links return to their direct paths", () => transports.every(isDirect), PATIENCE);
  const requests = finishLoads(loads);
  run.checkReplicas();
  return requests;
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
