/** In these scenarios, one node's links are poor but not broken. The node must leave the work to the others. */
import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { servesEverything, withHistories } from "./checks.ts";
import { type Lab, report, type Scenario, until } from "./lab.ts";

/** This is longer than a verdict and its first backoff together, after which the leaders would return. */
const WATCH_MS = 45_000;
/** A node that has only lost an election gets its leaderships back sooner than this. */
const SETTLED_MS = 10_000;
const LOOK_MS = 250;
const ROUND_TRIP_MS = 60;
/** This value needs several full packets. */
const VALUE = "v".repeat(4_000);

/** Writes to each shard through each host until `work` ends, and returns the longest time without a success. */
async function longestGapMs(lab: Lab, hosts: readonly string[], work: Promise<void>): Promise<number> {
  let isOver = false;
  let gapMs = 0;
  const write = async (host: string): Promise<void> => {
    while (!isOver) {
      for (const tag of lab.tags) {
        const startMs = performance.now();
        await until(`SET on ${host}`, async () => (await lab.call(host, "SET", tag, VALUE)) === "OK");
        gapMs = Math.max(gapMs, performance.now() - startMs);
      }
      await sleep(LOOK_MS);
    }
  };
  await Promise.all([work.finally(() => (isOver = true)), ...hosts.map(write)]);
  return gapMs;
}

/** Returns the groups that `poor` leads, and the nodes that name it as the Sentinel master. */
async function rolesOf(lab: Lab, poor: string): Promise<string[]> {
  const roles = (await lab.groupsLedBy(poor)).map((group) => `leader of group ${group}`);
  for (const host of lab.hosts) {
    // A node that is cut off names no master.
    const named = (await lab.call(host, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")) as [Uint8Array] | null;
    if (named !== null && lab.hostAt(Buffer.from(named[0]).toString()) === poor) roles.push(`master for ${host}`);
  }
  return roles;
}

async function givesUpRoles(lab: Lab, poor: string): Promise<void> {
  const startMs = performance.now();
  let lastMs = startMs;
  await until(`${poor} to give up its roles`, async () => {
    await sleep(LOOK_MS);
    const roles = await rolesOf(lab, poor);
    if (roles.length > 0) lastMs = performance.now();
    deepStrictEqual(roles, []);
    return performance.now() - lastMs >= SETTLED_MS;
  });
  report("the node is neither a leader nor the Sentinel master", lastMs - startMs);
  for (; performance.now() < lastMs + WATCH_MS; await sleep(LOOK_MS)) deepStrictEqual(await rolesOf(lab, poor), []);
}

/** Impairs the links of the Sentinel master while it leads a shard, and returns the other hosts. */
async function stopsLeading(lab: Lab, impair: (host: string) => void | Promise<void>): Promise<string[]> {
  const poor = await lab.sentinelMaster();
  const others = lab.hostsExcept(poor);
  await until(`${poor} to lead`, async () => (await lab.leadsShard(poor)) && (await lab.sentinelMaster()) === poor);
  await impair(poor);
  report("the longest gap on the other nodes", await longestGapMs(lab, others, givesUpRoles(lab, poor)));
  await servesEverything(lab, others);
  return others;
}

export const lostPackets: Scenario = {
  run: (lab) => withHistories(lab, () => stopsLeading(lab, (host) => lab.router.lose(host, 20))),
};

export const droppedLargePackets: Scenario = {
  run: (lab) => withHistories(lab, () => stopsLeading(lab, (host) => lab.router.dropLargePackets(host, 1_400))),
};

async function medianWriteMs(lab: Lab, host: string, key: string): Promise<number> {
  const times: number[] = [];
  while (times.length < 21) {
    const startMs = performance.now();
    strictEqual(await lab.call(host, "SET", key, "1"), "OK");
    times.push(performance.now() - startMs);
  }
  return times.sort((a, b) => a - b)[times.length >> 1] as number;
}

export const distantNode: Scenario = {
  run: (lab) =>
    withHistories(lab, async () => {
      const near = await stopsLeading(lab, (host) => lab.router.delay(host, ROUND_TRIP_MS));
      for (const host of lab.hosts) {
        for (const tag of lab.tags) {
          const writeMs = await medianWriteMs(lab, host, tag);
          const finding = `SET ${tag} on ${host} takes ${writeMs.toFixed(1)} ms.`;
          console.log(finding);
          ok(near.includes(host) ? writeMs < ROUND_TRIP_MS : writeMs >= ROUND_TRIP_MS, finding);
        }
      }
    }),
};
