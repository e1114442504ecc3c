// Typical uses of the libraries, independent of the Redis client. libraries.mjs and cluster.mjs share them.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import fastifyLimit from "@fastify/rate-limit";
import Bull from "bull";
import { Queue, QueueEvents, Worker } from "bullmq";
import { createCache } from "cache-manager";
import express from "express";
import { rateLimit } from "express-rate-limit";
import fastify from "fastify";
import { RedisPubSub } from "graphql-redis-subscriptions";
import * as resque from "node-resque";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { Mutex } from "redis-semaphore";
import Redlock4 from "redlock4";
import Redlock5 from "redlock5";
import { Server } from "socket.io";
import { io } from "socket.io-client";

/** Runs concurrent read-modify-write increments. Without a working lock, some increments would be lost. */
export async function countUnder(locked) {
  let count = 0;
  const add = async () => {
    const before = count;
    await sleep(5);
    count = before + 1;
  };
  await Promise.all(Array.from({ length: 5 }, () => locked(add)));
  assert.equal(count, 5);
}

/** Sends `times` requests one after another, and returns their status codes. */
async function ask(address, times) {
  const codes = [];
  for (let n = 0; n < times; n += 1) codes.push((await fetch(address)).status);
  return codes;
}

/** Repeats a message until it is received, because messages sent before a subscription starts are lost. */
async function repeat(send, heard) {
  const sending = setInterval(() => send(), 50);
  await heard;
  clearInterval(sending);
}

export async function useRedlock4(connect) {
  const locks = new Redlock4([connect()], { retryCount: 100, retryDelay: 20 });
  await countUnder(async (work) => {
    const lock = await locks.lock("resource:4", 60_000);
    await work();
    await lock.extend(60_000);
    await lock.unlock();
  });
  const held = await locks.lock("resource:4", 60_000);
  const others = new Redlock4([connect()], { retryCount: 0 });
  await assert.rejects(others.lock("resource:4", 60_000), /Exceeded 0 attempts/);
  await held.unlock();
}

/** `names` are the resources that are locked together. */
export async function useRedlock5(connect, names) {
  const locks = new Redlock5([connect()], { retryCount: 100, retryDelay: 20 });
  await countUnder((work) =>
    locks.using(names, 60_000, async (signal) => {
      await work();
      if (signal.aborted) throw signal.error;
    }),
  );
  const held = await locks.acquire([names[0]], 60_000);
  await assert.rejects(new Redlock5([connect()], { retryCount: 0 }).acquire([names[0]], 60_000));
  await (await held.extend(60_000)).release();
}

export async function useSemaphore(connect) {
  const mutexes = Array.from({ length: 5 }, () => new Mutex(connect(), "mutex", { retryInterval: 5 }));
  await countUnder(async (work) => {
    const mutex = mutexes.pop();
    await mutex.acquire();
    await work();
    await mutex.release();
  });
}

export async function useFlexibleLimiter(storeClient) {
  const limiter = new RateLimiterRedis({ storeClient, points: 3, duration: 60, blockDuration: 60 });
  for (const left of [2, 1, 0]) assert.equal((await limiter.consume("visitor")).remainingPoints, left);
  await assert.rejects(limiter.consume("visitor"), { remainingPoints: 0 });
  await limiter.delete("visitor");
  assert.equal((await limiter.consume("visitor", 2)).remainingPoints, 1);
}

export async function useExpressLimit(store) {
  const app = express();
  app.use(rateLimit({ windowMs: 60_000, limit: 2, store }));
  app.get("/", (_, response) => response.send("ok"));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  assert.deepEqual(await ask(`http://127.0.0.1:${server.address().port}/`, 4), [200, 200, 429, 429]);
}

export async function useFastifyLimit(redis) {
  const app = fastify();
  await app.register(fastifyLimit, { max: 2, timeWindow: "1 minute", redis });
  app.get("/", () => "ok");
  const address = await app.listen({ host: "127.0.0.1", port: 0 });
  assert.deepEqual(await ask(address, 4), [200, 200, 429, 429]);
}

/** Creates three sessions and destroys one. `between` runs before the other two are destroyed. */
export async function useSessions(store, between) {
  const [set, get, destroy, all, length, clear] = ["set", "get", "destroy", "all", "length", "clear"].map((name) =>
    promisify(store[name].bind(store)),
  );
  for (const id of ["a", "b", "c"]) await set(id, { cookie: {}, user: id });
  assert.equal((await get("a")).user, "a");
  await destroy("a");
  assert.deepEqual((await all()).map(({ user }) => user).sort(), ["b", "c"]);
  await between?.();
  await clear();
  assert.equal(await length(), 0);
}

