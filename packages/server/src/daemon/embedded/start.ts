import type { Worker } from "node:worker_threads";
import { type ErrorCode, errorCatalogue, SherdError } from "../../core/base/index.ts";
import type { NodeStatus } from "../../core/node/index.ts";
import { startThread } from "../../platform/thread.ts";
import {
  type ClusterFile,
  type ClusterFileNode,
  nodeOfFile,
  PORT_NAMES,
  type PortName,
  readClusterFile,
} from "../cluster-file.ts";
import { THREAD_END_MS_MAX } from "../limits.ts";
import { type LocalCluster, openLocalCluster } from "../local-cluster.ts";
import { nodeOptions } from "../node-options.ts";
import { ANY_PORT, withFreePorts } from "../ports.ts";
import { checkSettings, type SettingValues } from "../settings/index.ts";
import { EXIT_FAILED } from "../supervision.ts";
import { within } from "../within.ts";
import type { Failure, FromWorker, ToWorker, WorkerData } from "./messages.ts";

/** Between the picking of a free port and the node's listening, another process may take it. Then others are picked. */
const FREE_PORTS_ATTEMPTS_MAX = 4;

/**
 * The settings of `sherd node` (docs/run/configuration.md), by the names that they have in a file. The environment and files
 * are not looked at. `data` is needed; without `cluster`, the node is a cluster of its own, made at its first start.
 * A port of 0 picks a free one. Without `cluster`, `respPort: 0` also picks the ports that are not given.
 */
export interface EmbeddedOptions extends SettingValues {
  /** Of the cluster that is made, when there is no `cluster`. */
  readonly shards?: number;
  /**
   * The node ended by itself: its disk failed, another node refused it, or it met a defect. What it acknowledged is on
   * the disk; a new start recovers it. Without this, `ended` rejects, and a program that does not look at it ends.
   */
  readonly onFatal?: (error: Error) => void;
}

/** A node that runs in this program. */
export interface EmbeddedNode {
  readonly name: string;
  readonly host: string;
  /** Any Redis client; `clusterPort` redirects as Redis Cluster does. */
  readonly respPort: number;
  readonly clusterPort: number;
  readonly grpcPort: number;
  /** Health, status and metrics. */
  readonly httpPort: number;
  /** Every shard has a leader. Rejects when the node ends before that. */
  readonly ready: Promise<void>;
  /** Resolves after `close`; rejects when the node ended by itself. */
  readonly ended: Promise<void>;
  /** What `/status` shows of the node. Rejects when the node has ended. */
  status(): Promise<NodeStatus>;
  /**
   * Gives leaderships away (for at most 3 s), closes and resolves when nothing is left of the node. Rejects with the
   * error if it failed instead.
   */
  close(): Promise<void>;
}

/**
 * Starts a node in a thread of this program; resolves when its ports are open. Rejects with a `SherdError`
 * (`SHERD_CONFIG_INVALID`, `SHERD_ADDRESS_IN_USE`, `SHERD_DATA_IN_USE`, `SHERD_STORE_DAMAGED`, ...), and then nothing is
 * left of it.
 */
export async function startNode(options: EmbeddedOptions): Promise<EmbeddedNode> {
  if (typeof options !== "object" || options === null) {
    throw new SherdError("SHERD_CONFIG_INVALID", 'startNode wants its options, such as { data: "./data" }.');
  }
  const { onFatal, ...given } = options;
  const settings = checkSettings(given);
  if (settings.data === undefined) {
    throw new SherdError("SHERD_CONFIG_INVALID", "data is not set: the directory in which the node keeps everything.");
  }
  const picksPorts = PORT_NAMES.some((which) => settings[which] === ANY_PORT);
  for (let attempt = 1; ; attempt += 1) {
    try {
      if (settings.cluster === undefined) return await startAlone(settings, settings.data, onFatal);
      return await startInCluster(settings, settings.cluster, onFatal);
    } catch (error) {
      const isTaken = error instanceof SherdError && error.code === "SHERD_ADDRESS_IN_USE";
      if (!picksPorts || !isTaken || attempt === FREE_PORTS_ATTEMPTS_MAX) throw error;
    }
  }
}

