/**
 * A standby is promoted on the worst day, its clients move to it, and `--start-over` spares the only current copy. It needs
 * valkey-server.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { CHECKPOINT, expectEnd, followedCluster, PATIENT } from "../harness/followed.ts";
import { startRedis } from "../harness/redis.ts";
import { askAt, caughtUp, outputOf, stallAt, startCommand, urlAt } from "../harness/standby.ts";

const LOST = ["--without-source"];
const ALL_LOST = [...LOST, "--without-archive"];

const newStandby = async (): Promise<number> => (await TestCluster.start({ nodes: 1, shards: 2 })).firstNode.respPort;
const promote = ({ directory }: { directory: string }, port: number, ...args: string[]) =>
  startCommand("restore", directory, "--promote", "--url", urlAt(port), ...args);

test("--force promotes a Valkey after a stray write, with the rest of the archive and real TTLs", async () => {
  const source = await followedCluster(1, "SET session x EX 900");
  const { port, connection } = await startRedis("valkey-server");
  const follower = source.follow(port);
  await caughtUp(follower, source.port, port);
  // The promotion is the first to notice the write.
  await follower.signal("SIGTERM");
  await ask(connection, "SET stray x");
  await source.run("SET later x");
  const planned = ["--source", urlAt(source.port)];
  const forced = await outputOf(promote(source, port, ...planned, "--force"));
  expect(forced).toMatch(/may differ from the source\. Another client.*Apart from the keys that may be wrong/s);
  expect(await ask(connection, "MGET stray later")).toEqual(["x", "x"]);
  expect(await ask(connection, "TTL session")).toBeLessThanOrEqual(900);
  expect(await outputOf(promote(source, port, ...planned))).toContain("is promoted already");
  expect(await outputOf(promote(source, port, ...planned, "--force", "--settings"), 2)).toContain("has other settings");
});

test("--force promotes a standby that has lost its follower and its archive in the middle of a round", async () => {
  const [source, port] = [await followedCluster(1, "SET session x EX 900"), await newStandby()];
  const first = source.follow(port);
  await source.reaches(port);
  await first.signal("SIGTERM");
  const { url, stalled } = await stallAt(port, `DEL\r\n$${CHECKPOINT.length + 8}\r\n${CHECKPOINT}:pending`);
  const second = source.follow(url);
  await source.run("HSET cart item 1");
  await stalled;
  await second.signal("SIGKILL");
  expect(await outputOf(promote(source, port, ...ALL_LOST), 2)).toContain("--force promotes it");
  expect(await outputOf(promote(source, port, ...ALL_LOST, "--force"))).toContain('changes: "cart" in database 0');
  expect(await contentsOf(port)).toEqual(await contentsOf(source.port));
  expect(await askAt(port, "SHERD.EXPIRY STATUS")).toEqual([]);
});

test("a standby with the source's ceiling and policy follows, and is promoted", async () => {
  const [source, port] = [await followedCluster(1), await newStandby()];
  await askAt(port, "CONFIG SET max-data-size 1mb maxmemory-policy allkeys-random");
  source.follow(port);
  for (let at = 0; at < 30; at += 1) await source.run(`SET key-${at} ${"x".repeat(50_000)}`);
  await source.reaches(port);
  await source.run("FLUSHALL", "SET last x");
  await source.reaches(port);
  await outputOf(promote(source, port, ...LOST));
  expect(await askAt(port, "GET last")).toBe("x");
});

test("the follower waits while a Valkey is a replica or has no memory", async () => {
  const source = await followedCluster(1, "SET a 0");
  const [{ port, connection }, [nobody]] = [await startRedis("valkey-server"), await freePorts(1)];
  const follower = source.follow(port);
  await source.reaches(port);
  for (const [begin, end, error] of [
    [`REPLICAOF 127.0.0.1 ${nobody}`, "REPLICAOF NO ONE", "READONLY"],
    ["CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "OOM"],
  ] as const) {
    await ask(connection, begin);
    await source.run("INCR a", "RPUSH list x");
    await expect.poll(() => follower.output, PATIENT).toMatch(new RegExp(`keeps trying.*${error}`));
    await sleep(4_000);
    await ask(connection, end);
    await source.reaches(port);
  }
  expect(follower.output).not.toContain("rebuilding");
});

test("--start-over needs --force for an empty source, and for a lost one unless the target is a standby", async () => {
  const [source, port] = [await followedCluster(1, "SET old x"), await newStandby()];
  source.follow(port);
  await source.reaches(port);
  await expectEnd((await followedCluster(1)).follow(port, "--start-over"), 3, "source has no keys");
  await source.archiver.signal("SIGKILL");
  await outputOf(promote(source, port, ...LOST));
  await askAt(port, "SET order x");
  await askAt(port, "CONFIG SET read-only yes");
  await expectEnd(source.follow(port, "--start-over", "--timeout", "3"), 3, "its source may be lost");
  expect(await askAt(port, "GET order")).toBe("x");
  source.follow(port, "--start-over", "--force");
  await source.reaches(port);
});

test("after CONFIG SET has opened a standby, a promotion changes no key, and the users only with --force", async () => {
  const [source, port] = [await followedCluster(1, "SET a old", "ACL SETUSER app on >secret"), await newStandby()];
  const follower = source.follow(port);
  await source.reaches(port);
  await askAt(port, "CONFIG SET read-only no");
  await askAt(port, "SET a new");
  await source.run("SET a late");
  await outputOf(follower);
  const planned = ["--source", urlAt(source.port), "--users"];
  expect(await outputOf(promote(source, port, ...planned), 2)).toContain("accepts writes too");
  await source.run("CONFIG SET read-only yes");
  expect(await outputOf(promote(source, port, ...planned))).toContain("keeps the users");
  expect(await askAt(port, "ACL USERS")).toEqual(["default"]);
  await askAt(port, "ACL SETUSER local on >secret");
  expect(await outputOf(promote(source, port, ...planned, "--force"))).toContain(
    "keeps users that the source lacks: local.",
  );
  expect(await askAt(port, "ACL USERS")).toContain("local");
  expect(await askAt(port, "AUTH app secret")).toBe("OK");
  expect(await askAt(port, "GET a")).toBe("new");
  await askAt(port, "CONFIG SET read-only yes");
  expect(await outputOf(promote(source, port, ...LOST), 2)).toContain("has been made read-only since");
  await source.run("CONFIG SET read-only no");
  expect(await outputOf(promote(source, port, ...planned), 2)).toContain("leave the target read-only");
});

test("CONFIG SET does not open a standby that its follower is about to clear", async () => {
  const [source, port] = [await followedCluster(1, "SET a x"), await newStandby()];
  const { url, stalled } = await stallAt(port, "FLUSHALL");
  const follower = source.follow(url, "--start-over", "--force");
  await stalled;
  await expect(askAt(port, "CONFIG SET read-only no")).rejects.toThrow("SHERD.STANDBY REPORT 1 DOUBTFUL");
  await expect(askAt(port, "SET order x")).rejects.toThrow("READONLY");
  await follower.signal("SIGKILL");
  for (const line of ["SHERD.STANDBY REPORT 1 DOUBTFUL", "CONFIG SET read-only no", "SET order x"])
    expect(await askAt(port, line)).toBe("OK");
});

test("--follow --demote demotes its target once, and only when that is a standby", async () => {
  const [source, port] = [await followedCluster(1, "SET a x"), await newStandby()];
  await askAt(port, "CONFIG SET read-only yes");
  const { url, stalled } = await stallAt(port, "BEGIN");
  const first = source.follow(url, "--demote");
  await stalled;
  await first.signal("SIGKILL");
  expect(await askAt(port, "HELLO 2")).toContain("master");
  source.follow(port, "--demote");
  await source.reaches(port);
  // Events are stored in order, so this one follows all demotions.
  await askAt(port, "ACL SETUSER last-event");
  const events = async (): Promise<string> => String(await askAt(port, "SHERD.EVENTS"));
  await expect.poll(events, PATIENT).toContain("last-event");
  expect((await events()).match(/STANDBY DEMOTE/g)).toHaveLength(1);
});

test("a repeated promotion demotes only the archive's source", async () => {
  const [source, port, other] = [await followedCluster(1, "SET a x"), await newStandby(), await newStandby()];
  source.follow(port);
  await source.reaches(port);
  await outputOf(promote(source, port, "--source", urlAt(source.port)));
  await askAt(other, "CONFIG SET read-only yes");
  expect(await outputOf(promote(source, port, "--source", urlAt(other), "--demote"), 2)).toContain(
    "is not the cluster",
  );
  expect(await askAt(other, "HELLO 2")).toContain("master");
  await outputOf(promote(source, port, "--source", urlAt(source.port), "--demote"));
  expect(await askAt(source.port, "HELLO 2")).toContain("replica");
});

test("--exact-users does not delete the last user that can log in", async () => {
  const [source, port] = [await followedCluster(1), await newStandby()];
  source.follow(port);
  await source.reaches(port);
  await askAt(port, "ACL SETUSER admin on >secret ~* +@all");
  const planned = ["--source", urlAt(source.port), "--exact-users", "--user", "admin", "--password", "secret"];
  expect(await outputOf(promote(source, port, ...planned), 2)).toContain("could lock everyone out");
  expect(await source.run("ACL SETUSER app on >secret ~* +@all")).toEqual(["OK"]);
  await outputOf(promote(source, port, ...planned));
  expect(await askAt(port, "ACL USERS")).toEqual(["app", "default"]);
});

test("a standby with the users of `sherd init` keeps the passwords of its operator and its archiver", async () => {
  const [source, port] = [await followedCluster(1), await newStandby()];
  source.follow(port);
  await source.reaches(port);
  for (const user of ["operator", "backup", "proxy", "app"]) {
    await source.run(`ACL SETUSER ${user} on >source ~* +@all`);
    await askAt(port, `ACL SETUSER ${user} on >standby ~* +@all`);
  }
  const login = ["--user", "operator", "--password", "standby"];
  const output = await outputOf(promote(source, port, "--source", urlAt(source.port), "--exact-users", ...login));
  expect(output).toMatch(/keep their own passwords .+: operator, backup\n/);
  for (const accepted of ["operator standby", "backup standby", "proxy source", "app source"])
    expect(await askAt(port, `AUTH ${accepted}`)).toBe("OK");
  await expect(askAt(port, "AUTH operator source")).rejects.toThrow("WRONGPASS");
});

test("with --demote, clients that list both sites' sentinels use only the writable site", async () => {
  const [source, port] = [await followedCluster(1, "SET site a"), await newStandby()];
  source.follow(port, "--demote");
  await source.reaches(port);
  const sentinels = [port, source.port].map((one) => ({ host: "127.0.0.1", port: one }));
  const connect = (): Redis => {
    const redis = new Redis({ name: "mymaster", sentinels, maxRetriesPerRequest: null }).on("error", () => {});
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  const [client, subscriber, heard] = [connect(), connect(), new Set<string>()];
  await subscriber.on("message", (_, message: string) => heard.add(message)).subscribe("news");
  expect(await client.set("before", "x")).toBe("OK");

  expect(await outputOf(promote(source, port, "--source", urlAt(source.port), "--demote"))).toContain("is demoted");
  expect(await askAt(source.port, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")).toEqual(["127.0.0.1", `${port}`]);
  await askAt(port, "SET site b");
  await expect.poll(() => client.mget("site", "before"), PATIENT).toEqual(["b", "x"]);
  await expect.poll(() => askAt(port, "PUBLISH news b").then(() => heard), PATIENT).toContain("b");
  expect(await client.set("after", "x")).toBe("OK");
});
