/** The commands of the standby's guide work in their order (needs Redis). */
import { readFileSync } from "node:fs";
import type { SherdProcess } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { contentsOf } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";
import { askAt, caughtUp, outputOf, startCommand, urlAt } from "../harness/standby.ts";

const PAGE = readFileSync(new URL("../../docs/guide/standby.md", import.meta.url), "utf8");
const lacksRedis = !REDIS_PROGRAMS.includes("redis-server") && process.env["SHERD_REQUIRE_REDIS"] !== "1";

test.skipIf(lacksRedis)("the commands of the standby's guide work in their order", { timeout: 300_000 }, async () => {
  const [siteA, siteB] = [
    await TestCluster.start({ nodes: 1, shards: 2 }),
    await TestCluster.start({ nodes: 1, shards: 1 }),
  ];
  const [a, b, redis] = [siteA.firstNode.respPort, siteB.firstNode.respPort, (await startRedis()).port];
  const places = new Map(Object.entries({ a1: urlAt(a), b1: urlAt(b), "redis:6379": urlAt(redis) }));
  for (const archive of ["s3://site-b/a", "s3://site-a/b", "/srv/archive"]) places.set(archive, newDirectory());
  const lines = [...(PAGE.match(/^sherd .*/gm) ?? [])];
  const next = (): SherdProcess => {
    const [, command = "", ...words] = (lines.shift() as string).split(" ");
    expect(words.filter((word) => !word.startsWith("--") && !places.has(word))).toEqual([]);
    return startCommand(command, ...words.map((word) => places.get(word) ?? word));
  };
  await askAt(a, "SET session x EX 3600");
  await askAt(a, "ACL SETUSER app on >secret ~* +get +sherd.archive");
  await askAt(a, "CONFIG SET maxmemory-policy volatile-ttl");

  let [archiver, follower] = [next(), next()];
  await caughtUp(follower, a, b);
  await expect(askAt(b, "SET early x")).rejects.toThrow("READONLY");
  expect(await outputOf(next())).toMatch(/standby/i);

  await askAt(a, "RPUSH sites a");
  expect(await outputOf(next())).toContain("every acknowledged write");
  await expect(askAt(a, "SET late x")).rejects.toThrow("READONLY");
  expect(await contentsOf(b)).toEqual(await contentsOf(a));
  expect(await askAt(b, "AUTH app secret")).toBe("OK");
  expect(await askAt(b, "CONFIG GET maxmemory-policy")).toContain("volatile-ttl");
  expect(await askAt(b, "RPUSH sites b")).toBe(2);
  await outputOf(follower);
  await askAt(b, "CONFIG SET maxmemory-policy volatile-lru");

  await archiver.signal("SIGTERM");
  [archiver, follower] = [next(), next()];
  await caughtUp(follower, b, a);
  const contents = await contentsOf(b);
  await Promise.all([siteB.killAll(), archiver.signal("SIGKILL")]);
  const lostMs = Date.now();
  const timeMs = Date.parse(/all writes up to (\S+Z)/.exec(await outputOf(next()))?.[1] ?? "");
  expect(timeMs).toBeLessThanOrEqual(lostMs);
  expect(await contentsOf(a)).toEqual(contents);
  expect(await askAt(a, "CONFIG GET maxmemory-policy")).toContain("volatile-lru");
  expect(await askAt(a, "RPUSH sites a")).toBe(3);
  await outputOf(follower);

  [, follower] = [next(), next()];
  await caughtUp(follower, a, redis);
  await outputOf(next());
  expect(await contentsOf(redis)).toEqual(await contentsOf(a));
  expect(await askAt(redis, "AUTH app secret")).toBe("OK");
  await outputOf(follower);
  expect(lines).toEqual([]);
});
