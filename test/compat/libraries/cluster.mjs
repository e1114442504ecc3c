// node cluster.mjs HOST PORT [NAME...] runs the main documented use of each library that accepts a cluster client.
import KeyvRedis, { createCluster as createKeyvCluster } from "@keyv/redis";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import { RedisStore as SessionStore } from "connect-redis";
import { Cluster } from "ioredis";
import Keyv from "keyv";
import { RedisStore } from "rate-limit-redis";
import { createCluster } from "redis";
import {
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

const [, , host, port, ...names] = process.argv;
const rootNodes = [{ url: `redis://${host}:${port}` }];

const ioredis = (options) => new Cluster([{ host, port: Number(port) }], options);
const nodeRedis = () => createCluster({ rootNodes }).connect();

const JOBS = {
  "redlock 4": () => useRedlock4(ioredis),
  "redlock 5": () => useRedlock5(ioredis, ["{resource}:a", "{resource}:b"]),
  "redis-semaphore": () => useSemaphore(ioredis),
  "rate-limiter-flexible": () => useFlexibleLimiter(ioredis()),
  async "express-rate-limit with rate-limit-redis"() {
    const cluster = await nodeRedis();
    const sendCommandCluster = ({ key, isReadOnly, command }) => cluster.sendCommand(key, isReadOnly, command);
    await useExpressLimit(new RedisStore({ sendCommandCluster }));
  },
  "@fastify/rate-limit": () => useFastifyLimit(ioredis()),
  async "connect-redis"() {
    await useSessions(new SessionStore({ client: await nodeRedis() }));
  },
  async "Keyv and cache-manager"() {
    const store = new KeyvRedis(createKeyvCluster({ rootNodes }));
    await useCache(new Keyv(store, { namespace: "cache", throwOnErrors: true }));
  },
  "Socket.IO": () => useRooms(() => createAdapter(ioredis(), ioredis(), { key: "classic" })),
  "Socket.IO, sharded": () => useRooms(async () => createShardedAdapter(await nodeRedis(), await nodeRedis())),
  "Socket.IO, by a stream": () => useRooms(async () => createStreamsAdapter(await nodeRedis())),
  BullMQ: () =>
    useBullMQ({ connection: ioredis({ redisOptions: { maxRetriesPerRequest: null } }), prefix: "{bullmq}" }),
  Bull: () =>
    useBull({
      prefix: "{bull}",
      createClient: () => ioredis({ redisOptions: { maxRetriesPerRequest: null, enableReadyCheck: false } }),
    }),
  "node-resque": () => useResque(() => ({ redis: ioredis(), namespace: "{resque}" })),
  "graphql-redis-subscriptions": () => useGraphqlEvents(ioredis),
};

await runJobs(JOBS, names);
