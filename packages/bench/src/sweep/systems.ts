import { type Client, connect, RespConnection, RespError, type RespValue } from "@sherd/client";
import { type ProcessCluster, ProxyProcess } from "@sherd/testkit";
import { Redis } from "ioredis";
import { dropFromPageCache } from "../large/files.ts";
import { using } from "../published/servers.ts";
import { HOST } from "../redis/load.ts";
import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import {
  type Channel,
  type Command,
  clientChannel,
  consoleChannel,
  grpcChannel,
  ioredisChannel,
  respChannel,
} from "./channels.ts";
import { StoreClient } from "./grpc.ts";

/** The interfaces that take any command. */
export type Route = "resp" | "proxy" | "client" | "grpc" | "console";

/** A server, and the connections to it, which are opened when they are first needed. */
abstract class Server {
  abstract readonly port: number;
  /** A directory that is removed with the server. */
  abstract readonly directory: string;
  abstract readonly processIds: readonly number[];
  readonly #opened = new Map<string, Promise<{ close(): unknown }>>();

  abstract channel(route: Route): Promise<Channel>;

  /** Sends commands that are not timed. */
  async send(commands: readonly Command[]): Promise<void> {
    await (await this.channel("resp")).prepare(commands)();
  }

  async ask(command: Command): Promise<RespValue> {
    const connection = await this.opened("asker", () => RespConnection.open({ host: HOST, port: this.port }));
    const reply = await connection.call(command);
    if (reply instanceof RespError) throw new Error(reply.message);
    return reply;
  }

  async disconnect(): Promise<void> {
    const all = [...this.#opened.values()];
    this.#opened.clear();
    await Promise.allSettled(all.map(async (one) => (await one).close()));
  }

  protected opened<Open extends { close(): unknown }>(name: string, open: () => Open | Promise<Open>): Promise<Open> {
    if (!this.#opened.has(name)) this.#opened.set(name, Promise.resolve(open()));
    return this.#opened.get(name) as Promise<Open>;
  }
}

/** One Valkey without a replica. ioredis stands for `@sherd/client`, and RESP for the other interfaces. */
export class Valkey extends Server {
  readonly port: number;
  readonly directory: string;
  readonly processIds: readonly number[];

  constructor(servers: RedisServers, directory: string) {
    super();
    this.port = servers.port;
    this.directory = directory;
    this.processIds = servers.processIds();
  }

  async channel(route: Route): Promise<Channel> {
    return route === "client"
      ? ioredisChannel(await this.ioredis())
      : this.opened("resp", () => respChannel(this.port));
  }

  async ioredis(): Promise<Redis> {
    const open = (): { redis: Redis; close(): void } => {
      const redis = new Redis({ host: HOST, port: this.port, retryStrategy: () => null });
      return { redis, close: () => redis.disconnect() };
    };
    return (await this.opened("ioredis", open)).redis;
  }
}

/** One node with the preset, and a proxy. */
export class Sherd extends Server {
  readonly port: number;
  readonly httpPort: number;
  readonly directory: string;
  readonly cli: string;
  readonly #cluster: ProcessCluster;
  readonly #proxy: ProxyProcess;

  constructor(cluster: ProcessCluster, proxy: ProxyProcess, cli: string) {
    super();
    this.port = cluster.firstNode.respPort;
    this.httpPort = cluster.firstNode.httpPort;
    this.directory = cluster.directory;
    this.cli = cli;
    this.#cluster = cluster;
    this.#proxy = proxy;
  }

  get processIds(): number[] {
    return [...this.#cluster.pids, this.#proxy.pid];
  }

  async channel(route: Route): Promise<Channel> {
    if (route === "client") return clientChannel(await this.client());
    if (route === "grpc") return grpcChannel(await this.store());
    if (route === "console") return this.opened(route, () => consoleChannel(this.httpPort));
    return this.opened(route, () => respChannel(route === "proxy" ? this.#proxy.port : this.port));
  }

  client(): Promise<Client> {
    return this.opened("client", () => connect(`redis://${HOST}:${this.port}`));
  }

  store(): Promise<StoreClient> {
    return this.opened("store", () => new StoreClient(this.#cluster.firstNode.grpcPort));
  }

  /** Empties the node's cache, and the page cache of its files. */
  async restart(): Promise<void> {
    const { name } = this.#cluster.firstNode;
    await this.disconnect();
    await this.#cluster.terminate(name);
    dropFromPageCache(this.#cluster.dataOf(name));
    await this.#cluster.start(name);
  }
}

export type System = Sherd | Valkey;

export function withValkey<Result>(use: (valkey: Valkey) => Promise<Result>): Promise<Result> {
  let directory = "";
  // `DEBUG RELOAD` loads an RDB file. A rewrite of the AOF would disturb the case during which it happens.
  const options = { "enable-debug-command": "local", "auto-aof-rewrite-percentage": 0 };
  const start = (data: string): Promise<RedisServers> => {
    directory = data;
    return RedisServers.single("valkey", data, { ...options, dir: data });
  };
  return using(start, async (servers) => {
    const valkey = new Valkey(servers, directory);
    try {
      return await use(valkey);
    } finally {
      await valkey.disconnect();
    }
  });
}

export const withSherd = <Result>(cli: string, use: (sherd: Sherd) => Promise<Result>): Promise<Result> =>
  withCluster({ nodes: 1, shards: 1, preset: "redis", cli }, async (cluster) => {
    const proxy = await ProxyProcess.spawn(cluster, { cli });
    const sherd = new Sherd(cluster, proxy, cli);
    try {
      await proxy.ready;
      return await use(sherd);
    } finally {
      await sherd.disconnect();
      await proxy.signal("SIGTERM");
    }
  });
