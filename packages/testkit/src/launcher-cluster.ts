import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePortRange } from "./ports.ts";
import { cpuSecondsOf } from "./procfs.ts";
import { SherdProcess, sherd } from "./sherd-process.ts";

const PORT_NAMES = ["resp", "cluster", "grpc", "peer", "http"] as const;
/** The ports of the first node. Each further node has the next port of each kind. */
type Ports = Record<(typeof PORT_NAMES)[number], number>;

interface LauncherClusterOptions {
  /** The parent of the cluster's data. The default is a temporary directory, which `stop` removes. */
  readonly data?: string | undefined;
  /** The number of nodes. The default is 3. */
  readonly nodes?: number;
  /** The path of another build's `bin/sherd.cjs`. */
  readonly cli?: string;
  /** Additional arguments for `sherd start`. */
  readonly extraArgs?: readonly string[];
}

/**
 * A cluster that `sherd start` runs on free ports. The launcher restarts a node that is killed. To control each node's
 * process, use `ProcessCluster` instead.
 */
export class LauncherCluster {
  readonly clusterPort: number;
  readonly respPort: number;
  /** The parent of the cluster's data. The caller may create files in it. */
  readonly data: string;
  /** The time from the start of the launcher until the cluster was ready. */
  readyMs = 0;
  readonly #httpPort: number;
  readonly #launcher: SherdProcess;
  readonly #isTemporary: boolean;
  readonly #nodes: number;

  private constructor(nodes: number, ports: Ports, { data, cli, extraArgs = [] }: LauncherClusterOptions) {
    this.clusterPort = ports.cluster;
    this.respPort = ports.resp;
    this.data = data ?? mkdtempSync(join(tmpdir(), "sherd-cluster-"));
    this.#httpPort = ports.http;
    this.#isTemporary = data === undefined;
    this.#nodes = nodes;
    const portFlags = PORT_NAMES.flatMap((name) => [`--${name}-port`, `${ports[name]}`]);
    const args = ["start", "--data", join(this.data, "cluster"), "--nodes", `${nodes}`, ...portFlags, ...extraArgs];
    this.#launcher = new SherdProcess(args, [], cli);
    this.#launcher.forwardStderr();
  }

  static async start(options: LauncherClusterOptions = {}): Promise<LauncherCluster> {
    const nodes = options.nodes ?? 3;
    const ports = {} as Ports;
    for (const name of PORT_NAMES) ports[name] = await freePortRange(nodes);
    const startedMs = performance.now();
    const cluster = new LauncherCluster(nodes, ports, options);
    try {
      await cluster.#launcher.printed("Ready after");
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    cluster.readyMs = Math.round(performance.now() - startedMs);
    return cluster;
  }

  /** Returns the process id of a node's latest start. Nodes are numbered from 1. */
  processId(node: number): number {
    const run = JSON.parse(readFileSync(join(this.directory(node), "run.json"), "utf8")) as { pid: number };
    return run.pid;
  }

  processIds(): number[] {
    return Array.from({ length: this.#nodes }, (_, at) => this.processId(at + 1));
  }

  /** Returns the URL of a node's metrics. Nodes are numbered from 1. */
  metricsUrl(node: number): string {
    return `http://127.0.0.1:${this.#httpPort + node - 1}/metrics`;
  }

  /** Returns the URL of a node's status. Nodes are numbered from 1. */
  statusUrl(node: number): string {
    return `http://127.0.0.1:${this.#httpPort + node - 1}/status`;
  }

  /** Runs a `sherd` command that accepts `--http-port`, against the first node. */
  runCli(...args: readonly string[]): ReturnType<typeof sherd> {
    return sherd(...args, "--http-port", `${this.#httpPort}`);
  }

  directory(node: number): string {
    return join(this.data, "cluster", `node-${node}`);
  }

  /** Returns the total CPU time of all nodes since they started, in seconds. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.processIds());
  }

  async stop(): Promise<void> {
    await this.#launcher.signal("SIGINT");
    if (this.#isTemporary) rmSync(this.data, { recursive: true });
  }
}

/** Runs `use` with a three-node cluster in a temporary directory. `extraArgs` are passed to `sherd start`. */
export async function withCluster(
  extraArgs: readonly string[],
  use: (cluster: LauncherCluster) => Promise<void>,
): Promise<void> {
  const cluster = await LauncherCluster.start({ extraArgs });
  try {
    await use(cluster);
  } finally {
    await cluster.stop();
  }
}
