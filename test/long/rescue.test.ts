/**
 * `export --data` and `check --data` handle a replica that has stopped at a command, a skipped command and a commit
 * that throws.
 *
 * The keys a and b are in the shards 3 and 1.
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { connect, exportOf, NODE, POISON, plant } from "../harness/rescue.ts";

const STARTS_MAX = 8;

/** Restarts the node as a supervisor would, until it has stopped the replica of shard 3. */
async function restartUntilStopped(cluster: TestCluster): Promise<void> {
  await cluster.process(NODE).exited;
  let starts = 0;
  const status = async (): Promise<string> => {
    if (!cluster.isRunning(NODE) && starts < STARTS_MAX) {
      starts += 1;
      cluster.spawn(NODE);
    }
    return JSON.stringify(await cluster.status());
  };
  await expect.poll(status, { timeout: 200_000, interval: 500 }).toContain("cluster resume");
}

test("a recorded failure is reported, a fixed release exports everything, and a skip is honored", async () => {
  const faulty = plant(POISON);
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, cli: () => faulty.cli });
  await connect(cluster).pipeline().set("a", 1).incrby("{a}poison", 5).incr("a").exec();
  await restartUntilStopped(cluster);
  await cluster.terminate(NODE);
  const data = cluster.dataOf(NODE);
  expect(await exportOf(faulty, cluster)).toMatchObject({ code: 1, values: ["a=1"] });
  expect(await exportOf({ sherd }, cluster)).toMatchObject({ code: 0, values: ["a=2", "{a}poison=5"] });
  expect(await sherd("check", "--data", data)).toMatchObject({
    code: 1,
    output: expect.stringContaining("this release can apply it"),
  });

  const [store, oldStore] = [join(data, "store"), join(cluster.directory, "store")];
  cpSync(store, oldStore, { recursive: true });
  await restartUntilStopped(cluster);
  expect(
    await sherd("cluster", "resume", "--skip", "--yes", "--http-port", `${cluster.firstNode.httpPort}`),
  ).toMatchObject({ code: 0 });
  await cluster.kill(NODE);
  // With the old rows, the replay must pass the skipped command, whether or not the node has flushed since.
  rmSync(store, { recursive: true });
  cpSync(oldStore, store, { recursive: true });
  expect(await exportOf({ sherd }, cluster)).toMatchObject({ code: 0, values: ["a=2"] });
  expect(await faulty.sherd("check", "--data", data)).toMatchObject({ code: 0 });
});

test("the export does not run a command at which the node has repeatedly died", async () => {
  const faulty = plant({ ...POISON, effect: "die" });
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, cli: () => faulty.cli });
  await connect(cluster).pipeline().set("a", 1).incrby("{a}poison", 5).exec();
  await restartUntilStopped(cluster);
  await cluster.kill(NODE);
  expect(await exportOf(faulty, cluster)).toMatchObject({ code: 1, values: ["a=1"], named: ["{a}poison"] });
});

test("the export says so if another shard has flushed a transaction whose commit throws", async () => {
  const faulty = plant({
    find: "context.notifier.committed(changes);",
    replace: `if (this.#state.keyspace.group === 3) throw new TypeError("planted mistake");`,
  });
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, cli: () => faulty.cli });
  await Promise.allSettled([connect(cluster).multi().set("a", 1).set("b", 1).exec()]);
  await restartUntilStopped(cluster);
  expect(await connect(cluster).get("b")).toBe("1");
  await cluster.terminate(NODE);
  expect(await exportOf(faulty, cluster)).toMatchObject({
    code: 1,
    values: ["b=1"],
    named: ["a"],
    output: expect.stringContaining("NOT whole"),
  });
});
