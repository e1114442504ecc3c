import { expect } from "vitest";
import { TestCluster } from "./cluster.ts";
import { Load } from "./load.ts";

/** The failover guarantee: after a node dies, the shards that it led accept writes again within this time. */
const WRITES_AGAIN_MS_MAX = 1_500;

/**
 * Kills one node after another with SIGKILL under load. Checks that each failover finishes in time, that no
 * acknowledged write is lost, and that no read is stale.
 */
export async function failOver(kills: number): Promise<void> {
  const cluster = await TestCluster.start();
  const load = new Load(cluster);
  load.start();
  const gapsMs: number[] = [];
  for (let kill = 0; kill < kills; kill += 1) {
    await load.acknowledge(200);
    // The victim must lead a shard, or there would be no failover.
    const leaders = await cluster.allLeaders();
    const victims = [...new Set(leaders.values())].sort();
    const victim = victims[kill % victims.length] as string;
    const shards = [...leaders].filter(([, leader]) => leader === victim).map(([shard]) => shard);
    const killedMs = performance.now();
    await cluster.kill(victim);
    await load.everyShardWrites(shards);
    gapsMs.push(Math.round(performance.now() - killedMs));
    await cluster.start(victim);
  }
  await load.stop();
  await load.verify(cluster.connect());
  console.log(`gaps in ms: ${gapsMs.join(" ")}; errors told: ${JSON.stringify([...load.errors])}`);
  expect(load.violations).toEqual([]);
  expect(Math.max(...gapsMs)).toBeLessThanOrEqual(WRITES_AGAIN_MS_MAX);
}
