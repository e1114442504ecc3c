import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { SherdError } from "../../core/base/index.ts";
import {
  type ClusterFile,
  type ClusterFileNode,
  describeIssues,
  formatClusterFile,
  type Labels,
  nodeSchema,
  readClusterFile,
} from "../../planning/cluster-file.ts";
import { grantBootstrapPermit } from "../bootstrap-permit.ts";
import { ensureDirectory, renameDurably, writePrivateFile } from "../durable-file.ts";
import { socketText } from "../ports.ts";

const CLUSTER_FILE = "cluster.json";
const NODES_FILE = "machine.json";
const FORMAT = 1;
/** The directory holds all values and password hashes, so other users of the host must not read it. */
const PRIVATE = 0o700;
/** The prefix of a directory that is being created or deleted. A valid location name cannot start with it. */
const UNFINISHED = ".unfinished-";

/** The desired state of a node. */
export type DesiredState = "running" | "stopped";

/** How a node joins an existing cluster. */
export interface Joining {
  /** The peer address of one of the cluster's nodes, as `host:port`. */
  readonly join: string;
  /** The token for the first start. Undefined if the node has a certificate. */
  readonly token?: string | undefined;
}

/** The entry of a node in `machine.json`. */
interface NodeEntry {
  readonly node: ClusterFileNode;
  readonly wish: DesiredState;
  /** Undefined if the node is listed in the cluster file. */
  readonly joining?: Joining | undefined;
}

const entrySchema: z.ZodType<NodeEntry> = z.object({
  node: nodeSchema,
  wish: z.enum(["running", "stopped"]),
  joining: z.object({ join: z.string(), token: z.string().optional() }).optional(),
});
const nodesSchema: z.ZodType<{ readonly nodes: readonly NodeEntry[] }> = z.object({
  format: z.literal(FORMAT),
  nodes: z.array(entrySchema),
});

/** A subdirectory of the storage directory, which holds this host's part of one cluster. */
export class Location {
  readonly name: string;
  readonly #path: string;
  #file: ClusterFile | undefined;
  #placed: Map<string, NodeEntry>;

  private constructor(storage: string, name: string, file: ClusterFile | undefined, placed: readonly NodeEntry[]) {
    this.name = name;
    this.#file = file;
    this.#path = join(storage, name);
    this.#placed = new Map(placed.map((one) => [one.node.name, one]));
  }

  /** Loads all locations, and deletes the directories that a previous agent left half created or half deleted. */
  static all(storage: string): Location[] {
    const found: Location[] = [];
    for (const name of readdirSync(storage)) {
      if (name.startsWith(UNFINISHED)) rmSync(join(storage, name), { recursive: true });
      else if (existsSync(join(storage, name, NODES_FILE))) found.push(Location.#read(storage, name));
    }
    return found;
  }

  static #read(storage: string, name: string): Location {
    const path = join(storage, name, NODES_FILE);
    let json: unknown;
    try {
      json = JSON.parse(readFileSync(path, "utf8"));
    } catch (cause) {
      throw new SherdError("SHERD_CONFIG_INVALID", `${path}: ${(cause as Error).message}.`, { cause });
    }
    const read = nodesSchema.safeParse(json);
    if (!read.success) throw new SherdError("SHERD_CONFIG_INVALID", `${path}: ${describeIssues(read.error)}.`);
    const clusterFile = join(storage, name, CLUSTER_FILE);
    if (!existsSync(clusterFile)) return new Location(storage, name, undefined, read.data.nodes);
    const { begun, ...file } = readClusterFile(clusterFile);
    if (begun === undefined) writeClusterFile(join(storage, name), file);
    return new Location(storage, name, file, read.data.nodes);
  }

