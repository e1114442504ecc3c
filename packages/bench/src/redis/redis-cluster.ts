import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { freePorts } from "@sherd/testkit";

const run = promisify(execFile);
const HOST = "127.0.0.1";
const SERVERS = 6;
const START_MS_MAX = 30_000;
const POLL_MS = 100;

/** A Redis Cluster on this host: three masters with one replica each. Every write is synced before its reply. */
export class RedisCluster {
  readonly clusterPort: number;
  readonly #servers: readonly ChildProcess[];

  private constructor(clusterPort: number, servers: readonly ChildProcess[]) {
    this.clusterPort = clusterPort;
    this.#servers = servers;
  }

  static async start(data: string): Promise<RedisCluster> {
    const ports = await freePorts(SERVERS);
    const busPorts = await freePorts(SERVERS);
    const servers = ports.map((port, at) => startServer(join(data, String(port)), port, busPorts[at] as number));
    const cluster = new RedisCluster(ports[0] as number, servers);
    try {
      const nodes = ports.map((port) => `${HOST}:${port}`);
      // Check the process ids, so that no unrelated server is joined into the cluster.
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

function startServer(directory: string, port: number, busPort: number): ChildProcess {
  mkdirSync(directory, { recursive: true });
  const options = {
    port,
    bind: HOST,
    dir: directory,
    "cluster-enabled": "yes",
    "cluster-port": busPort,
    appendonly: "yes",
    appendfsync: "always",
    save: "",
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = spawn("redis-server", args, { stdio: "ignore" });
  // If spawning fails, for example because Redis is not installed, `until` times out and reports the failure.
  server.on("error", () => undefined);
  return server;
}

/** Polls until redis-cli's output contains `expected`. On timeout, throws an error with the last output. */
async function until(port: number, command: readonly string[], expected: string): Promise<void> {
  const endMs = Date.now() + START_MS_MAX;
  for (;;) {
    const output = await run("redis-cli", ["-p", String(port), ...command]).then(
      ({ stdout }) => stdout,
      (error: Error) => error.message,
    );
    if (output.includes(expected)) return;
    if (Date.now() >= endMs) throw new Error(`Redis at port ${port} does not serve: ${output.trim()}`);
    await delay(POLL_MS);
  }
}
