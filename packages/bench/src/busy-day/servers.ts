import { setTimeout as delay } from "node:timers/promises";
import { memoryMib, type NodeSpec, type ProcessCluster } from "@sherd/testkit";
import { needlessCoordination } from "../coordinator-use.ts";
import { dropFromPageCache } from "../large/files.ts";
import { firstReplyMs } from "../large/first-reply.ts";
import { kvrocks as largeKvrocks, type Server as Process } from "../large/servers.ts";
import { type Build, requireBundle, sherdVersion, versionOf } from "../published/programs.ts";
import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import type { Ports } from "./load.ts";

export interface Server extends Ports {
  processIds(): number[];
  /** Ends all processes, and starts them with none of their data in the page cache. Resolves when a write succeeds. */
  restart(): Promise<void>;
  /** Describes the elections, the excess memory and the use of the coordinator since the last start. */
  faults(): Promise<string[]>;
}

export interface System {
  /** The heading of its column. */
  readonly name: string;
  readonly version: string;
  run(directory: string, use: (server: Server) => Promise<void>): Promise<void>;
}

const POLL_MS = 100;
const ELECTION_MS_MAX = 60_000;
const FIRST_WRITE = ["SET", "started", "1"];
/** The groups that must keep their leaders, by their labels. The coordinator is missing, because it follows the load. */
const GROUPS = { 1: "shard", meta: "cluster map" };

/** Returns the samples of a node's metric, by their labels. */
async function samplesOf({ host, httpPort }: NodeSpec, metric: string): Promise<Map<string, number>> {
  const text = await (await fetch(`http://${host}:${httpPort}/metrics`)).text();
  const samples = text.matchAll(new RegExp(`^${metric}\\{(.*)\\} (\\S+)$`, "gm"));
  return new Map([...samples].map(([, labels, value]) => [labels as string, Number(value)]));
}

/** Three nodes, or one, with one shard. The loads connect to its leader, so it has no reason to move. */
class SherdServer implements Server {
  port = 0;
  otherPort = 0;
  readonly #cluster: ProcessCluster;
  readonly #budgetMib: number;
  readonly #isOwnBuild: boolean;
  #termsAtStart = new Map<string, number>();

  constructor(cluster: ProcessCluster, budgetMib: number, isOwnBuild: boolean) {
    this.#isOwnBuild = isOwnBuild;
    this.#cluster = cluster;
    this.#budgetMib = budgetMib;
  }

  processIds(): number[] {
    return this.#cluster.pids;
  }

  async findLeader(): Promise<void> {
    const { nodes } = this.#cluster.file;
    await firstReplyMs(this.#cluster.firstNode.respPort, FIRST_WRITE, performance.now());
    for (const endMs = performance.now() + ELECTION_MS_MAX; performance.now() < endMs; await delay(POLL_MS)) {
      this.#termsAtStart = await this.#terms();
      const roles = await Promise.all(nodes.map((node) => samplesOf(node, "sherd_raft_role")));
      const at = roles.findIndex((samples) => samples.get('shard="1",role="leader"') === 1);
      if (at < 0) continue;
      this.port = (nodes[at] as NodeSpec).respPort;
      this.otherPort = (nodes[(at + 1) % nodes.length] as NodeSpec).respPort;
      return;
    }
    throw new Error(`the shard has no leader after ${ELECTION_MS_MAX} ms`);
  }

  async restart(): Promise<void> {
    await this.#cluster.killAll();
    dropFromPageCache(this.#cluster.directory);
    await this.#cluster.startAll();
    await this.findLeader();
  }

  async faults(): Promise<string[]> {
    const cluster = this.#cluster;
    const ended = cluster.names.filter((name) => !cluster.isRunning(name));
    if (ended.length > 0) return ended.map((name) => `${name} has ended: ${cluster.output(name)}`);
    const faults = cluster.names.flatMap((name) => {
      const peakMib = Math.ceil(memoryMib(cluster.process(name).pid, "VmHWM"));
      return peakMib > this.#budgetMib ? `${name} has used ${peakMib} MiB of a budget of ${this.#budgetMib}` : [];
    });
    for (const [group, term] of await this.#terms()) {
      if (term !== this.#termsAtStart.get(group)) faults.push(`the ${group} has had an election`);
    }
    return this.#isOwnBuild ? [...faults, ...(await needlessCoordination(cluster))] : faults;
  }

  async #terms(): Promise<Map<string, number>> {
    const terms = await Promise.all(this.#cluster.file.nodes.map((node) => samplesOf(node, "sherd_raft_term")));
    const termOf = (label: string): number => {
      const known = terms.flatMap((samples) => samples.get(`shard="${label}"`) ?? []);
      if (known.length === 0) throw new Error(`no node reports the term of the group ${label}`);
      return Math.max(...known);
    };
    return new Map(Object.entries(GROUPS).map(([label, group]) => [group, termOf(label)]));
  }
}

/** One node compares with Kvrocks and Valkey, which run without replicas. */
export function sherd(budgetMib: number, nodes: 1 | 3, other?: Build): System {
  requireBundle();
  const options = { nodes, shards: 1, args: ["--memory-mib", `${budgetMib}`], ...(other && { cli: other.cli }) };
  return {
    name: `${other?.title ?? "sherd"}${nodes === 1 ? ", one node" : ""}`,
    version: sherdVersion(other?.cli),
    run: (directory, use) =>
      withCluster({ directory, preset: "redis", ...options }, async (cluster) => {
        const server = new SherdServer(cluster, budgetMib, other === undefined);
        await server.findLeader();
        await use(server);
      }),
  };
}

const serverOf = (single: Process): Server => ({
  port: single.port,
  otherPort: single.port,
  processIds: () => [single.pid()],
  async restart() {
    await single.kill();
    dropFromPageCache(single.directory);
    single.respawn();
    await firstReplyMs(single.port, FIRST_WRITE, performance.now());
  },
  faults: async () => [],
});

export function kvrocks(budgetMib: number): System {
  const system = largeKvrocks(budgetMib);
  return {
    name: "Kvrocks",
    version: versionOf("kvrocks"),
    run: (directory, use) => system.run(directory, (single) => use(serverOf(single))),
  };
}

export function valkey(): System {
  return {
    name: "Valkey",
    version: versionOf("valkey-server"),
    async run(directory, use) {
      const servers = await RedisServers.single("valkey", directory);
      const pid = (): number => servers.processIds()[0] as number;
      // After SIGKILL, a child that rewrites the append-only file would live on.
      const kill = (): Promise<void> => servers.stop("SIGTERM");
      try {
        await use(serverOf({ port: servers.port, directory, pid, kill, respawn: () => servers.respawn() }));
      } finally {
        await kill();
      }
    },
  };
}