  /** Creates the directory atomically. Throws SHERD_LOCATION_TAKEN if the name already exists. */
  static create(
    storage: string,
    name: string,
    file: ClusterFile | undefined,
    nodes: readonly ClusterFileNode[],
  ): Location {
    const placed = nodes.map((node) => ({ node, wish: "stopped" as const }));
    const made = new Location(storage, name, file, placed);
    if (existsSync(made.#path)) {
      throw new SherdError("SHERD_LOCATION_TAKEN", `${made.#path} already exists and does not belong to this cluster.`);
    }
    const unfinished = join(storage, UNFINISHED + name);
    // A failed attempt may have left this directory, for example because the disk was full.
    rmSync(unfinished, { recursive: true, force: true });
    mkdirSync(unfinished, { mode: PRIVATE });
    writeNodes(unfinished, placed);
    ensureDirectory(join(unfinished, "data"));
    if (file !== undefined) {
      writeClusterFile(unfinished, file);
      grantBootstrapPermit(join(unfinished, "data"), file);
    }
    renameDurably(unfinished, made.#path);
    return made;
  }

  /** The cluster file. Undefined if all nodes on this host joined an existing cluster. */
  get file(): ClusterFile | undefined {
    return this.#file;
  }

  /** The parent of the nodes' data directories. */
  get data(): string {
    return join(this.#path, "data");
  }

  get nodes(): readonly ClusterFileNode[] {
    return [...this.#placed.values()].map(({ node }) => node);
  }

  /** Returns the labels that all nodes here share. `settings` override them. The machine's name follows a new address. */
  labels(settings: Labels = {}): Labels {
    const { nodes } = this;
    return {
      machine: settings.machine ?? nodes.map(({ host }) => host).sort()[0],
      zone: settings.zone ?? nodes.find(({ zone }) => zone !== undefined)?.zone,
    };
  }

  /** Returns the file for a node's standard error, which has the messages that miss the diagnostic log. */
  outputOf(node: string): string {
    return join(this.#path, `${node}.err`);
  }

  /** Returns the options for `sherd node`. The token is separate, because it must not appear in the process list. */
  settingsOf(name: string): { readonly args: readonly string[]; readonly token: string | undefined } {
    const { node, joining } = this.#find(name);
    const args = ["--name", name, "--data", this.data];
    if (joining === undefined)
      return { args: ["--cluster", join(this.#path, CLUSTER_FILE), ...args], token: undefined };
    const { host, respPort, clusterPort, grpcPort, peerPort, httpPort } = node;
    const ports = { respPort, clusterPort, grpcPort, peerPort, httpPort };
    const addresses = Object.entries(ports).flatMap(([which, port]) => [
      `--${which.replace("Port", "-port")}`,
      `${port}`,
    ]);
    return { args: ["--join", joining.join, ...args, "--host", host, ...addresses], token: joining.token };
  }

  nodeOf(name: string): ClusterFileNode {
    return this.#find(name).node;
  }

  desiredStateOf(name: string): DesiredState {
    return this.#find(name).wish;
  }

  /** Durably sets the desired state of a node. */
  setDesiredState(name: string, wish: DesiredState): void {
    const placed = this.#find(name);
    if (placed.wish !== wish) this.#change(name, { ...placed, wish });
  }

  /** Adds a node that joins the cluster at its first start. */
  place(node: ClusterFileNode, joining: Joining): void {
    this.#change(node.name, { node, wish: "stopped", joining });
  }

  /** Sets the hosts that the given nodes advertise from their next start on. Other nodes are unchanged. */
  readdress(nodes: readonly ClusterFileNode[]): void {
    const hosts = new Map(nodes.map(({ name, host }) => [name, host]));
    const moved = (node: ClusterFileNode): ClusterFileNode => ({ ...node, host: hosts.get(node.name) ?? node.host });
    const file = this.#file && { ...this.#file, nodes: this.#file.nodes.map(moved) };
    if (file !== undefined) writeClusterFile(this.#path, file);
    const placed = [...this.#placed.values()].map(({ node, joining, ...rest }): NodeEntry => {
      // If this host's nodes knew only each other's new addresses, they would not find the rest of the cluster.
      const other = nodes.find(({ name }) => !this.#placed.has(name)) ?? nodes.find(({ name }) => name !== node.name);
      const join = other && socketText(other.host, other.peerPort);
      return { ...rest, node: moved(node), ...(joining && { joining: { ...joining, join: join ?? joining.join } }) };
    });
    writeNodes(this.#path, placed);
    this.#file = file;
    this.#placed = new Map(placed.map((one) => [one.node.name, one]));
  }

  /** Removes a node and deletes its data. */
  removeNode(name: string): void {
    this.#change(name, undefined);
    rmSync(join(this.data, name), { recursive: true, force: true });
    rmSync(this.outputOf(name), { force: true });
  }

  /** Deletes the location and all its data. */
  remove(): void {
    const unfinished = join(this.#path, "..", UNFINISHED + this.name);
    renameSync(this.#path, unfinished);
    rmSync(unfinished, { recursive: true });
  }

  #find(name: string): NodeEntry {
    const placed = this.#placed.get(name);
    if (placed !== undefined) return placed;
    throw new SherdError("SHERD_MACHINE_NO_NODE", `This host has no node ${this.name}/${name}.`);
  }

  #change(name: string, placed: NodeEntry | undefined): void {
    const others = [...this.#placed.values()].filter(({ node }) => node.name !== name);
    writeNodes(this.#path, placed === undefined ? others : [...others, placed]);
    if (placed === undefined) this.#placed.delete(name);
    else this.#placed.set(name, placed);
  }
}

/** Only the copy on disk says `begun`. An older agent writes no permit, so a file that is passed on to it must not need one. */
function writeClusterFile(path: string, file: ClusterFile): void {
  writePrivateFile(join(path, CLUSTER_FILE), formatClusterFile({ ...file, begun: true }));
}

function writeNodes(path: string, nodes: readonly NodeEntry[]): void {
  writePrivateFile(join(path, NODES_FILE), `${JSON.stringify({ format: FORMAT, nodes }, undefined, 2)}\n`);
}
