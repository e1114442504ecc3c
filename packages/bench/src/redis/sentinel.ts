import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { RespConnection, type RespValue } from "@sherd/client";
import { freePorts } from "@sherd/testkit";
import { HOST } from "./load.ts";
import { startServer, stopAll, until } from "./servers.ts";

export const MASTER_NAME = "mymaster";

/**
 * The defaults, 30 s and 3 minutes, would make each pause last half a minute. With 1 s and 10 s, the sentinels
 * sometimes promote both replicas, and the writes to one of them are lost.
 */
const DOWN_AFTER_MS = 5_000;
const FAILOVER_TIMEOUT_MS = 60_000;
const AGREEMENT_MS_MAX = 60_000;
const POLL_MS = 100;

/** One Valkey master with two replicas and three sentinels. Every server syncs each write. */
export class ValkeySentinel {
  readonly sentinelPorts: readonly number[];
  readonly #data: string;
  readonly #serverPorts: readonly number[];
  /** The servers and the sentinels, by their ports. */
  readonly #processes = new Map<number, ChildProcess>();

  private constructor(data: string, ports: readonly number[]) {
    this.#data = data;
    this.#serverPorts = ports.slice(0, 3);
    this.sentinelPorts = ports.slice(3);
  }

  static async start(data: string): Promise<ValkeySentinel> {
    const started = new ValkeySentinel(data, await freePorts(6));
    try {
      await started.#startAll();
      return started;
    } catch (error) {
      await started.stop();
      throw error;
    }
  }

  /** Returns the function that starts the killed server again as a replica. Call it after the failover. */
  async killMaster(): Promise<() => Promise<void>> {
    const port = await this.#agreedMaster(() => Promise.resolve(true));
    const server = this.#processes.get(port) as ChildProcess;
    server.kill("SIGKILL");
    await once(server, "exit");
    return async () => {
      await this.#startReplica(port, await this.#agreedMaster((master) => Promise.resolve(master !== port)));
      // The sentinels may fail over once more, so the master is looked up again for each check.
      await this.#agreedMaster(async (master) => {
        const info = textOf(await ask(master, "INFO", "replication"));
        return info.includes("role:master") && info.match(/state=online/g)?.length === 2;
      });
    };
  }

  stop(): Promise<void> {
    return stopAll([...this.#processes.values()], "SIGKILL");
  }

  async #startAll(): Promise<void> {
    const [master, ...replicas] = this.#serverPorts as [number, ...number[]];
    this.#processes.set(master, startServer("valkey", this.#data, master, {}));
    for (const port of replicas) await this.#startReplica(port, master);
    for (const port of this.sentinelPorts) {
      const file = join(this.#data, `sentinel-${port}.conf`);
      const lines = [
        `port ${port}`,
        `bind ${HOST}`,
        `sentinel monitor ${MASTER_NAME} ${HOST} ${master} 2`,
        `sentinel down-after-milliseconds ${MASTER_NAME} ${DOWN_AFTER_MS}`,
        `sentinel failover-timeout ${MASTER_NAME} ${FAILOVER_TIMEOUT_MS}`,
      ];
      writeFileSync(file, `${lines.join("\n")}\n`);
      this.#processes.set(port, spawn("valkey-server", [file, "--sentinel"], { stdio: "ignore" }));
    }
    for (const port of this.sentinelPorts) await until("valkey", port, ["info", "sentinel"], "slaves=2,sentinels=3");
  }

  async #startReplica(port: number, master: number): Promise<void> {
    this.#processes.set(port, startServer("valkey", this.#data, port, { replicaof: `${HOST} ${master}` }));
    await until("valkey", port, ["info", "replication"], "master_link_status:up");
  }

  /** Waits until all sentinels name the same master and it meets the condition, and returns its port. */
  async #agreedMaster(meets: (port: number) => Promise<boolean>): Promise<number> {
    for (const endMs = performance.now() + AGREEMENT_MS_MAX; performance.now() < endMs; await delay(POLL_MS)) {
      const [port, ...others] = await Promise.all(this.sentinelPorts.map(masterPortAt));
      if (port !== undefined && others.every((other) => other === port) && (await meets(port))) return port;
    }
    throw new Error(`Valkey has no master with its replicas after ${AGREEMENT_MS_MAX} ms`);
  }
}

/** Sends a command on a new connection. */
export async function ask(port: number, ...command: string[]): Promise<RespValue> {
  const connection = new RespConnection({ host: HOST, port });
  return connection.call(command).finally(() => connection.destroy());
}

export const textOf = (reply: RespValue | undefined): string => Buffer.from(reply as Uint8Array).toString();

export async function masterPortAt(sentinelPort: number): Promise<number> {
  const [, port] = (await ask(sentinelPort, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)) as RespValue[];
  return Number(textOf(port));
}
