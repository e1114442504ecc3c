import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePortRange } from "@sherd/testkit";
import { pino } from "pino";
import { LARGE_MEMORY_BUDGET } from "../../core/base/index.ts";
import { addressesOf, type ClusterFile, checkClusterFile } from "../../planning/cluster-file.ts";
import { type DataDirectory, openDataDirectory } from "../data-directory.ts";
import { identityConfigOf } from "../identity-config.ts";
import type { NodeConfig } from "../node-config.ts";

export const HOST = "127.0.0.1";
const ANY_PORTS = { respPort: 0, clusterPort: 0, grpcPort: 0, peerPort: 0, httpPort: 0 };

/** The data directory and configuration of a single-node cluster with two shards. */
export class OneNode {
  readonly #root: string;
  readonly #file: ClusterFile;
  readonly #directory: DataDirectory;
  #hasStarted = false;

  private constructor(root: string, file: ClusterFile, directory: DataDirectory) {
    this.#root = root;
    this.#file = file;
    this.#directory = directory;
  }

  static async create(): Promise<OneNode> {
    const root = mkdtempSync(join(tmpdir(), "sherd-node-"));
    const nodes = [{ name: "a", host: HOST }];
    const file = checkClusterFile({ cluster: "e".repeat(40), shards: 2, replicas: 1, nodes }, "test");
    return new OneNode(root, file, await openDataDirectory(join(root, "a"), file, "a"));
  }

  /** Call this for each start, which gets a new boot counter as in the daemon. Ports that are not given are picked by the system. */
  config(ports: Partial<typeof ANY_PORTS>): NodeConfig {
    const { levels, path } = this.#directory;
    const identity = this.#hasStarted ? this.#directory.incrementBootCounter() : this.#directory.identity;
    this.#hasStarted = true;
    const [node] = this.#file.nodes;
    const addresses = { ...addressesOf(node!), ...ANY_PORTS, ...ports };
    this.#directory.writeRunFile({ addresses, startedAtMs: Date.now() });
    return {
      name: "a",
      ...identityConfigOf(this.#directory, identity),
      levels,
      dataDirectory: path,
      addresses,
      listenHost: HOST,
      seeds: [],
      logger: pino({ level: "silent" }),
      budget: LARGE_MEMORY_BUDGET,
      restart: () => {
        throw new Error("this node is never recovered");
      },
      fatal: (error) => {
        throw error;
      },
    };
  }

  async dispose(): Promise<void> {
    await this.#directory.release();
    rmSync(this.#root, { recursive: true });
  }
}

/** Returns a port that is in use until `free` resolves. */
export async function takenPort(): Promise<{ readonly port: number; readonly free: () => Promise<void> }> {
  const server = createServer().listen(0, HOST);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return {
    port,
    async free() {
      server.close();
      await once(server, "close");
    },
  };
}

export function freePort(): Promise<number> {
  return freePortRange(1);
}
