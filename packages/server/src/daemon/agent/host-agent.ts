import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterFileNode, formatClusterFile, type Labels } from "../../planning/cluster-file.ts";
import { type DirectoryLock, lockDirectory } from "../../platform/disk/index.ts";
import { usingDirectory } from "../data-directory.ts";
import { ensureDirectory } from "../durable-file.ts";
import { dataPaths } from "../identity.ts";
import { WATCH_MS } from "../limits.ts";
import { checkPortsFree } from "../ports.ts";
import type { SupervisionLimits } from "../supervision.ts";
import { VERSION } from "../version.ts";
import { HostedNode } from "./hosted-node.ts";
import { type DesiredState, Location } from "./location.ts";
import {
  type AgentCalls,
  type HostReport,
  LOG_BYTES_SHOWN_MAX,
  NODES_PER_HOST_MAX,
  type NodeRef,
  type NodeReport,
  removalBlocker,
} from "./protocol.ts";
import { readTail } from "./tail.ts";

export interface HostAgentOptions {
  readonly storage: string;
  /** The program and leading arguments that run a node. The agent appends the options of `sherd node`. */
  readonly nodeCommand: readonly [program: string, ...args: string[]];
  /** Returns a node's environment, given the number of nodes on this host, and the node's join token and labels. */
  readonly environment: (nodes: number, token: string | undefined, labels: Labels) => NodeJS.ProcessEnv;
  /** The agent's settings, which apply to all its nodes. */
  readonly labels?: Labels;
  /** Throws if a node that advertises `host` would reject the agent's settings. */
  readonly checkSettings: (host: string) => Promise<void>;
  /** Prints one line of the agent's output. */
  readonly print: (line: string) => void;
  readonly limits?: SupervisionLimits;
}

interface Hosted {
  readonly location: Location;
  readonly nodes: Map<string, HostedNode>;
}

/** Manages the nodes of all clusters on this host. `AgentCalls` documents the request methods. */
export class HostAgent {
  readonly #options: HostAgentOptions;
  readonly #lock: DirectoryLock;
  readonly #id = randomBytes(8).toString("hex");
  readonly #hosted = new Map<string, Hosted>();
  readonly #watch: NodeJS.Timeout;

  /** Locks the storage directory and loads its locations. Call `startDesired` to start the nodes. */
  static async open(options: HostAgentOptions): Promise<HostAgent> {
    const { storage } = options;
    return usingDirectory(storage, async () => {
      ensureDirectory(storage);
      const lock = await lockDirectory(storage);
      try {
        return new HostAgent(options, lock, Location.all(storage));
      } catch (error) {
        await lock.release();
        throw error;
      }
    });
  }

