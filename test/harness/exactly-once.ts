import { expect } from "vitest";
import { TestCluster } from "./cluster.ts";
import { Counters } from "./counters.ts";

/** The number of acknowledged increments before each kill and before each restart. */
const BETWEEN = 300;

/**
 * Sends INCR through one node while the other nodes are killed in turn, and checks that each increment is applied
 * exactly once. Each step waits for a number of increments instead of a time, so a slow disk does not weaken the test.
 */
export async function countOnce(kills: number): Promise<void> {
  const cluster = await TestCluster.start({ fixedLeaders: true });
  const [stays, ...others] = cluster.names as [string, ...string[]];
  const counters = new Counters(cluster);
  await counters.through(stays);
  for (let kill = 0; kill < kills; kill += 1) {
    await counters.more(BETWEEN);
    const victim = others[kill % others.length] as string;
    await cluster.kill(victim);
    await counters.more(BETWEEN);
    await cluster.start(victim);
  }
  await counters.stop();

  expect(counters.wrong).toEqual([]);
  expect(await counters.differences(cluster.connect())).toEqual([]);
  console.log(`${counters.acknowledged} increments, each once; ${counters.refused} refused as certainly not done`);
  expect(counters.acknowledged).toBeGreaterThanOrEqual(2 * kills * BETWEEN);
}
