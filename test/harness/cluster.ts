import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContextOptions } from "node:tls";
import { ClusterConnections, RespConnection } from "@sherd/client";
import { type ClusterSpec, ProcessCluster, type ProcessClusterOptions } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { askCluster, askNode } from "../../packages/server/src/cli/admin/ask-status.ts";
import { META_GROUP } from "../../packages/server/src/core/base/index.ts";
import { checkClusterFile } from "../../packages/server/src/planning/index.ts";
import { allGroupsOf, type ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { Forwarders, type ReplyTimeout } from "./forwarders.ts";
import { startNewCluster } from "./setup-retry.ts";
import { eventually } from "./wait.ts";

const LOG_TAIL_CHARACTERS = 6_000;
const ELECTION_MS_MAX = 30_000;
const PROPAGATION_MS_MAX = 60_000;
const PLACEMENT_MS_MAX = 30_000;
const PLACEMENT_POLL_MS = 100;

export interface TestClusterOptions extends Omit<ProcessClusterOptions, "data"> {
  /** The parent of the data directories. The default is inside the cluster's temporary directory. */
  readonly data?: string;
  /**
   * The TLS options with which this process connects to the nodes. The caller must enable TLS on the nodes in `args`.
   */
  readonly tls?: SecureContextOptions;
  /**
   * Leaders start at their preferred replicas and do not follow the traffic. An election or a slow disk can still move
   * them, so a test that fails if a leader moves needs `replicas: 1`.
   */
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
    const { args, cli, runner } = options;
    super(file, { data: () => this.data, ...(args && { args }), ...(cli && { cli }), ...(runner && { runner }) });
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
    await this.awaitPropagation();
    await this.#awaitPreferredLeaders();
  }

  /** The nodes rightly leave the leaders where they are while disks are slow, so the end of the wait is no failure. */
  async #awaitPreferredLeaders(): Promise<void> {
    const deadlineMs = performance.now() + PLACEMENT_MS_MAX;
    while (performance.now() < deadlineMs) {
      // The meta group's leader stays wherever it was elected.
      const groups = allGroupsOf(await this.status()).filter(({ group }) => group !== META_GROUP);
      if (groups.every(({ leader, replicas }) => leader === replicas[0]?.node)) return;
      await sleep(PLACEMENT_POLL_MS);
    }
    console.warn(`the leaders were not at their preferred replicas after ${PLACEMENT_MS_MAX} ms`);
  }

  /** Waits until all nodes are connected to each other and have the same map, which has the settings and the users. */
  async awaitPropagation(): Promise<void> {
    const { nodes } = this.file;
    await eventually("connected nodes with the same map", PROPAGATION_MS_MAX, async () => {
      const versions = new Set<number>();
      for (const { host, httpPort } of nodes) {
        const reply = await askNode(host, httpPort, { tls: this.#tls });
        if (reply instanceof Error) throw reply;
        if (reply.peers.filter(({ up }) => up).length < nodes.length - 1) return undefined;
        versions.add(reply.map.version);
      }
      return versions.size === 1 || undefined;
    });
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

  /** Like `leaders`, but it waits until each of the initial shards has one. */
  allLeaders(): Promise<Map<number, string>> {
    return eventually("a leader of each shard", ELECTION_MS_MAX, async () => {
      const leaders = await this.leaders();
      return leaders.size === this.file.shards ? leaders : undefined;
    });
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
