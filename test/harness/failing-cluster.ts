import { RespConnection, RespError } from "@sherd/client";
import { FaultyBuild, type Mistake, sherd } from "@sherd/testkit";
import { onTestFinished } from "vitest";
import { TestCluster } from "./cluster.ts";
import { eventually } from "./wait.ts";

const WAIT_MS = 120_000;
const RESTART_MS = 50;

/** A cluster of two shards whose nodes have a planted mistake, and are restarted when they exit. */
export class FailingCluster {
  readonly cluster: TestCluster;
  /** The nodes that get the build without the mistake at their next start. */
  readonly fixed: Set<string>;
  /** The exit codes so far. A process that was killed has none. */
  readonly exitCodes: (number | null)[] = [];

  static async start(nodes: number, mistake: Mistake, healthy: readonly string[] = []): Promise<FailingCluster> {
    const build = new FaultyBuild(mistake);
    onTestFinished(() => build.dispose());
    const fixed = new Set(healthy);
    const cli = (name: string): string | undefined => (fixed.has(name) ? undefined : build.cli);
    return new FailingCluster(await TestCluster.start({ nodes, replicas: nodes, shards: 2, cli }), fixed);
  }

  constructor(cluster: TestCluster, fixed: Set<string>) {
    this.cluster = cluster;
    this.fixed = fixed;
    const timer = setInterval(() => {
      for (const name of cluster.names.filter((one) => !cluster.isRunning(one))) {
        void cluster.process(name).exited.then(({ code }) => this.exitCodes.push(code));
        cluster.spawn(name);
      }
    }, RESTART_MS);
    onTestFinished(() => clearInterval(timer));
  }

  /** Sends a command once to the first node. Returns the reply, or the connection's error, as text. */
  async call(...args: string[]): Promise<string> {
    const { host, respPort } = this.cluster.firstNode;
    const connection = await RespConnection.open({ host, port: respPort });
    const reply: unknown = await connection.call(args).catch((error: unknown) => error);
    connection.destroy();
    if (reply instanceof RespError) return reply.message;
    return reply instanceof Uint8Array ? Buffer.from(reply).toString() : String(reply);
  }

  async awaitReply(pattern: RegExp, ...args: string[]): Promise<void> {
    await eventually(`${pattern} from ${args.join(" ")}`, WAIT_MS, async () => {
      const reply = await this.call(...args);
      if (!pattern.test(reply)) throw new Error(reply);
      return true;
    });
  }

  /** Waits until all nodes are ready, with this number of stopped replicas and none that is being rebuilt. */
  async awaitReady(stopped: number): Promise<void> {
    await eventually(`ready nodes with ${stopped} stopped replicas`, WAIT_MS, async () => {
      const { nodes, groups, rebalancing } = await this.cluster.status();
      const replicas = groups.flatMap((group) => group.replicas);
      const isSettled =
        !rebalancing && nodes.every(({ state }) => state === "ready") && !replicas.some(({ damaged }) => damaged);
      if (isSettled && replicas.filter(({ failedCommand }) => failedCommand).length === stopped) return true;
      throw new Error(JSON.stringify(nodes.map(({ problems }) => problems)));
    });
  }

  sherd(...args: string[]): ReturnType<typeof sherd> {
    return sherd(...args, "--http-port", `${this.cluster.firstNode.httpPort}`);
  }
}
