/**
 * Sentinel clients that list two sites follow a switch and the switch back (needs PyPI, Go,
 * Maven, `ruby-sidekiq` and `php-predis`).
 */
import { freePorts } from "@sherd/testkit";
import { test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { installSentinelClients, SENTINEL_CLIENTS, startClients } from "../harness/guide-clients.ts";
import { askAt, caughtUp, outputOf, startCommand, urlAt } from "../harness/standby.ts";

const portOf = (site: TestCluster): number => site.firstNode.respPort;
const urlOf = (site: TestCluster): string => urlAt(portOf(site));

/** Makes `to` the standby of `from`, as the guide does, and returns the function that promotes it. */
async function follow(from: TestCluster, to: TestCluster, ...args: string[]) {
  const archive = newDirectory();
  const archiver = startCommand("backup", archive, "--follow", "--users", "--url", urlOf(from));
  const follower = startCommand("restore", archive, "--follow", "--demote", "--url", urlOf(to), ...args);
  await caughtUp(follower, portOf(from), portOf(to));
  const command = ["restore", archive, "--promote", "--source", urlOf(from), "--demote", "--url", urlOf(to)];
  return async (): Promise<void> => {
    await outputOf(startCommand(...command));
    await archiver.signal("SIGKILL");
  };
}

test.for(Object.entries(SENTINEL_CLIENTS))("%s", async ([, names], { skip }) => {
  const programs = await installSentinelClients(names, skip);
  const [a, b] = [await TestCluster.start({ shards: 1 }), await TestCluster.start({ shards: 1 })];
  const promoteB = await follow(a, b);
  // Only the writable site acknowledges a write.
  const standbyFirst = await startClients(programs, [...b.file.nodes, ...a.file.nodes]);
  await promoteB();
  await standbyFirst.writeAgain("after the switch");

  const promoteA = await follow(b, a, "--start-over");
  await standbyFirst.writeAgain("with the old site as the standby");
  await promoteA();
  await standbyFirst.writeAgain("after the switch back");
  standbyFirst.stop();
  await startClients(programs, [...b.file.nodes, ...a.file.nodes]);
});

test("clients that ask the next sentinel do not use a demoted site's guess", async ({ skip }) => {
  const programs = await installSentinelClients(["ioredis", "node-redis", "redis-py", "go-redis", "Jedis"], skip);
  const [old, current] = [await TestCluster.start({ shards: 1 }), await TestCluster.start({ shards: 1 })];
  const [dead] = await freePorts(1);
  await askAt(portOf(old), "CONFIG SET read-only yes");
  await askAt(portOf(old), `SHERD.STANDBY DEMOTE NODES 127.0.0.1 ${dead}`);
  await old.awaitPropagation();
  await startClients(programs, [...old.file.nodes, ...current.file.nodes]);
});
