import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { expectEnd, followedCluster, PATIENT } from "../harness/followed.ts";
import { dial } from "../harness/users.ts";

test("a standby with other shards is loaded, follows, and resumes after a kill", async () => {
  const long = Array.from({ length: 3_000 }, (_, at) => `element-${at}`).join(" ");
  const source = await followedCluster(3, "MSET a 1 b 1 c 1", `RPUSH list ${long}`, "SET brief x EX 900");
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const [target, port] = [await dial(cluster, "node-1"), cluster.firstNode.respPort];
  await ask(target, "SET precious x");
  await expectEnd(source.follow(port), 3, "SHERD_TARGET_NOT_EMPTY");

  const first = source.follow(port, "--start-over");
  await source.reaches(port);
  await expect(ask(target, "SET a 2")).rejects.toThrow("READONLY");
  await source.run("LPOP list", "RPUSH list z", "HSET hash f 1 g 2", "HEXPIRE hash 900 FIELDS 1 f", "MOVE c 1");
  await source.run("XADD s * f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "ZADD z 1.5 m");
  await source.reaches(port);
  expect(first.output).toMatch(/lag [\d.]+ s/);
  await first.signal("SIGKILL");

  const [sha] = await source.run("SCRIPT LOAD return(7)", "RPUSH list y", "SWAPDB 0 2", "MSET a 3 b 3");
  await source.node.call(["FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"]);
  const second = source.follow(port);
  await source.reaches(port);
  await expect.poll(() => ask(target, "FUNCTION LIST"), PATIENT).toHaveLength(1);
  await expect.poll(() => ask(target, `SCRIPT EXISTS ${sha as string}`), PATIENT).toEqual([1]);
  await source.run("FUNCTION FLUSH", "SCRIPT FLUSH", "FLUSHALL", "SET last x");
  await source.reaches(port);
  await expect.poll(() => ask(target, "FUNCTION LIST"), PATIENT).toEqual([]);
  await expect.poll(() => ask(target, `SCRIPT EXISTS ${sha as string}`), PATIENT).toEqual([0]);

  await second.signal("SIGKILL");
  for (const line of ["CONFIG SET read-only no", "SET last y", "CONFIG SET read-only yes"]) await ask(target, line);
  await expectEnd(source.follow(port), 3, "has been promoted");
});
