import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "./ports.ts";
import { type ExitStatus, permit, SherdProcess } from "./sherd-process.ts";

/** A node's entry in a cluster file. */
export interface NodeSpec {
  readonly name: string;
  readonly host: string;
  readonly respPort: number;
  readonly clusterPort: number;
  readonly grpcPort: number;
  readonly peerPort: number;
  readonly httpPort: number;
}

/** The contents of the file that `sherd node --cluster` reads. The node validates the file. */
export interface ClusterSpec {
  readonly cluster: string;
  readonly preset?: "redis" | undefined;
  readonly shards: number;
  readonly replicas: number;
  readonly nodes: readonly NodeSpec[];
  /** With this, an empty node bootstraps only after `permit`. */
  readonly begun?: true | undefined;
}

export interface ProcessClusterOptions {
  readonly nodes?: number;
  readonly preset?: "redis" | undefined;
  /** The default is 5, or with a preset the fewest that give every node a replica. */
  readonly shards?: number;
  readonly replicas?: number;
  /** The host of each node. The default is 127.0.0.1 for all. */
  readonly hosts?: readonly string[];
  /** The directory for the cluster file and the data. The default is a temporary directory, which `dispose` removes. */
  readonly directory?: string | undefined;
  /** Returns the parent of a node's data directory. By default it is inside the cluster's directory. */
  readonly data?: (name: string) => string;
  /** Returns additional arguments for every start of a node. */
  readonly args?: (name: string) => readonly string[];
  /** Returns a wrapper command for a node's process. See `SherdProcess`. */
  readonly runner?: (name: string) => readonly string[];
  /** Returns the `sherd` executable for a node's next start, or undefined for the current build. */
  readonly cli?: (name: string) => string | undefined;
}

/**
 * A cluster of real `sherd node` processes on free ports. A node that exits stays down until the caller starts it
 * again. The cluster's creator must call `dispose`.
 */
export class ProcessCluster {
  readonly directory: string;
  readonly clusterFile: string;
  file: ClusterSpec;
  readonly #options: ProcessClusterOptions;
  readonly #processes = new Map<string, SherdProcess>();

  constructor(file: ClusterSpec, options: ProcessClusterOptions = {}) {
    this.directory = options.directory ?? mkdtempSync(join(tmpdir(), "sherd-cluster-"));
    mkdirSync(this.directory, { recursive: true });
    this.clusterFile = join(this.directory, "cluster.json");
    this.#options = options;
    this.file = file;
    this.writeFile(file);
  }

  /** Builds the cluster file of a new cluster, with ports that are currently free. */
  static async plan(options: ProcessClusterOptions = {}): Promise<ClusterSpec> {
    const count = options.nodes ?? 3;
    const nodes = await assignPorts(
      Array.from({ length: count }, (_, at) => ({
        name: `node-${at + 1}`,
        host: options.hosts?.[at] ?? "127.0.0.1",
      })),
    );
    const { preset, replicas = Math.min(3, count) } = options;
    return {
      cluster: randomBytes(20).toString("hex"),
      ...(preset !== undefined && { preset }),
      shards: options.shards ?? (preset === undefined ? 5 : Math.ceil(count / replicas)),
      replicas,
      nodes,
    };
  }

  get names(): string[] {
    return this.file.nodes.map((node) => node.name);
  }

  get firstNode(): NodeSpec {
    return this.file.nodes[0] as NodeSpec;
  }

  /** The process id of each node's latest start. */
  get pids(): number[] {
    return this.names.map((name) => this.process(name).pid);
  }

  node(name: string): NodeSpec {
    const node = this.file.nodes.find((candidate) => candidate.name === name);
    if (node === undefined) throw new Error(`there is no node named ${name}`);
    return node;
  }

  process(name: string): SherdProcess {
    const process = this.#processes.get(name);
    if (process === undefined) throw new Error(`${name} was not started`);
    return process;
  }

  isRunning(name: string): boolean {
    return this.#processes.get(name)?.running === true;
  }

