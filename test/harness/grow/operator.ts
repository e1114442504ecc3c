import { type NodeSpec, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { askCluster } from "../../../packages/server/src/cli/admin/ask-status.ts";
import type { ClusterStatus, GroupSummary } from "../../../packages/server/src/status/status-summary.ts";
import type { TestCluster } from "../cluster.ts";
import { eventually } from "../wait.ts";

const PORTS = ["resp", "cluster", "grpc", "peer", "http"] as const;
const ELECTION_MS_MAX = 30_000;

export interface Leader extends NodeSpec {
  readonly shard: number;
}

/** Changes a cluster with the commands of docs/guide/nodes.md. It retries none of them. */
export class Operator {
  /** The node that gets the commands. */
  contact: NodeSpec;
  readonly #cluster: TestCluster;
  readonly #joined = new Map<string, { readonly args: readonly string[]; process: SherdProcess }>();

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.contact = cluster.firstNode;
    onTestFinished(async () => {
      for (const { process } of this.#joined.values()) await process.signal("SIGKILL");
    });
  }

  /** Runs a subcommand, which must succeed, and returns its output. */
  async run(line: string): Promise<string> {
    const startMs = performance.now();
    const { code, output } = await sherd(...line.split(" "), "--url", `${this.contact.host}:${this.contact.respPort}`);
    console.log(`$ sherd ${line}  # ${((performance.now() - startMs) / 1_000).toFixed(1)} s\n${output}`);
    expect(code, output).toBe(0);
    return output.trim();
  }

  status(): Promise<ClusterStatus> {
    return askCluster(this.contact.host, this.contact.httpPort, {});
  }

  /** Returns the shards that have slots. */
  async shards(): Promise<GroupSummary[]> {
    return (await this.status()).groups.filter(({ slots }) => slots.length > 0);
  }

  /** Waits until each shard that has slots has a leader, and returns these in the order of the shards' numbers. */
  leaders(): Promise<Leader[]> {
    return eventually("a leader of each shard", ELECTION_MS_MAX, async () => {
      const shards = await this.shards();
      if (shards.some(({ leader }) => leader === undefined)) return undefined;
      return shards.map(({ group, leader }) => ({ ...this.#cluster.node(leader as string), shard: group }));
    });
  }

  async join(node: NodeSpec, token: string): Promise<void> {
    const cluster = this.#cluster;
    const args = [
      ["node", "--join", `${this.contact.host}:${this.contact.peerPort}`, "--join-token", token],
      ["--name", node.name, "--host", node.host, "--data", cluster.data, "--supervised"],
      PORTS.flatMap((port) => [`--${port}-port`, `${node[`${port}Port`]}`]),
    ].flat();
    // The harness then checks and prints this node's log too. The file on disk stays as it is.
    cluster.file = { ...cluster.file, nodes: [...cluster.file.nodes, node] };
    const process = new SherdProcess(args);
    this.#joined.set(node.name, { args, process });
    await process.ready;
  }

  process(name: string): SherdProcess {
    return this.#joined.get(name)?.process ?? this.#cluster.process(name);
  }

  /** Starts a node with the arguments of its first start. */
  async startAgain(name: string): Promise<void> {
    const joined = this.#joined.get(name);
    if (joined === undefined) return this.#cluster.start(name);
    joined.process = new SherdProcess(joined.args);
    await joined.process.ready;
  }
}
