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
  readonly readyMs: number;
  readonly #httpPort: number;
  readonly #launcher: SherdProcess;
  readonly #data: string;
  readonly #nodes: number;

  private constructor(launcher: SherdProcess, data: string, nodes: number, ports: Ports, readyMs: number) {
    this.clusterPort = ports.cluster;
    this.respPort = ports.resp;
    this.#httpPort = ports.http;
    this.#launcher = launcher;
    this.#data = data;
    this.#nodes = nodes;
    this.readyMs = readyMs;
  }

  static async start(data: string, options: LauncherClusterOptions = {}): Promise<LauncherCluster> {
    const { nodes = 3, cli, extraArgs = [] } = options;
    const ports = {} as Ports;
    for (const name of PORT_NAMES) ports[name] = await freePortRange(nodes);
    const flags = PORT_NAMES.flatMap((name) => [`--${name}-port`, `${ports[name]}`]);
    const startedMs = performance.now();
    const launcher = new SherdProcess(
      ["start", "--data", data, "--nodes", `${nodes}`, ...flags, ...extraArgs],
      [],
      cli,
    );
    launcher.forwardStderr();
    await launcher.printed("Ready after");
    return new LauncherCluster(launcher, data, nodes, ports, Math.round(performance.now() - startedMs));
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
    return join(this.#data, `node-${node}`);
  }

  /** Returns the total CPU time of all nodes since they started, in seconds. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.processIds());
  }

  async stop(): Promise<void> {
    await this.#launcher.signal("SIGINT");
  }
}

/** Runs `use` with a three-node cluster in a temporary directory. `extraArgs` are passed to `sherd start`. */
export async function withCluster(
  extraArgs: readonly string[],
  use: (cluster: LauncherCluster, data: string) => Promise<void>,
): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), "sherd-bench-"));
  try {
    const cluster = await LauncherCluster.start(join(data, "sherd"), { extraArgs });
    try {
      await use(cluster, data);
    } finally {
      await cluster.stop();
    }
  } finally {
    rmSync(data, { recursive: true });
  }
}