async function startInCluster(
  settings: SettingValues,
  path: string,
  onFatal: EmbeddedOptions["onFatal"],
): Promise<EmbeddedNode> {
  const { name } = settings;
  if (name === undefined) {
    throw new SherdError("SHERD_CONFIG_INVALID", "name is not set: which node of the cluster file this is.");
  }
  const file = readClusterFile(path);
  const inFile = nodeOfFile(file, name, path);
  const asked = { host: settings.host ?? inFile.host, ...portsOf((which) => settings[which] ?? inFile[which]) };
  const [addresses] = await withFreePorts([asked], settings.listen);
  return ThreadNode.start({ ...settings, ...addresses, name }, file, onFatal);
}

async function startAlone(
  settings: SettingValues,
  data: string,
  onFatal: EmbeddedOptions["onFatal"],
): Promise<EmbeddedNode> {
  // Whatever the settings forbid together is found before anything is opened; from then on the node holds the lock.
  nodeOptions(settings, true);
  const alone = await openAlone(settings, data);
  const node = alone.file.nodes[0] as ClusterFileNode;
  const named = { ...settings, ...portsOf((which) => node[which]), cluster: alone.path, name: node.name };
  return ThreadNode.start(named, alone.file, onFatal, alone);
}

const portsOf = (port: (which: PortName) => number): Record<PortName, number> =>
  Object.fromEntries(PORT_NAMES.map((which) => [which, port(which)])) as Record<PortName, number>;

async function openAlone(settings: SettingValues, data: string): Promise<LocalCluster> {
  const { host, listen, shards } = settings;
  const ports = settings.respPort === ANY_PORT ? portsOf((which) => settings[which] ?? ANY_PORT) : settings;
  const cluster = await openLocalCluster({ data, nodes: 1, shards, host, listen, ports });
  try {
    await cluster.save();
  } catch (error) {
    await cluster.release();
    throw error;
  }
  return cluster;
}

function errorOf({ code, text, stack }: Failure): Error {
  if (code !== undefined && code in errorCatalogue) return new SherdError(code as ErrorCode, text);
  const error = new Error(text);
  if (stack !== undefined) error.stack = stack;
  return error;
}

interface Promised<T> {
  readonly promise: Promise<T>;
  resolve(value: T): void;
  reject(error: Error): void;
}

function promised<T>(): Promised<T> {
  let settle: Pick<Promised<T>, "resolve" | "reject"> | undefined;
  const promise = new Promise<T>((resolve, reject) => {
    settle = { resolve, reject };
  });
  return { promise, ...(settle as Pick<Promised<T>, "resolve" | "reject">) };
}

/** Whoever waits is told; nobody has to. */
const unheard = (promise: Promise<unknown>): void => void promise.catch(() => {});

class ThreadNode implements EmbeddedNode {
  readonly name: string;
  readonly host: string;
  readonly respPort: number;
  readonly clusterPort: number;
  readonly grpcPort: number;
  readonly httpPort: number;
  readonly #worker: Worker;
  readonly #listening: Promised<void> = promised();
  readonly #ready: Promised<void> = promised();
  readonly #ended: Promised<void> = promised();
  readonly #asked: Map<number, Promised<NodeStatus>> = new Map();
  readonly #onFatal: ((error: Error) => void) | undefined;
  readonly #cluster: LocalCluster | undefined;
  #question = 0;
  #failure: Error | undefined;
  #listens = false;
  #stopping = false;
  #over = false;
  /** Runs from the node's last words until its thread has ended. */
  #endLate: NodeJS.Timeout | undefined;

  static async start(
    settings: SettingValues & { readonly name: string },
    file: ClusterFile,
    onFatal: EmbeddedOptions["onFatal"],
    cluster?: LocalCluster,
  ): Promise<EmbeddedNode> {
    const node = new ThreadNode(settings, file, onFatal, cluster);
    await node.#listening.promise;
    return node;
  }

