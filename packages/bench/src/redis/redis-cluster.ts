import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { freeOffset } from "../ports.ts";

const run = promisify(execFile);
const HOST = "127.0.0.1";
const FIRST_PORT = 28_301;
const BUS_OFFSET = 100;
const SERVERS = 6;
const START_MS_MAX = 30_000;
const POLL_MS = 100;

/** Redis Cluster on this machine: three masters with a replica each, every write synced before it is answered. */
export class RedisCluster {
  readonly clusterPort: number;
  readonly #servers: readonly ChildProcess[];

  private constructor(clusterPort: number, servers: readonly ChildProcess[]) {
    this.clusterPort = clusterPort;
    this.#servers = servers;
  }

  static async start(data: string): Promise<RedisCluster> {
    const wished = Array.from({ length: SERVERS }, (_, at) => FIRST_PORT + at);
    const offset = await freeOffset(wished.flatMap((port) => [port, port + BUS_OFFSET]));
    const ports = wished.map((port) => port + offset);
    const servers = ports.map((port) => startServer(join(data, String(port)), port));
    const cluster = new RedisCluster(ports[0] as number, servers);
    try {
      const nodes = ports.map((port) => `${HOST}:${port}`);
      // These and no others: they are about to be made a cluster.
      for (const [at, port] of ports.entries()) {
        await until(port, ["info", "server"], `process_id:${servers[at]?.pid}\r`);
      }
      await run("redis-cli", ["--cluster", "create", ...nodes, "--cluster-replicas", "1", "--cluster-yes"]);
      for (const port of ports) await until(port, ["cluster", "info"], "cluster_state:ok");
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  processIds(): number[] {
    return this.#servers.map((server) => server.pid as number);
  }

  async stop(): Promise<void> {
    const running = this.#servers.filter((server) => server.pid !== undefined && server.exitCode === null);
    const ended = running.map((server) => once(server, "exit"));
    for (const server of running) server.kill("SIGTERM");
    await Promise.all(ended);
  }
}

function startServer(directory: string, port: number): ChildProcess {
  mkdirSync(directory, { recursive: true });
  const options = {
    port,
    bind: HOST,
    dir: directory,
    "cluster-enabled": "yes",
    "cluster-port": port + BUS_OFFSET,
    appendonly: "yes",
    appendfsync: "always",
    save: "",
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = spawn("redis-server", args, { stdio: "ignore" });
  // Not installed, say: then nothing answers in time, and that is told.
  server.on("error", () => undefined);
  return server;
}

/** Throws what redis-cli said last, if the expected answer does not come in time. */
async function until(port: number, command: readonly string[], expected: string): Promise<void> {
  const endMs = Date.now() + START_MS_MAX;
  for (;;) {
    const said = await run("redis-cli", ["-p", String(port), ...command]).then(
      ({ stdout }) => stdout,
      (error: Error) => error.message,
    );
    if (said.includes(expected)) return;
    if (Date.now() >= endMs) throw new Error(`Redis at port ${port} does not serve: ${said.trim()}`);
    await delay(POLL_MS);
  }
}
