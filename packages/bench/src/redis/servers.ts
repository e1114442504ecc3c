import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { freePorts } from "@sherd/testkit";
import { SLOT_COUNT } from "sherd/core/base";

const run = promisify(execFile);
const HOST = "127.0.0.1";
const START_MS_MAX = 30_000;
const POLL_MS = 100;

type Options = Readonly<Record<string, string | number>>;

export type Flavor = "valkey" | "kvrocks";

export const AOF: Options = { appendonly: "yes", appendfsync: "always", save: "", "repl-diskless-sync-delay": 0 };
/** Each flavor's program, and the options with which it syncs every write. */
const PROGRAMS: Readonly<Record<Flavor, readonly [string, Options]>> = {
  valkey: ["valkey-server", AOF],
  kvrocks: ["kvrocks", { "rocksdb.write_options.sync": "yes" }],
};

/** Valkey or Kvrocks on this host. Every write is synced before its reply, and replicated asynchronously. */
export class RedisServers {
  /** The port of the first primary. */
  readonly port: number;
  #servers: readonly ChildProcess[];

  private constructor(port: number, servers: readonly ChildProcess[]) {
    this.port = port;
    this.#servers = servers;
  }

  /** Starts a cluster in which each primary has `replicas` replicas. */
  static async cluster(flavor: Flavor, data: string): Promise<RedisServers> {
    const [primaries, replicas] = [3, 1];
    const busPorts = await freePorts(primaries * (1 + replicas));
    const options = busPorts.map((busPort) => ({ "cluster-enabled": "yes", "cluster-port": busPort }));
    // `redis-cli --cluster create` refuses fewer than three primaries.
    return RedisServers.#start(flavor, data, options, async (ports) => {
      const configure = (port: number, ...args: unknown[]): Promise<void> =>
        until(flavor, port, ["cluster", ...args.map(String)], "OK");
      const firstSlotOf = (primary: number): number => Math.round((SLOT_COUNT * primary) / primaries);
      for (const [at, port] of ports.entries()) {
        await configure(port, "set-config-epoch", at + 1);
        if (at < primaries) await configure(port, "addslotsrange", firstSlotOf(at), firstSlotOf(at + 1) - 1);
        if (at > 0) await configure(port, "meet", HOST, ports[0], busPorts[0]);
      }
      for (const [at, port] of ports.slice(primaries).entries()) {
        const { stdout } = await run("redis-cli", ["-p", String(ports[at % primaries]), "cluster", "myid"]);
        await configure(port, "replicate", stdout.trim());
      }
      for (const [at, port] of ports.entries()) {
        await until(flavor, port, ["cluster", "info"], "cluster_state:ok");
        if (at >= primaries) await until(flavor, port, ["info", "replication"], "master_link_status:up");
      }
    });
  }

  /** Starts one primary without a replica. */
  static single(flavor: Flavor, data: string, options: Options = {}): Promise<RedisServers> {
    return RedisServers.#start(flavor, data, [options], () => Promise.resolve());
  }

  /** Starts one primary with this many replicas. */
  static replicated(flavor: Flavor, data: string, replicas = 1, options: Options = {}): Promise<RedisServers> {
    const all = Array.from({ length: 1 + replicas }, () => options);
    return RedisServers.#start(flavor, data, all, async ([primary, ...others]) => {
      for (const replica of others) {
        await until(flavor, replica, ["slaveof", HOST, String(primary)], "OK");
        await until(flavor, replica, ["info", "replication"], "master_link_status:up");
      }
    });
  }

  static async #start(
    flavor: Flavor,
    data: string,
    options: readonly Options[],
    connect: (ports: readonly number[]) => Promise<void>,
  ): Promise<RedisServers> {
    const ports = await freePorts(options.length);
    const servers = ports.map((port, at) => startServer(flavor, data, port, options[at] as Options));
    const started = new RedisServers(ports[0] as number, servers);
    try {
      // Check the process ids, so that no unrelated server is joined.
      for (const [at, port] of ports.entries()) {
        await until(flavor, port, ["info", "server"], `process_id:${servers[at]?.pid}\r`);
      }
      await connect(ports);
      return started;
    } catch (error) {
      await started.stop();
      throw error;
    }
  }

  processIds(): number[] {
    return this.#servers.map((server) => server.pid as number);
  }

  /** Starts the stopped servers again, without waiting for them to become ready. */
  respawn(): void {
    this.#servers = this.#servers.map(({ spawnfile, spawnargs }) =>
      spawn(spawnfile, spawnargs.slice(1), { stdio: "ignore" }),
    );
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    return stopAll(this.#servers, signal);
  }
}

export async function stopAll(servers: readonly ChildProcess[], signal: NodeJS.Signals): Promise<void> {
  const running = servers.filter(
    ({ pid, exitCode, signalCode }) => pid !== undefined && exitCode === null && signalCode === null,
  );
  const ended = running.map((server) => once(server, "exit"));
  for (const server of running) server.kill(signal);
  await Promise.all(ended);
}

function startServer(flavor: Flavor, data: string, port: number, more: Options): ChildProcess {
  const directory = join(data, String(port));
  mkdirSync(directory, { recursive: true });
  const [program, syncing] = PROGRAMS[flavor];
  const options = { port, bind: HOST, dir: directory, ...syncing, ...more };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = spawn(program, args, { stdio: "ignore" });
  // If spawning fails, for example because Redis is not installed, `until` times out and reports the failure.
  server.on("error", () => undefined);
  return server;
}

/** Polls until the client's output contains `expected`. On timeout, throws an error with the last output. */
async function until(flavor: Flavor, port: number, command: readonly string[], expected: string): Promise<void> {
  const endMs = Date.now() + START_MS_MAX;
  for (;;) {
    const output = await run("redis-cli", ["-p", String(port), ...command]).then(
      ({ stdout }) => stdout,
      (error: Error) => error.message,
    );
    if (output.includes(expected)) return;
    if (Date.now() >= endMs) throw new Error(`${PROGRAMS[flavor][0]} at port ${port} does not serve: ${output.trim()}`);
    await delay(POLL_MS);
  }
}