  private constructor(options: HostAgentOptions, lock: DirectoryLock, locations: readonly Location[]) {
    this.#options = options;
    this.#lock = lock;
    for (const location of locations) this.#host(location);
    this.#watch = setInterval(() => {
      for (const node of this.#all()) void node.watch();
    }, WATCH_MS);
  }

  async list(): Promise<HostReport> {
    await Promise.all(this.#all().map((node) => node.refresh()));
    const clusters = [...this.#hosted.values()].map(({ location, nodes }) => ({
      location: location.name,
      file: location.file,
      nodes: [...nodes.values()].map((node) => node.report()),
    }));
    return { id: this.#id, version: VERSION, labels: this.#options.labels ?? {}, clusters };
  }

  async add({ location: name, file, nodes }: AgentCalls["add"]["request"]): Promise<{ made: boolean }> {
    const own = file.nodes.filter((node) => nodes.includes(node.name));
    if (own.length !== nodes.length) {
      throw new SherdError("SHERD_MACHINE_REFUSED", "The cluster file must list each requested node exactly once.");
    }
    const there = this.#hosted.get(name)?.location;
    if (there !== undefined) {
      if (there.file !== undefined && formatClusterFile(there.file) === formatClusterFile(file)) {
        if (own.every((node) => there.nodes.some(({ name: known }) => known === node.name))) return { made: false };
      }
      throw new SherdError("SHERD_LOCATION_TAKEN", `Another cluster is in ${join(this.#options.storage, name)}.`);
    }
    await this.#checkCanStart(own);
    await this.#onDisk(() => this.#host(Location.create(this.#options.storage, name, file, own)));
    return { made: true };
  }

  async join({ location: name, node, joining }: AgentCalls["join"]["request"]): Promise<{ made: boolean }> {
    const known = this.#hosted.get(name)?.location.nodes.find((one) => one.name === node.name);
    if (known !== undefined) {
      if (isDeepStrictEqual(known, node)) return { made: false };
      throw new SherdError(
        "SHERD_LOCATION_TAKEN",
        `${name}/${node.name} already exists on this host with other addresses.`,
      );
    }
    await this.#checkCanStart([node]);
    await this.#onDisk(() => {
      const hosted = this.#hosted.get(name) ?? this.#host(Location.create(this.#options.storage, name, undefined, []));
      hosted.location.place(node, joining);
      this.#hostNode(hosted, node);
    });
    return { made: true };
  }

  async readdress({ location: name, nodes }: AgentCalls["readdress"]["request"]): Promise<object> {
    const { location, nodes: here } = this.#find(name);
    const own = new Map(location.nodes.map((node) => [node.name, node.host]));
    const moved = nodes.filter((node) => own.has(node.name) && own.get(node.name) !== node.host);
    for (const host of new Set(moved.map((node) => node.host))) await this.#options.checkSettings(host);
    for (const node of moved) {
      const hosted = here.get(node.name);
      await hosted?.poll();
      if (hosted?.running !== true) continue;
      throw new SherdError(
        "SHERD_MACHINE_REFUSED",
        `${name}/${node.name} is running, so it cannot move to ${node.host}.`,
      );
    }
    await this.#onDisk(() => location.readdress(nodes));
    return {};
  }

  async remove({ location: name, name: one, data }: AgentCalls["remove"]["request"]): Promise<object> {
    const { location, nodes } = this.#find(name);
    const leaving = one === undefined ? [...nodes.values()] : [this.#node({ location: name, name: one }).node];
    await Promise.all(leaving.map((node) => node.poll()));
    for (const node of leaving) {
      const report = node.report();
      const why = removalBlocker(report, data);
      if (why !== undefined) throw new SherdError("SHERD_LOCATION_KEPT", `${name}/${report.name} ${why}.`);
    }
    await this.#onDisk(() => {
      if (leaving.length < nodes.size) {
        location.removeNode(one as string);
        nodes.delete(one as string);
      } else {
        location.remove();
        this.#hosted.delete(name);
      }
    });
    return {};
  }

  start(nodeRef: NodeRef): Promise<NodeReport> {
    return this.#transition(nodeRef, "running", (node) => node.start());
  }

  stop(nodeRef: NodeRef): Promise<NodeReport> {
    return this.#transition(nodeRef, "stopped", (node) => node.stop());
  }

  kill(nodeRef: NodeRef): Promise<NodeReport> {
    return this.#transition(nodeRef, "stopped", (node) => node.kill());
  }

  async logs(nodeRef: NodeRef): Promise<{ text: string }> {
    const { location } = this.#node(nodeRef);
    const log = join(dataPaths(join(location.data, nodeRef.name)).logs, "node.log");
    const output = location.outputOf(nodeRef.name);
    return { text: readTail(log, LOG_BYTES_SHOWN_MAX) + readTail(output, LOG_BYTES_SHOWN_MAX) };
  }

  /**
   * Stops all nodes without changing their desired state, so the next agent starts them again. Returns the number of
   * nodes that were running.
   */
  async stopAll(): Promise<number> {
    const { running } = this;
    // A node without a process is stopped too, because its restart may be pending.
    await Promise.all(this.#all().map((node) => node.stop()));
    return running;
  }

  /** Releases the storage directory. Running nodes keep running. */
  async close(): Promise<void> {
    clearInterval(this.#watch);
    await Promise.all(this.#all().map((node) => node.release()));
    await this.#lock.release();
  }

  /** The number of nodes that have a process. */
  get running(): number {
    return this.#all().filter((node) => node.running).length;
  }

  /** The data directories of all nodes on this host. */
  get directories(): string[] {
    return [...this.#hosted.values()].flatMap(({ location, nodes }) =>
      [...nodes.keys()].map((name) => join(location.data, name)),
    );
  }

  /** Adopts the nodes that are running, and starts the others whose desired state is "running". */
  async startDesired(): Promise<void> {
    const desired = [...this.#hosted.values()].flatMap(({ location, nodes }) =>
      [...nodes].filter(([name]) => location.desiredStateOf(name) === "running").map(([, node]) => node),
    );
    await Promise.all(desired.map((node) => node.start()));
  }

  #all(): HostedNode[] {
    return [...this.#hosted.values()].flatMap(({ nodes }) => [...nodes.values()]);
  }

  /** Throws if the new nodes could not start, because of the node limit, the settings or a port in use. */
  async #checkCanStart(nodes: readonly ClusterFileNode[]): Promise<void> {
    const { length } = this.#all();
    if (length + nodes.length > NODES_PER_HOST_MAX) {
      const detail = `This host has ${length} nodes, and the limit is ${NODES_PER_HOST_MAX}.`;
      throw new SherdError("SHERD_MACHINE_REFUSED", detail);
    }
    for (const host of new Set(nodes.map((node) => node.host))) await this.#options.checkSettings(host);
    await checkPortsFree({ nodes });
  }

  #host(location: Location): Hosted {
    const hosted = { location, nodes: new Map<string, HostedNode>() };
    this.#hosted.set(location.name, hosted);
    for (const node of location.nodes) this.#hostNode(hosted, node);
    return hosted;
  }

  #hostNode({ location, nodes }: Hosted, node: ClusterFileNode): void {
    const { nodeCommand, environment, print, limits, labels } = this.#options;
    const { name } = node;
    const hosted = new HostedNode({
      label: `${location.name}/${name}`,
      node: () => location.nodeOf(name),
      directory: join(location.data, name),
      output: location.outputOf(name),
      command: () => [...nodeCommand, ...location.settingsOf(name).args, "--supervised", "--patient"],
      environment: () => environment(this.#all().length, location.settingsOf(name).token, location.labels(labels)),
      print,
      limits,
    });
    nodes.set(name, hosted);
  }

  async #transition(
    nodeRef: NodeRef,
    wish: DesiredState,
    act: (node: HostedNode) => Promise<void>,
  ): Promise<NodeReport> {
    const { location, node } = this.#node(nodeRef);
    await this.#onDisk(() => location.setDesiredState(nodeRef.name, wish));
    await act(node);
    return node.report();
  }

  #node({ location: name, name: nodeName }: NodeRef): { location: Location; node: HostedNode } {
    const { location, nodes } = this.#find(name);
    const node = nodes.get(nodeName);
    if (node !== undefined) return { location, node };
    throw new SherdError("SHERD_MACHINE_NO_NODE", `This host has no node ${name}/${nodeName}.`);
  }

  #find(name: string): Hosted {
    const hosted = this.#hosted.get(name);
    if (hosted !== undefined) return hosted;
    throw new SherdError("SHERD_MACHINE_NO_NODE", `This host has no cluster named ${name}.`);
  }

  #onDisk<T>(action: () => T): Promise<T> {
    return usingDirectory(this.#options.storage, action);
  }
}
