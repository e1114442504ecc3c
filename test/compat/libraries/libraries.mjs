// node libraries.mjs URL [NAME...] runs the main documented use of each library, configured as for any Redis.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import KeyvRedis from "@keyv/redis";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import BeeQueue from "bee-queue";
import { RedisStore as SessionStore } from "connect-redis";
import { Redis } from "ioredis";
import Keyv from "keyv";
import { RedisStore } from "rate-limit-redis";
import { BasicClientSideCache, createClient } from "redis";
import createLock from "redis-lock";
import { Repository, Schema } from "redis-om";
import { createClient as createClient4 } from "redis4";
import { drainBullMQ, emptyBull, shareBullMQ, useBullMQFlow } from "./queues.mjs";
import {
  countUnder,
  runJobs,
  useBull,
  useBullMQ,
  useCache,
  useExpressLimit,
  useFastifyLimit,
  useFlexibleLimiter,
  useGraphqlEvents,
  useRedlock4,
  useRedlock5,
  useResque,
  useRooms,
  useSemaphore,
  useSessions,
} from "./uses.mjs";

const [, , url, ...names] = process.argv;
const { hostname: host, port, username, password, pathname } = new URL(url);
/** The settings for libraries that take no URL. */
const place = { host, port: Number(port), db: Number(pathname.slice(1)), ...(password && { username, password }) };
/** A user with a password is confined to the database of its URL. */
const urlOf = (database) => (password ? url : `${url}/${database}`);

const bullMQ = { connection: { ...place, maxRetriesPerRequest: null } };
const ioredis = () => new Redis(url);
const nodeRedis = () => createClient({ url }).connect();

const JOBS = {
  // It is the first job, because it needs an empty database.
  async "connect-redis"() {
    const client = await createClient({ url: urlOf(1) }).connect();
    await useSessions(new SessionStore({ client }), async () => assert.equal(await client.dbSize(), 2));
  },
  "redlock 4": () => useRedlock4(ioredis),
  "redlock 5": () => useRedlock5(ioredis, ["resource:a", "resource:b"]),
  async "node-redis cache"() {
    const cache = new BasicClientSideCache({ ttl: 0, maxEntries: 0 });
    const cached = await createClient({ url, RESP: 3, clientSideCache: cache }).connect();
    const writer = await nodeRedis();
    for (const key of Array.from({ length: 10 }, (_, at) => `cached:${at}`)) {
      for (const value of ["old", "new"]) {
        await writer.set(key, value);
        for (const deadlineMs = Date.now() + 10_000; ; await setTimeout(5)) {
          const { hitCount } = cache.stats();
          if ((await cached.get(key)) === value && cache.stats().hitCount > hitCount) break;
          assert.ok(Date.now() < deadlineMs, `the cache does not have ${value} for ${key}`);
        }
      }
    }
    // A proxy disconnects a caching client while its node runs a long script, as a later job does.
    cached.destroy();
  },
  async "redis-lock"() {
    const client = createClient4({ url });
    await client.connect();
    const lock = createLock(client);
    await countUnder(async (work) => {
      const done = await lock("locked", 60_000);
      await work();
      await done();
    });
  },
  "redis-semaphore": () => useSemaphore(ioredis),
  "rate-limiter-flexible": () => useFlexibleLimiter(ioredis()),
  async "express-rate-limit with rate-limit-redis"() {
    const client = await nodeRedis();
    await useExpressLimit(new RedisStore({ sendCommand: (...args) => client.sendCommand(args) }));
  },
  "@fastify/rate-limit": () => useFastifyLimit(ioredis()),
  async "Keyv and cache-manager"() {
    const store = new KeyvRedis(urlOf(2));
    await useCache(new Keyv(store, { namespace: "cache", throwOnErrors: true }));
  },
  // The classic adapter needs its own key, because the streams adapter publishes another format on the default
  // channels.
  "Socket.IO": () => useRooms(() => createAdapter(ioredis(), ioredis(), { key: "classic" })),
  "Socket.IO, sharded": () => useRooms(async () => createShardedAdapter(await nodeRedis(), await nodeRedis())),
  "Socket.IO, by a stream": () => useRooms(async () => createStreamsAdapter(await nodeRedis())),
  BullMQ: () => useBullMQ(bullMQ),
  "BullMQ, flow": () => useBullMQFlow(bullMQ),
  "BullMQ, several workers": () => shareBullMQ(bullMQ),
  "BullMQ, drain": () => drainBullMQ(bullMQ),
  "Bull, empty": () => emptyBull({ redis: place }),
  Bull: () => useBull({ redis: place }),
  async "Bee-Queue"() {
    const queue = new BeeQueue("sums", { redis: { url }, activateDelayedJobs: true });
    queue.process(2, async ({ data: [one, other] }) => one + other);
    const jobs = [0, 1, 2].map((one) => queue.createJob([one, 1]));
    jobs[2].delayUntil(Date.now() + 200);
    const results = jobs.map((job) => once(job, "succeeded"));
    await Promise.all(jobs.map((job) => job.save()));
    assert.deepEqual((await Promise.all(results)).flat(), [1, 2, 3]);
    await queue.close();
  },
  "node-resque": () => useResque(() => ({ pkg: "ioredis", host, port, database: place.db, options: { ...place } })),
  async "redis-om"() {
    // Uses only the features that need neither the JSON module nor the search module.
    const schema = new Schema(
      "album",
      { title: { type: "string" }, year: { type: "number" } },
      { dataStructure: "HASH" },
    );
    const client = await nodeRedis();
    const albums = new Repository(schema, client);
    await albums.save("1", { title: "Blue", year: 1971 });
    const { title, year } = await albums.fetch("1");
    assert.deepEqual([title, year], ["Blue", 1971]);
    await albums.expire("1", 60);
    assert.ok((await client.ttl("album:1")) > 0);
    await albums.remove("1");
    assert.equal((await albums.fetch("1")).title, undefined);
  },
  "graphql-redis-subscriptions": () => useGraphqlEvents(ioredis),
};

await runJobs(JOBS, names);
