import { rmSync } from "node:fs";
import { join } from "node:path";
import { FaultyBuild } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { dial } from "../harness/users.ts";
import { verify } from "../harness/verify.ts";

const WAIT = { timeout: 90_000 };

test("a repaired source causes a new base and a doubtful span, and the archiver starts without its host", async () => {
  const faulty = new FaultyBuild({ command: "incrby", key: "balance", effect: "wrong-sum" });
  onTestFinished(() => faulty.dispose());
  const cluster = await TestCluster.start({
    shards: 1,
    fixedLeaders: true,
    cli: (name) => (name === "node-1" ? faulty.cli : undefined),
  });
  const [node, archive] = [await dial(cluster, "node-2"), new TestArchive(cluster, newDirectory())];
  await ask(node, "INCRBY balance 25");
  // A base is copied from the leader.
  await expect.poll(() => ask(node, "GET balance"), WAIT).toBe("26");
  const first = archive.follow();
  const earlier = new Date(await archive.caughtUp()).toISOString();
  expect(await verify(cluster)).toMatchObject({ code: 1 });
  await verify(cluster, "--acknowledge");
  await cluster.awaitPropagation();
  await archive.caughtUp();

  const newest = await archive.restore("--output", "-");
  expect(newest).toContain('"value":"25"');
  expect(newest).not.toContain("wrong values");
  const doubt = /the times from \S+ to \S+ may have wrong values, because shard 1 .* node-1/;
  const refused = await archive.run("restore", "--at", earlier, "--output", "-");
  expect(refused).toEqual({ code: 2, output: expect.stringMatching(doubt) });
  expect(refused.output).not.toContain("balance");
  expect(await archive.restore("--at", earlier, "--output", "-", "--allow-doubtful")).toMatch(doubt);
  expect(await archive.restore("--list")).toMatch(doubt);

  await waitUntilHealthy(cluster);
  await first.signal("SIGTERM");
  await ask(node, "SET later x");
  await cluster.kill("node-1");
  const second = archive.follow("--new-base");
  await expect.poll(() => second.output, WAIT).toContain("completed a base");
  expect(await archive.restore("--output", "-")).toContain('"key":"later"');
});

test("a new archiver waits for its host but refuses a wrong port, and lost rows withdraw the restorable time", async () => {
  const [cluster, directory] = [await TestCluster.start({ nodes: 1, shards: 1 }), newDirectory()];
  const archive = new TestArchive(cluster, directory);
  await ask(await dial(cluster, "node-1"), "SET key x");
  expect(await archive.run("backup", "--follow", "--port", `${cluster.firstNode.httpPort}`)).toMatchObject({ code: 2 });
  await cluster.kill("node-1");
  const first = archive.follow();
  await expect.poll(() => first.output, WAIT).toContain("cannot reach the cluster, and keeps trying");
  await cluster.start("node-1");
  await archive.caughtUp();
  await first.signal("SIGTERM");

  rmSync(join(directory, "archive/00000001/rows"), { recursive: true });
  const second = archive.follow();
  await expect.poll(() => archive.restorableToMs(), WAIT).toBe(0);
  await archive.caughtUp();
  expect(second.output).toMatch(/needs a new base, because \S+\.rows is missing/);
  expect(await archive.restore("--output", "-")).toContain('"key":"key"');
});