export async function useCache(keyv) {
  await keyv.setMany([1, 2, 3].map((value) => ({ key: `${value}`, value })));
  assert.deepEqual(await keyv.getMany(["1", "2", "3", "4"]), [1, 2, 3, undefined]);
  await keyv.deleteMany(["1", "2"]);
  const cache = createCache({ stores: [keyv] });
  await cache.mset([1, 2].map((value) => ({ key: `${value}`, value, ttl: 60_000 })));
  assert.deepEqual(await cache.mget(["1", "2", "3"]), [1, 2, 3]);
  let computed = 0;
  for (let times = 0; times < 2; times += 1) assert.equal(await cache.wrap("costly", () => ++computed), 1);
  await cache.clear();
  assert.equal(await keyv.get("3"), undefined);
}

/** Starts two servers with one client each, and checks that a message from one server reaches the other's client. */
export async function useRooms(makeAdapter) {
  const sides = [];
  for (let n = 0; n < 2; n += 1) {
    const http = createServer();
    const server = new Server(http, { adapter: await makeAdapter() });
    http.listen(0, "127.0.0.1");
    await once(http, "listening");
    const joined = new Promise((resolve) => {
      server.on("connection", async (socket) => {
        await socket.join("room");
        resolve();
      });
    });
    const client = io(`http://127.0.0.1:${http.address().port}`, { transports: ["websocket"] });
    await joined;
    sides.push({ server, client });
  }
  const [one, other] = sides;
  const heard = sides.map(({ client }) => new Promise((resolve) => client.once("news", resolve)));
  await repeat(() => one.server.to("room").emit("news", "hello"), Promise.all(heard));
  assert.equal((await other.server.in("room").fetchSockets()).length, 2);
}

/** Runs an immediate job, a delayed job, a prioritized job, and a job that succeeds on its second attempt. */
export async function useBullMQ(options) {
  const queue = new Queue("sums", options);
  const events = new QueueEvents("sums", options);
  await events.waitUntilReady();
  const failing = new Set(["add:4"]);
  const work = async ({ name, data: [one, other] }) => {
    if (failing.delete(`${name}:${one}`)) throw new Error("the first try");
    return one + other;
  };
  const worker = new Worker("sums", work, { ...options, concurrency: 2 });
  const kinds = [{}, {}, { delay: 200 }, { priority: 5 }, { attempts: 2, backoff: 100 }];
  const jobs = await Promise.all(kinds.map((kind, one) => queue.add("add", [one, 1], kind)));
  assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events, 60_000))), [1, 2, 3, 4, 5]);
  await Promise.all([worker.close(), events.close(), queue.close()]);
}

export async function useBull(options) {
  const queue = new Bull("sums", options);
  const failing = new Set([3]);
  queue.process(2, async ({ data: [one, other] }) => {
    if (failing.delete(one)) throw new Error("the first try");
    return one + other;
  });
  const kinds = [{}, { delay: 200 }, { priority: 5 }, { attempts: 2, backoff: 100 }];
  const jobs = await Promise.all(kinds.map((kind, one) => queue.add([one, 1], kind)));
  assert.deepEqual(await Promise.all(jobs.map((job) => job.finished())), [1, 2, 3, 4]);
  await queue.close();
}

/** `connection` provides the connection settings for each component. */
export async function useResque(connection) {
  const jobs = { add: { perform: async (one, other) => one + other } };
  const queue = new resque.Queue({ connection: connection() }, jobs);
  const worker = new resque.Worker({ connection: connection(), queues: ["sums"], timeout: 50 }, jobs);
  const scheduler = new resque.Scheduler({ connection: connection(), timeout: 50 });
  const parts = [queue, worker, scheduler];
  for (const part of parts) await part.connect();
  const sums = [];
  const done = new Promise((resolve, reject) => {
    worker.on("success", (_queue, _job, sum) => sums.push(sum) === 3 && resolve());
    for (const part of parts) part.on("error", reject);
    worker.on("failure", (_queue, _job, error) => reject(error));
  });
  for (const one of [0, 1]) await queue.enqueue("sums", "add", [one, 1]);
  await queue.enqueueIn(1000, "sums", "add", [2, 1]);
  await Promise.all([worker.start(), scheduler.start()]);
  await done;
  assert.deepEqual(sums, [1, 2, 3]);
  for (const part of parts.reverse()) await part.end();
}

export async function useGraphqlEvents(connect) {
  const events = new RedisPubSub({ publisher: connect(), subscriber: connect() });
  const news = events.asyncIterator("news.*", { pattern: true });
  const next = news.next();
  await repeat(() => events.publish("news.now", { text: "hello" }), next);
  assert.deepEqual((await next).value, { text: "hello" });
  await news.return();
}

/** Runs the named jobs, or all jobs, and prints each result. The exit code is the number of failed jobs. */
export async function runJobs(jobs, names) {
  let failed = 0;
  for (const [name, job] of Object.entries(jobs)) {
    if (names.length > 0 && !names.includes(name)) continue;
    try {
      await job();
      console.log(`ok: ${name}`);
    } catch (error) {
      failed += 1;
      console.log(`FAILED: ${name}: ${error.stack}`);
    }
  }
  process.exit(failed);
}
