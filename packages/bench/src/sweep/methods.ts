/** The methods of `@sherd/client` and of gRPC, and the console's HTTP API. */
import type { Client } from "@sherd/client";
import type { Redis } from "ioredis";
import { TOPICS } from "sherd/core/service/console";
import { HOST } from "../redis/load.ts";
import { type Case, type Data, times } from "./case.ts";
import type { StoreClient } from "./grpc.ts";
import { Sherd } from "./systems.ts";
import { textOf } from "./values.ts";

const VALUE = textOf(100);
const BYTES = Buffer.from(VALUE);
const KEYS = times(10_000, (at) => `key:${at}`);
/** This is the most that one `Batch` takes. */
const SOME_KEYS = KEYS.slice(0, 1_000);
const CALLERS = 50;
const HTTP_REQUESTS = 20;

const data: Data = (system) => system.send(KEYS.map((key) => ["SET", key, VALUE]));

/** One feature through each library. Valkey gets the calls of ioredis. */
interface Method {
  /** A method with one key is called for each of `SOME_KEYS`, and any other once. */
  readonly input: "small" | "bulk";
  ioredis(redis: Redis, key: string): Promise<unknown>;
  client(client: Client, key: string): Promise<unknown>;
  grpc?(store: StoreClient, key: Buffer): Promise<unknown>;
}

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const item of items) void item;
}

const batchOf = (operation: (key: Buffer) => object): object => ({
  operations: SOME_KEYS.map((key) => operation(Buffer.from(key))),
});

const METHODS: Readonly<Record<string, Method>> = {
  get: {
    input: "small",
    ioredis: (redis, key) => redis.get(key),
    client: (client, key) => client.get(key),
    grpc: (store, key) => store.call("Get", { key }),
  },
  put: {
    input: "small",
    ioredis: (redis, key) => redis.set(key, VALUE),
    client: (client, key) => client.put(key, VALUE),
    grpc: (store, key) => store.call("Put", { key, value: BYTES }),
  },
  compareAndSet: {
    input: "small",
    ioredis: (redis, key) => redis.call("SET", key, VALUE, "IFEQ", VALUE),
    client: (client, key) => client.compareAndSet(key, VALUE, VALUE),
  },
  transaction: {
    input: "small",
    ioredis: (redis, key) =>
      redis.watch(key).then(() => redis.get(key).then(() => redis.multi().set(key, VALUE).exec())),
    client: (client, key) => client.transaction(async (it) => it.put(key, (await it.get(key)) ?? VALUE)),
  },
  "get of 1,000 keys": {
    input: "bulk",
    ioredis: (redis) => redis.mget(SOME_KEYS),
    client: (client) => client.getMany(SOME_KEYS),
    grpc: (store) =>
      store.call(
        "Batch",
        batchOf((key) => ({ get: { key } })),
      ),
  },
  "put of 1,000 keys": {
    input: "bulk",
    ioredis: (redis) => redis.mset(SOME_KEYS.flatMap((key) => [key, VALUE])),
    client: (client) => client.putMany(SOME_KEYS.map((key) => [key, VALUE])),
    grpc: (store) =>
      store.call(
        "Batch",
        batchOf((key) => ({ put: { key, value: BYTES } })),
      ),
  },
  "scan of 10,000 keys": {
    input: "bulk",
    ioredis: (redis) => drain(redis.scanStream({ count: 1_000 })),
    client: (client) => drain(client.scan()),
    grpc: (store) => store.scan(),
  },
};

function methodCase(via: "client" | "grpc", name: string, method: Method): Case {
  const keys = method.input === "small" ? SOME_KEYS : [""];
  const calling = (call: (key: string) => unknown) => async (): Promise<void> => {
    for (let at = 0; at < keys.length; at += CALLERS) await Promise.all(keys.slice(at, at + CALLERS).map(call));
  };
  return {
    via,
    input: method.input,
    name: `method ${name}`,
    data,
    rounds: 4,
    uses: keys.length,
    async prepare(system) {
      if (!(system instanceof Sherd)) {
        const redis = await system.ioredis();
        return calling((key) => method.ioredis(redis, key));
      }
      const [client, store] = [await system.client(), await system.store()];
      return calling((key) => (via === "client" ? method.client(client, key) : method.grpc?.(store, Buffer.from(key))));
    },
  };
}

const httpCase = (route: string): Case => ({
  via: "console",
  input: "small",
  name: `HTTP ${route}`,
  data,
  rounds: 2,
  uses: HTTP_REQUESTS,
  prepare(system) {
    if (!(system instanceof Sherd)) return Promise.resolve(undefined);
    return Promise.resolve(async () => {
      for (let sent = 0; sent < HTTP_REQUESTS; sent += 1) {
        const response = await fetch(`http://${HOST}:${system.httpPort}/console/api/${route}`);
        const text = await response.text();
        if (!response.ok) throw new Error(text);
      }
    });
  },
});

export const methodCases = (): Case[] => [
  ...(["client", "grpc"] as const).flatMap((via) =>
    Object.entries(METHODS).flatMap(([name, method]) => (via in method ? methodCase(via, name, method) : [])),
  ),
  ...[...TOPICS, "session", "permissions", "events"].map(httpCase),
];
