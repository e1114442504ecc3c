import { connect } from "@sherd/client";
import { Cluster } from "ioredis";
import { createCluster } from "redis";

/** The operations that the benchmark needs. Each library is set up as in its own quick start. */
export interface Library {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
  increment(key: string): Promise<unknown>;
  close(): Promise<unknown>;
}

const HOST = "127.0.0.1";
/** `sherd start` gives the nodes consecutive cluster ports. */
const nodesFrom = (port: number): { readonly host: string; readonly port: number }[] =>
  [0, 1, 2].map((node) => ({ host: HOST, port: port + node }));

async function sherd(port: number): Promise<Library> {
  const client = await connect({ addresses: nodesFrom(port).map((node) => `${node.host}:${node.port}`) });
  return {
    get: (key) => client.get(key),
    set: (key, value) => client.put(key, value),
    increment: (key) => client.increment(key),
    close: () => client.close(),
  };
}

/** `pipelining` enables ioredis' automatic pipelining, which is off by default. */
function ioredis(port: number, pipelining: boolean): Promise<Library> {
  const cluster = new Cluster(nodesFrom(port), { enableAutoPipelining: pipelining });
  // The benchmark kills nodes on purpose, and each call reports its own error.
  cluster.on("error", () => {});
  return Promise.resolve({
    get: (key) => cluster.get(key),
    set: (key, value) => cluster.set(key, value),
    increment: (key) => cluster.incr(key),
    close: () => cluster.quit(),
  });
}

async function nodeRedis(port: number): Promise<Library> {
  const cluster = createCluster({ rootNodes: nodesFrom(port).map((socket) => ({ socket })) });
  cluster.on("error", () => {});
  await cluster.connect();
  return {
    get: (key) => cluster.get(key),
    set: (key, value) => cluster.set(key, value),
    increment: (key) => cluster.incr(key),
    close: () => cluster.close(),
  };
}

export type LibraryName = "@sherd/client" | "ioredis" | "ioredis, pipelining" | "node-redis";

export const LIBRARIES: Readonly<Record<LibraryName, (port: number) => Promise<Library>>> = {
  "@sherd/client": sherd,
  ioredis: (port) => ioredis(port, false),
  "ioredis, pipelining": (port) => ioredis(port, true),
  "node-redis": nodeRedis,
};