  private constructor(
    settings: SettingValues & { readonly name: string },
    file: ClusterFile,
    onFatal: EmbeddedOptions["onFatal"],
    cluster: LocalCluster | undefined,
  ) {
    const inFile = nodeOfFile(file, settings.name, settings.cluster ?? "The cluster");
    this.name = settings.name;
    this.host = settings.host ?? inFile.host;
    this.respPort = settings.respPort ?? inFile.respPort;
    this.clusterPort = settings.clusterPort ?? inFile.clusterPort;
    this.grpcPort = settings.grpcPort ?? inFile.grpcPort;
    this.httpPort = settings.httpPort ?? inFile.httpPort;
    this.#onFatal = onFatal;
    this.#cluster = cluster;
    unheard(this.#ready.promise);
    const workerData: WorkerData = { options: nodeOptions(settings, true) };
    this.#worker = startThread(new URL("worker.js", import.meta.url), { workerData, name: `sherd ${settings.name}` });
    this.#worker.on("message", (message: FromWorker) => this.#heard(message));
    // What the node itself did not catch: it could not be loaded, or has no memory.
    this.#worker.on("error", (error) => {
      this.#failure ??= error;
    });
    this.#worker.on("exit", (code) => void this.#exited(code));
  }

  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  status(): Promise<NodeStatus> {
    if (this.#over) return Promise.reject(this.#gone());
    this.#question += 1;
    const answer = promised<NodeStatus>();
    this.#asked.set(this.#question, answer);
    this.#tell({ kind: "status", id: this.#question });
    return answer.promise;
  }

  close(): Promise<void> {
    if (!this.#stopping) {
      this.#stopping = true;
      this.#tell({ kind: "stop", handOver: true });
    }
    return this.#ended.promise;
  }

  #tell(message: ToWorker): void {
    this.#worker.postMessage(message);
  }

  #heard(message: FromWorker): void {
    switch (message.kind) {
      case "listening":
        this.#listens = true;
        this.#listening.resolve();
        break;
      case "ready":
        this.#ready.resolve();
        break;
      case "status":
        this.#asked.get(message.id)?.resolve(message.status);
        this.#asked.delete(message.id);
        break;
      case "failed":
        this.#failure ??= errorOf(message.failure);
        this.#endLate ??= setTimeout(() => this.#leaveBehind(), THREAD_END_MS_MAX);
        break;
      default:
        break;
    }
  }

  #gone(): Error {
    return this.#failure ?? new SherdError("SHERD_NODE_FAILED", `The node ${this.name} has been closed.`);
  }

  /**
   * The thread has taken its last step, and does not end: it waits for a disk that hangs. The program hears why the node
   * ended all the same, and need not wait for it.
   */
  #leaveBehind(): void {
    this.#worker.unref();
    void this.#exited(EXIT_FAILED);
  }

  async #exited(code: number): Promise<void> {
    if (this.#over) return;
    this.#over = true;
    clearTimeout(this.#endLate);
    if (code !== 0) this.#failure ??= new SherdError("SHERD_NODE_FAILED", `The node's thread ended with code ${code}.`);
    const gone = this.#gone();
    // Before the start is known to have failed: the caller may try again at once.
    if (this.#cluster !== undefined) await within(THREAD_END_MS_MAX, this.#cluster.release());
    this.#listening.reject(gone);
    this.#ready.reject(gone);
    for (const answer of this.#asked.values()) answer.reject(gone);
    this.#asked.clear();
    // Who waits for the start hears of it there.
    if (!this.#listens || this.#onFatal !== undefined) unheard(this.#ended.promise);
    if (this.#failure === undefined) {
      this.#ended.resolve();
      return;
    }
    this.#ended.reject(this.#failure);
    if (this.#listens) this.#onFatal?.(this.#failure);
  }
}