  /** Spawns a node without waiting for it to become ready. */
  spawn(name: string, ...args: string[]): SherdProcess {
    if (this.isRunning(name)) throw new Error(`${name} is already running`);
    const common = ["--cluster", this.clusterFile, "--name", name, "--data", this.#parentOf(name), "--supervised"];
    // A non-loopback address requires --insecure. Such addresses are in the test's private network namespaces.
    const open = this.node(name).host.startsWith("127.") ? [] : ["--insecure"];
    const own = this.#options.args?.(name) ?? [];
    const { runner, cli } = this.#options;
    const process = new SherdProcess(["node", ...common, ...open, ...own, ...args], runner?.(name), cli?.(name));
    this.#processes.set(name, process);
    return process;
  }

  /** Runs `sherd permit` for the nodes' directories, as a file of `sherd plan` requires. */
  async permit(): Promise<void> {
    for (const data of new Set(this.names.map((name) => this.#parentOf(name)))) await permit(this.clusterFile, data);
  }

  /** Starts a node, and resolves when it is ready. */
  async start(name: string, ...args: string[]): Promise<void> {
    await this.spawn(name, ...args).ready;
  }

  async startAll(): Promise<void> {
    const begun = this.names.map((name) => this.spawn(name));
    await Promise.all(begun.map((process) => process.ready));
  }

  /** Kills a node with SIGKILL. */
  kill(name: string): Promise<ExitStatus> {
    return this.process(name).signal("SIGKILL");
  }

  /** Kills a node with SIGKILL and spawns it again, without waiting for it to become ready. */
  async restart(name: string): Promise<SherdProcess> {
    await this.kill(name);
    return this.spawn(name);
  }

  async killAll(): Promise<void> {
    await Promise.all(this.names.map((name) => this.kill(name)));
  }

  terminate(name: string): Promise<ExitStatus> {
    return this.process(name).signal("SIGTERM");
  }

  /** Assigns new ports, and optionally new hosts, to all nodes. They take effect at each node's next start. */
  async moveAll(hosts?: readonly string[]): Promise<void> {
    const nodes = await assignPorts(
      this.file.nodes.map((node, at) => ({ name: node.name, host: hosts?.[at] ?? node.host })),
    );
    this.writeFile({ ...this.file, nodes });
  }

  /** Assigns new ports and a new host to one node. They take effect at its next start. */
  async move(name: string, host: string): Promise<void> {
    const [moved] = await assignPorts([{ name, host }]);
    const nodes = this.file.nodes.map((node) => (node.name === name ? (moved as NodeSpec) : node));
    this.writeFile({ ...this.file, nodes });
  }

  writeFile(file: ClusterSpec): void {
    this.file = file;
    // Write one node per line, for readability.
    const nodes = file.nodes.map((node) => `    ${JSON.stringify(node)}`).join(",\n");
    const { nodes: _, ...shape } = file;
    writeFileSync(this.clusterFile, `${JSON.stringify(shape).slice(0, -1)},\n  "nodes": [\n${nodes}\n  ]\n}\n`);
  }

  dataOf(name: string): string {
    return join(this.#parentOf(name), name);
  }

  log(name: string): string {
    try {
      return readFileSync(join(this.dataOf(name), "logs", "node.log"), "utf8");
    } catch (error) {
      return `(${(error as Error).message})`;
    }
  }

  /** Returns the output of a node's latest process. */
  output(name: string): string {
    return this.#processes.get(name)?.output ?? "";
  }

  async killRunning(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((process) => process.signal("SIGKILL")));
  }

  /** Rejects if a node has gone on after an exception that no `FaultyBuild` has planted, so that no test hides a bug. */
  async dispose(): Promise<void> {
    await this.killRunning();
    const exception = this.loggedException();
    if (this.#options.directory === undefined) rmSync(this.directory, { recursive: true, force: true });
    if (exception !== undefined) throw new Error(`a command threw an exception: ${exception}`);
  }

  /** Returns the log line of an exception that no `FaultyBuild` has planted, if a node has one. */
  loggedException(): string | undefined {
    return this.names
      .flatMap((name) => this.log(name).split("\n"))
      .find((line) => line.includes('"code":"SHERD_INTERNAL_ERROR"') && !line.includes("planted mistake"));
  }

  #parentOf(name: string): string {
    return this.#options.data?.(name) ?? join(this.directory, "data");
  }
}

async function assignPorts(nodes: readonly { name: string; host: string }[]): Promise<NodeSpec[]> {
  const ports = await freePorts(nodes.length * 5);
  const next = (): number => ports.pop() as number;
  return nodes.map((node) => ({
    ...node,
    respPort: next(),
    clusterPort: next(),
    grpcPort: next(),
    peerPort: next(),
    httpPort: next(),
  }));
}
