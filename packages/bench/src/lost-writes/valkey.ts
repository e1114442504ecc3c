import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { RespValue } from "@sherd/client";
import { addressOf, type Router } from "@sherd/testkit";
import { AOF, stopAll } from "../redis/servers.ts";
import type { Client } from "./load.ts";
import { ask, hostAt, MASTER_NAME, RESP_PORT, type Servers, sentinelsAt, THREE_HOSTS, textOf } from "./servers.ts";

const SENTINEL_PORT = 26_379;
const FIRST_MASTER = THREE_HOSTS[0] as string;
const WAIT_MS_MAX = 90_000;
const POLL_MS = 200;

type Settings = Readonly<Record<string, string | number>>;

/** A master that has lost its replicas refuses writes as early as it can. The lag is counted in whole seconds. */
export const SERVER: Settings = { ...AOF, "min-replicas-to-write": 1, "min-replicas-max-lag": 1 };

/** The sentinels ping once a second. The defaults, 30 s and 3 minutes, would make each pause last half a minute. */
export const SENTINEL: Settings = { "down-after-milliseconds": 1_000, "failover-timeout": 10_000 };

/**
 * The client asks the sentinels again if its server is silent or refuses a write. It resends nothing by itself, because
 * it could send `WAIT` without the write. `failoverDetector` would close it for good during a reconnection.
 */
const OPTIONS: Client["options"] = {
  // The sentinel on the host that fails is asked last.
  ...sentinelsAt(THREE_HOSTS.toReversed(), SENTINEL_PORT),
  socketTimeout: 1_000,
  connectTimeout: 250,
  sentinelCommandTimeout: 250,
  reconnectOnError: () => true,
  maxRetriesPerRequest: 0,
};

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  let cause: unknown;
  for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await delay(POLL_MS)) {
    try {
      if (await holds()) return;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`Valkey has no ${what} after ${WAIT_MS_MAX} ms`, { cause });
}

const infoOf = async (host: string, port: number): Promise<string> => textOf(await ask(host, port, "INFO"));

const masterNamedBy = async (host: string): Promise<string> =>
  hostAt(((await ask(host, SENTINEL_PORT, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)) as RespValue[])[0]);

async function isFollowed(master: string, hosts: readonly string[]): Promise<boolean> {
  const info = await infoOf(master, RESP_PORT);
  return info.includes("role:master") && info.match(/state=online/g)?.length === hosts.length - 1;
}

const settle = (hosts: readonly string[]): Promise<void> =>
  until("master that all others follow", async () => {
    const [master, ...others] = (await Promise.all(hosts.map(masterNamedBy))) as [string, ...string[]];
    return hosts.includes(master) && others.every((other) => other === master) && isFollowed(master, hosts);
  });

/** Starts a master and two replicas, with a sentinel beside each. */
export async function startValkey(router: Router, data: string, waitsForReplica: boolean): Promise<Servers> {
  const start = (host: string, port: number, lines: readonly string[], ...flags: string[]): ChildProcess => {
    const directory = join(data, `${host}-${port}`);
    const file = join(directory, "valkey.conf");
    const common = [`bind ${addressOf(host)}`, `port ${port}`, "protected-mode no", `dir "${directory}"`];
    mkdirSync(directory);
    writeFileSync(file, `${[...common, "logfile log", ...lines].join("\n")}\n`);
    const [program, ...args] = [...router.runner(host), "valkey-server", file, ...flags];
    return spawn(program as string, args, { stdio: ["ignore", "ignore", "inherit"] });
  };
  const master = `${addressOf(FIRST_MASTER)} ${RESP_PORT}`;
  const servers = new Map<string, ChildProcess>();
  for (const host of THREE_HOSTS) {
    const lines = Object.entries(SERVER).map(([name, value]) => `${name} "${value}"`);
    servers.set(host, start(host, RESP_PORT, host === FIRST_MASTER ? lines : [...lines, `replicaof ${master}`]));
  }
  // A sentinel that starts before the replicas would learn of them only 10 s later.
  await until("replicas", () => isFollowed(FIRST_MASTER, THREE_HOSTS));
  const timeouts = Object.entries(SENTINEL).map(([name, ms]) => `sentinel ${name} ${MASTER_NAME} ${ms}`);
  for (const host of THREE_HOSTS)
    start(host, SENTINEL_PORT, [`sentinel monitor ${MASTER_NAME} ${master} 2`, ...timeouts], "--sentinel");
  for (const host of THREE_HOSTS)
    await until("sentinels", async () => (await infoOf(host, SENTINEL_PORT)).includes("slaves=2,sentinels=3"));
  return {
    client: { options: OPTIONS, waitsForReplica },
    leader: () => masterNamedBy(FIRST_MASTER),
    kill: (host) => stopAll([servers.get(host) as ChildProcess], "SIGKILL"),
    settle,
  };
}
