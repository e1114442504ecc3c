/** A node that has missed 400 MiB catches up from the WAL, which then shrinks. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { dial } from "../harness/users.ts";

const WAIT = { timeout: 60_000 };
const VALUE = "v".repeat(1024 * 1024);

test("a node that has missed 400 MiB catches up without a copy, and the WAL then shrinks under load", async () => {
  const cluster = await TestCluster.start({ shards: 1, fixedLeaders: true });
  const node = await dial(cluster, "node-1");
  const files = (): number =>
    readdirSync(join(cluster.dataOf("node-1"), "log")).filter((name) => name.endsWith(".segment")).length;
  // A write can meet a change of leader.
  const set = (key: string) => expect.poll(() => ask(node, `SET ${key} ${VALUE}`), WAIT).toBe("OK");
  for (let at = 0; at < 430; at += 1) {
    if (at === 30) await cluster.kill("node-3");
    await set(`key:${at}`);
    // The data must be larger than the WAL, which also has headers and the unused ends of its files.
    if (at < 60) await expect.poll(() => ask(node, `COPY key:${at} copy:${at} REPLACE`), WAIT).toBe(1);
  }
  expect(files()).toBeGreaterThan(6);
  cluster.spawn("node-3");
  // Until the node advances, the WAL may be only as large as the data. New keys keep it so, however slow the start is.
  let added = 0;
  const add = () => set(`added:${added++}`);
  await expect.poll(() => add().then(files), { ...WAIT, interval: 200 }).toBeLessThanOrEqual(6);
  await waitUntilHealthy(cluster);
  expect(cluster.log("node-3")).not.toMatch(/"shard":1,.*snapshot installed/);
});
