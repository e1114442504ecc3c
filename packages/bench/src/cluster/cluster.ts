import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { cpuSecondsOf } from "../machine.ts";
import { freeOffset } from "../ports.ts";

const CLI = fileURLToPath(import.meta.resolve("sherd/package.json")).replace("package.json", "bin/sherd.cjs");
const PORTS = { resp: 26_379, cluster: 27_379, grpc: 27_000, peer: 27_100, http: 27_080 };
/** All ports on which a three-node cluster listens. */
export const CLUSTER_PORTS: readonly number[] = Object.values(PORTS).flatMap((port) => [port, port + 1, port + 2]);
const NODES = 3;

export interface ClusterOptions {
  /** The number of nodes. The default is 3. */
  readonly nodes?: number;
  /** The path of another build's `bin/sherd.cjs`. */
  readonly cli?: string;
  /** Added to every port, so that two clusters can run side by side. */
  readonly portOffset?: number;
  /** Additional arguments for `sherd start`. */
  readonly extraArgs?: readonly string[];
}

/** A cluster launched with `sherd start`, on ports that are reserved for benchmarks. */
export class Cluster {
  readonly clusterPort: number;
  readonly respPort: number;
  readonly readyMs: number;
  readonly #httpPort: number;
  readonly #launcher: ChildProcess;
  readonly #data: string;
  readonly #nodes: number;

  private constructor(launcher: ChildProcess, data: string, options: ClusterOptions, readyMs: number) {
    const offset = options.portOffset ?? 0;
    this.clusterPort = PORTS.cluster + offset;
    this.respPort = PORTS.resp + offset;
    this.#httpPort = PORTS.http + offset;
    this.#launcher = launcher;
    this.#data = data;
    this.#nodes = options.nodes ?? NODES;
    this.readyMs = readyMs;
  }

  static async start(data: string, options: ClusterOptions = {}): Promise<Cluster> {
    const began = performance.now();
    const offset = options.portOffset ?? 0;
    const ports = Object.entries(PORTS).flatMap(([name, port]) => [`--${name}-port`, String(port + offset)]);
    const launcher = spawn(
      process.execPath,
      [
        options.cli ?? CLI,
        "start",
        "--data",
        data,
        "--nodes",
        String(options.nodes ?? NODES),
        ...ports,
        ...(options.extraArgs ?? []),
      ],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    for await (const line of createInterface({ input: launcher.stdout })) {
      if (line.startsWith("Ready")) break;
    }
    if (launcher.exitCode !== null) throw new Error("the cluster did not start");
    launcher.stdout.resume();
    return new Cluster(launcher, data, options, Math.round(performance.now() - began));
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
  async runCli(...args: readonly string[]): Promise<{ readonly code: number | null; readonly output: string }> {
    const child = spawn(process.execPath, [CLI, ...args, "--http-port", String(this.#httpPort)]);
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text) => (output += text));
    const [code] = (await once(child, "close")) as [number | null];
    return { code, output };
  }

  directory(node: number): string {
    return join(this.#data, `node-${node}`);
  }

  /** Returns the total CPU time of all nodes since they started, in seconds. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.processIds());
  }

  async stop(): Promise<void> {
    const ended = once(this.#launcher, "exit");
    this.#launcher.kill("SIGINT");
    await ended;
  }
}

/** Runs `use` with a three-node cluster in a temporary directory. `extraArgs` are passed to `sherd start`. */
export async function withCluster(
  extraArgs: readonly string[],
  use: (cluster: Cluster, data: string) => Promise<void>,
): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), "sherd-bench-"));
  try {
    const cluster = await Cluster.start(join(data, "sherd"), {
      portOffset: await freeOffset(CLUSTER_PORTS),
      extraArgs,
    });
    try {
      await use(cluster, data);
    } finally {
      await cluster.stop();
    }
  } finally {
    rmSync(data, { recursive: true });
  }
}
