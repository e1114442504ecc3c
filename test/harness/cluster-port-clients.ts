import { ClientError, connect, RespConnection, RespError } from "@sherd/client";
import type { NodeSpec } from "@sherd/testkit";
import { Cluster } from "ioredis";
import { onTestFinished } from "vitest";
import type { TestCluster } from "./cluster.ts";

const KEYS = 12;
const PAUSE_MS = 40;
/** The attempts per command. Together they outlast any election, even on a busy host. */
const ATTEMPTS_MAX = 400;

/**
 * Sends one command through a client. It resolves with the reply, or rejects with the error that the application would
 * see.
 */
type Call = (command: "GET" | "SET", key: string, ...value: string[]) => Promise<unknown>;

/**
 * Creates a minimal client that supports only RESP and `MOVED`. The client follows redirections, and retries a command
 * on another node when its connection is lost. It passes all other errors to the caller.
 */
function plainClient(nodes: readonly NodeSpec[]): { readonly call: Call; end(): void } {
  const connections = new Map<string, RespConnection>();
  const seeds = nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`);
  let address = seeds[0] as string;
  const to = (): RespConnection => {
    let connection = connections.get(address);
    if (connection === undefined || connection.closed) {
      const at = address.lastIndexOf(":");
      connection = new RespConnection({ host: address.slice(0, at), port: Number(address.slice(at + 1)) });
      connections.set(address, connection);
    }
    return connection;
  };
  const call: Call = async (...argv) => {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const reply = await to().call(argv);
        if (!(reply instanceof RespError)) return reply instanceof Uint8Array ? new TextDecoder().decode(reply) : reply;
        if (reply.kind !== "MOVED" || attempt >= ATTEMPTS_MAX) throw reply;
        address = reply.message.split(" ").at(-1) as string;
      } catch (error) {
        if (!(error instanceof ClientError) || attempt >= ATTEMPTS_MAX) throw error;
        address = seeds[attempt % seeds.length] as string;
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      }
    }
  };
  return {
    call,
    end: () => {
      for (const connection of connections.values()) connection.destroy();
    },
  };
}

/**
 * Writes and reads through the cluster port with ioredis, `@sherd/client` and a minimal client. `errors` collects the
 * errors and wrong values that an application would have seen.
 */
export class ClusterPortClients {
  readonly errors: string[] = [];
  writes = 0;
  readonly #running: Promise<void>[];
  #stopped = false;

  constructor({ file: { nodes } }: Pick<TestCluster, "file">) {
    const ioredis = new Cluster(nodes.map(({ host, clusterPort }) => ({ host, port: clusterPort })));
    const plain = plainClient(nodes);
    const own = connect({ addresses: nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`) });
    onTestFinished(async () => {
      await (await own).close();
      ioredis.disconnect();
      plain.end();
    });
    this.#running = [
      this.#run("ioredis", async (command, ...args) => await ioredis.call(command, ...args)),
      this.#run("plain", plain.call),
      this.#run("@sherd/client", async (command, key, value) => {
        const client = await own;
        return await (command === "SET" ? client.put(key, value as string) : client.get(key));
      }),
    ];
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
  }

  async #run(who: string, call: Call): Promise<void> {
    for (let at = 0; !this.#stopped; at += 1) {
      const key = `${who}:${at % KEYS}`;
      try {
        await call("SET", key, `${at}`);
        const found = await call("GET", key);
        if (found !== `${at}`) this.errors.push(`${who}: GET ${key} gave ${String(found)} after ${at} was written`);
        this.writes += 1;
      } catch (error) {
        this.errors.push(`${who}: ${(error as Error).message}`);
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
}
