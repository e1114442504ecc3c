/** Increments and compareAndSet of `@sherd/client` take effect once while nodes are killed. */
import { connect } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards } from "../harness/load.ts";

const KILLS = 4;
const WORKERS = 64;
/** The number of increments between two kills. */
const INCREMENTS = 500;

test("4 times kill -9 under increments and compareAndSet: no error, every count is exact, every scan complete", async () => {
  const cluster = await TestCluster.start();
  const addresses = cluster.file.nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`);
  // The timeout exceeds the time for which a quorum can be missing while a killed node restarts on a busy host.
  const client = await connect({ addresses, timeoutMs: 120_000 });
  onTestFinished(() => client.destroy());
  const keys = keysOfShards(cluster.file, 4).map(({ key }) => key);
  const counts = new Map<string, number>();
  const count = (key: string): Map<string, number> => counts.set(key, (counts.get(key) ?? 0) + 1);
  let told = 0;
  let target = INCREMENTS;
  let reached = (): void => {};
  let stopped = false;

  const work = async (worker: number): Promise<void> => {
    for (let at = worker; !stopped; at += 1) {
      const key = keys[at % keys.length] as string;
      if (worker % 8 === 0) {
        const swapped = `{${key}}swapped`;
        const now = await client.get(swapped);
        if (await client.compareAndSet(swapped, now, String(Number(now) + 1))) count(swapped);
      } else {
        await client.increment(key);
        count(key);
      }
      told += 1;
      if (told >= target) reached();
    }
  };
  const standing = Array.from({ length: 2_000 }, (_, at) => `standing:${at}`).sort();
  await client.putMany(standing.map((key) => [key, ""]));
  let scans = 0;
  const scan = async (): Promise<void> => {
    while (!stopped) {
      const found: string[] = [];
      for await (const key of client.scan({ prefix: "standing:", pageKeys: 50 })) found.push(key);
      expect(found.sort()).toEqual(standing);
      scans += 1;
    }
  };
  const workers = Promise.all([scan(), ...Array.from({ length: WORKERS }, (_, worker) => work(worker))]);
  const more = (): Promise<unknown> => {
    target = told + INCREMENTS;
    return Promise.race([workers, new Promise<void>((resolve) => (reached = resolve))]);
  };
  for (let kill = 0; kill < KILLS; kill += 1) {
    await more();
    const victim = cluster.names[kill % cluster.names.length] as string;
    await cluster.kill(victim);
    await more();
    await cluster.start(victim);
  }
  stopped = true;
  await workers;

  const found = await client.getMany(counts.keys());
  expect(found.map(Number)).toEqual([...counts.values()]);
  console.log(`${told} writes, each once; ${scans} scans, each with every key once`);
});
