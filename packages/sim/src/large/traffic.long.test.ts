import { expect, test } from "vitest";
import { LargeCluster } from "./large-cluster.ts";

const NODES = 15;

test("a node that restarts does not make all others send their hints to everybody", () => {
  const large = new LargeCluster(1n, { nodes: NODES, shards: 2, nodesPerMachine: 1, spares: 0 });
  large.bootstrap();
  large.runFor(1_000);
  large.traffic.take();
  large.runFor(1_000);
  const usualHints = large.traffic.take().hints?.messages ?? 0;
  const endMs = large.world.nowMs + 1_000;
  large.restart(large.hosts.filter(({ store }) => store?.keyspaces.length === 0).slice(0, 1));
  large.world.run(endMs);
  expect(large.traffic.take().hints?.messages).toBeLessThan(usualHints + 6 * NODES);
});
