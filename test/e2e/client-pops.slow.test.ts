/** The blocking commands of @sherd/client lose no element while nodes are killed and hang. */

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

const WORKERS = 24;
const POPS_PER_STEP = 200;
/** Few elements wait at any time, so that workers both block and find elements at once. */
const BACKLOG_MAX = 48;

test("each element reaches one worker, although the leader is killed and then hangs", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const client = await connect({
    addresses: cluster.file.nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`),
    timeoutMs: 60_000,
  });
  onTestFinished(() => client.destroy());
  const [pushed, popped, errors]: [string[], string[], unknown[]] = [[], [], []];
  let isProducing = true;
  let onPop = (): void => {};
  const producer = (async () => {
    while (isProducing) {
      if (Number(await client.command(["LLEN", "jobs"])) >= BACKLOG_MAX) await sleep(5);
      else {
        const jobs = Array.from({ length: WORKERS }, (_, at) => `${pushed.length + at}`);
        await client.command(["RPUSH", "jobs", ...jobs]);
        pushed.push(...jobs);
      }
    }
  })();
  const workers = Array.from({ length: WORKERS }, async () => {
    for (;;) {
      const reply = await client.command(["BLPOP", "jobs", "0"]).catch((error: unknown) => void errors.push(error));
      const job = (reply as string[] | undefined)?.[1];
      if (job === "end") return;
      if (job === undefined) await sleep(50);
      else {
        popped.push(job);
        onPop();
      }
    }
  });
  const popsMore = async (): Promise<void> => {
    const wanted = popped.length + POPS_PER_STEP;
    await expect.poll(() => popped.length).toBeGreaterThanOrEqual(wanted);
  };

  for (let kill = 0; kill < 2; kill += 1) {
    await popsMore();
    const leader = await cluster.leaderOf(1);
    // An early element of a push has just arrived, so the pops of the others are in flight.
    await new Promise<void>((resolve) => {
      onPop = () => void (Number(popped.at(-1)) % WORKERS === 1 && resolve());
    });
    await cluster.kill(leader);
    await popsMore();
    await cluster.start(leader);
  }
  await popsMore();
  // The node never returns, so every worker must leave it to get its last element.
  process.kill(cluster.process(await cluster.leaderOf(1)).pid, "SIGSTOP");
  await popsMore();
  isProducing = false;
  await producer;
  await client.command(["RPUSH", "jobs", ...workers.map(() => "end")]);
  await expect.poll(() => client.command(["LLEN", "jobs"])).toBe(0);
  await Promise.all(workers);

  const received = new Set(popped);
  expect({ lost: pushed.filter((job) => !received.has(job)), doubled: popped.length - received.size, errors }).toEqual({
    lost: [],
    doubled: 0,
    errors: [],
  });
});
