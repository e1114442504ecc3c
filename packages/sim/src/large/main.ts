/** Takes a large cluster through its life, and prints a line of JSON for each phase. The arguments are NODES and SHARDS. */
import { META_GROUP } from "sherd/core/base";
import { encodeMap } from "sherd/core/replication/cluster";
import { LargeCluster } from "./large-cluster.ts";
import { Writers } from "./writers.ts";

const SEED = 1_000_000_000n;
const NODES_PER_MACHINE = 4;
const QUIESCE_MS = 7_000;
/** A new leader becomes quiescent after 4 s, and leaderships still move for some seconds after the bootstrap. */
const SINCE_ELECTION_MS = 5_000;
const SAMPLE_MS = 3_000;

const [nodes = 100, shards = 3 * nodes] = process.argv.slice(2).map(Number);
const large = new LargeCluster(SEED, {
  nodes,
  shards,
  nodesPerMachine: NODES_PER_MACHINE,
  spares: 2 * NODES_PER_MACHINE,
});
const { world, cluster, traffic } = large;
const writers = new Writers(world, () => large.running);

function phase(name: string, run: () => object | void): void {
  const [startMs, elections] = [world.nowMs, cluster.elections.length];
  const [writes, errors] = [writers.acknowledged.length, writers.errors.length];
  traffic.take();
  const details = run();
  const counts = {
    phase: name,
    seconds: Math.round(world.nowMs - startMs) / 1_000,
    ...details,
    elections: cluster.elections.length - elections,
    writes: writers.acknowledged.length - writes,
    errors: writers.errors.slice(errors),
    traffic: traffic.take(),
  };
  process.stdout.write(`${JSON.stringify(counts)}\n`);
}

function idle(name: string): void {
  writers.isPaused = true;
  const startMs = world.nowMs;
  let [elections, electedMs] = [cluster.elections.length, startMs];
  large.waitUntil("the end of the elections", () => {
    if (cluster.elections.length !== elections) [elections, electedMs] = [cluster.elections.length, world.nowMs];
    return world.nowMs - startMs >= QUIESCE_MS && world.nowMs - electedMs >= SINCE_ELECTION_MS;
  });
  phase(name, () => large.runFor(SAMPLE_MS));
  writers.isPaused = false;
}

phase("bootstrap", () => {
  large.bootstrap();
  return { nodes, shards, mapBytes: encodeMap(large.map).length };
});
idle("idle");
phase("light load", () => large.runFor(SAMPLE_MS));
phase("growth", () => {
  large.grow();
  const moved = cluster.spares.reduce((sum, { store }) => sum + (store?.keyspaces.length ?? 0), 0);
  return { nodes: large.hosts.length, moved };
});
const metaLeader = large.hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads);
const zone = large.hosts.filter(({ info }) => info.zone === metaLeader?.info.zone);
phase("loss of a zone", () => {
  large.lose(zone);
  return { lost: zone.length };
});
phase("without the zone", () => {
  large.runFor(SAMPLE_MS);
  writers.verify();
  writers.isPaused = false;
});
phase("return of the zone", () => large.start(zone));
phase("rolling restart", () => {
  for (let at = 0; at < large.hosts.length; at += NODES_PER_MACHINE)
    large.restart(large.hosts.slice(at, at + NODES_PER_MACHINE));
});
phase("verification", () => {
  writers.verify();
  large.waitUntil("a status without problems", () =>
    large.hosts.every(({ node }) => node?.status().problems.length === 0),
  );
  return { verified: writers.acknowledged.length };
});
large.lose(large.hosts.slice(-1));
idle("idle with a node down");
