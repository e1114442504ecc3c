import { join } from "node:path";
import type { SecureContextOptions } from "node:tls";
import { ClusterConnections, RespConnection } from "@sherd/client";
import { type ClusterSpec, ProcessCluster, type ProcessClusterOptions } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { checkClusterFile } from "../../packages/server/src/daemon/index.ts";
import { askCluster } from "../../packages/server/src/daemon/status.ts";
import type { ClusterStatus } from "../../packages/server/src/daemon/status-summary.ts";
import { Forwarders, type ReplyTimeout } from "./forwarders.ts";
import { startNewCluster } from "./setup-retry.ts";
import { eventually } from "./wait.ts";

const LOG_TAIL_CHARACTERS = 6_000;
const ELECTION_MS_MAX = 30_000;

export interface TestClusterOptions extends Omit<ProcessClusterOptions, "data" | "runner"> {
  /** The parent of the data directories. The default is inside the cluster's temporary directory. */
  readonly data?: string;
  /**
   * The TLS options with which this process connects to the nodes. The caller must enable TLS on the nodes in `args`.
   */
  readonly tls?: SecureContextOptions;
  /** Leaders do not follow the traffic. A test needs this if it relies on which node leads while it sends a load. */
  readonly fixedLeaders?: boolean;
}

/**
 * A process cluster that belongs to a test. When the test finishes, the processes are killed and the temporary
 * directory is removed. If the test failed, the tail of each node's diagnostic log is printed first.
 */
export class TestCluster extends ProcessCluster {
  readonly data: string;
  readonly #tls: SecureContextOptions | undefined;

  private constructor(file: ClusterSpec, options: TestClusterOptions) {
    const { args, cli } = options;
    super(file, { data: () => this.data, ...(args !== undefined && { args }), ...(cli !== undefined && { cli }) });
    this.#tls = options.tls;
    this.data = options.data ?? join(this.directory, "data");
  }

  static async create(options: TestClusterOptions = {}): Promise<TestCluster> {
    const { data: _, ...places } = options;
    const file = checkClusterFile(await ProcessCluster.plan(places), "the test's cluster");
    const cluster = new TestCluster(file, options);
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail") cluster.printLogs();
      await cluster.dispose();
    });
    return cluster;
  }

  /** Starts a cluster that several tests share. The caller must call `dispose`. */
  static async shared(options: TestClusterOptions = {}): Promise<TestCluster> {
    const { data: _, ...places } = options;
    const cluster = new TestCluster(checkClusterFile(await ProcessCluster.plan(places), "the tests' cluster"), options);
    await startNewCluster(cluster);
    if (options.fixedLeaders === true) await cluster.#fixLeaders();
    return cluster;
  }

  /** Creates a cluster for the current test, and resolves when all nodes are ready. */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = await TestCluster.create(options);
    await startNewCluster(cluster);
    if (options.fixedLeaders === true) await cluster.#fixLeaders();
    return cluster;
  }

  async #fixLeaders(): Promise<void> {
    const { host, respPort } = this.firstNode;
    const connection = await RespConnection.open({ host, port: respPort, tls: this.#tls });
    const reply = await connection.call(["CONFIG", "SET", "leaders-follow-traffic", "no"]);
    connection.close();
    expect(reply).toBe("OK");
  }

  /** Returns the status that `sherd status` would show, queried through the first running node. */
  status(): Promise<ClusterStatus> {
    const name = this.names.find((candidate) => this.isRunning(candidate));
    if (name === undefined) throw new Error("no node runs");
    const node = this.node(name);
    return askCluster(node.host, node.httpPort, { tls: this.#tls });
  }

  /** Returns the name of each shard's leader. The meta group and shards without a leader are omitted. */
  async leaders(): Promise<Map<number, string>> {
    const { groups } = await this.status();
    const leaders = new Map<number, string>();
    for (const group of groups) {
      if (group.slots.length > 0 && group.leader !== undefined) leaders.set(group.group, group.leader);
    }
    return leaders;
  }

  /** Returns the leader of a shard. It waits for one, because a busy host can cause an election at any time. */
  leaderOf(shard: number): Promise<string> {
    return eventually(`a leader of shard ${shard}`, ELECTION_MS_MAX, async () => (await this.leaders()).get(shard));
  }

  /** Returns a client that follows redirections. It is closed when the test finishes. */
  connect(options: ReplyTimeout = {}): ClusterConnections {
    const seeds = this.file.nodes.map((node) => ({ host: node.host, port: node.clusterPort }));
    const connections = new ClusterConnections({ seeds, connection: { ...options, tls: this.#tls } });
    onTestFinished(() => connections.destroy());
    return connections;
  }

  /** Returns a client of the forwarding ports. It is closed when the test finishes. */
  forwarders(options: ReplyTimeout = {}): Forwarders {
    const forwarders = new Forwarders(() => this.file.nodes, this.#tls, options);
    onTestFinished(() => forwarders.destroy());
    return forwarders;
  }

  printLogs(): void {
    for (const name of this.names) {
      console.error(`--- ${name}\n${this.output(name)}${this.log(name).slice(-LOG_TAIL_CHARACTERS)}`);
    }
  }
}
