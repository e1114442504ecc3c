/** Every way to make a cluster gives the same settings and keeps the same promises, without any option. */
import { spawnSync } from "node:child_process";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import {
  clusterSettingsOf,
  formatClusterSettings,
  PRESET_SETTINGS,
  SAFE_SETTINGS,
} from "../../packages/server/src/core/replication/cluster/index.ts";
import { type Address, ENTRY_POINTS, newPlace } from "../harness/entry-points.ts";

const SETTINGS = Object.fromEntries(
  formatClusterSettings(clusterSettingsOf({ settings: { ...SAFE_SETTINGS, ...PRESET_SETTINGS.redis } })),
);
const lacksHelm = spawnSync("helm", ["version"]).error !== undefined && process.env["SHERD_REQUIRE_HELM"] !== "1";

/** A client that does not reconnect, so that a closed connection shows. */
function open(address: Address): Redis {
  const redis = new Redis({ ...address, protocol: 2, retryStrategy: () => null }).on("error", () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function configOf(redis: Redis, ...names: string[]): Promise<Record<string, string>> {
  const flat = (await redis.config("GET", ...names)) as string[];
  return Object.fromEntries(flat.flatMap((name, at) => (at % 2 === 0 ? [[name, flat[at + 1] as string]] : [])));
}

/** Each gets the application's client, and one client of each node. */
const PROMISES: Readonly<Record<string, (own: Redis, each: Redis[]) => Promise<void>>> = {
  async "the settings are the default's"(own, each) {
    for (const redis of [own, ...each]) expect(await configOf(redis, ...Object.keys(SETTINGS))).toEqual(SETTINGS);
  },
  async "clients see one server with one shard"(own) {
    expect(await own.info("cluster")).toContain("cluster_enabled:0");
    await own.call("HELLO", "2", "WITHPORTS");
    expect(await own.cluster("SLOTS")).toHaveLength(1);
  },
  async "client ids are unique"(own, each) {
    const ids = await Promise.all([own, ...each].map((redis) => redis.client("ID")));
    expect(new Set(ids).size).toBe(ids.length);
  },
  async "CONFIG SET reaches all nodes"(own, each) {
    await own.config("SET", "timeout", "600");
    for (const redis of [own, ...each]) await expect.poll(() => configOf(redis, "timeout")).toEqual({ timeout: "600" });
  },
  async "subscribers of all nodes are counted, and get messages and notifications"(own, each) {
    await own.config("SET", "notify-keyspace-events", "E$");
    const received: string[] = [];
    for (const redis of each) {
      await expect.poll(() => configOf(redis, "notify-keyspace-events")).not.toEqual({ "notify-keyspace-events": "" });
      await redis.on("message", (_, text: string) => received.push(text)).subscribe("news", "__keyevent@0__:set");
    }
    expect(await own.publish("news", "hello")).toBe(each.length);
    await own.set("key", "1");
    await expect.poll(() => received.toSorted()).toEqual([...each.map(() => "hello"), ...each.map(() => "key")]);
  },
  async "CLIENT KILL USER reaches all nodes"(own, each) {
    await own.acl("SETUSER", "worker", "on", ">secret", "+@all");
    for (const redis of each) await expect.poll(() => redis.auth("worker", "secret").catch(String)).toBe("OK");
    expect(await own.client("KILL", "USER", "worker")).toBe(each.length);
    await expect.poll(() => each.map(({ status }) => status)).toEqual(each.map(() => "end"));
  },
};

async function survivesItsNode(redis: Redis): Promise<void> {
  const pid = Number(/process_id:(\d+)/.exec(await redis.info("server"))?.[1]);
  const increments = Array.from({ length: 2_000 }, () => redis.incr("counter"));
  await increments[0];
  process.kill(pid, "SIGKILL");
  increments.push(redis.incr("counter"));
  expect(await Promise.all(increments)).toEqual(increments.map((_, at) => at + 1));
}

test.for(ENTRY_POINTS)("$name keeps every promise", async ({ name, hasProxy, start }, { skip }) => {
  if (name === "the chart" && lacksHelm) skip("not run: there is no helm");
  const cluster = await start(await newPlace());
  for (const [promise, check] of Object.entries(PROMISES)) {
    await check(open(cluster.application), cluster.nodes.map(open)).catch((cause: unknown) => {
      throw new Error(`broken: ${promise}`, { cause });
    });
  }
  if (hasProxy) await survivesItsNode(open(cluster.application));
});
