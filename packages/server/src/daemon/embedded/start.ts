import { tmpdir } from "node:os";
import type { Worker } from "node:worker_threads";
import { SherdError } from "../../core/base/index.ts";
import type { NodeStatus } from "../../core/node/index.ts";
import {
  ANY_PORT,
  type ClusterFile,
  type ClusterFileNode,
  nodeOfFile,
  PORT_NAMES,
  type PortName,
  readClusterFile,
} from "../../planning/cluster-file.ts";
import { presetNameOf } from "../../planning/preset.ts";
import { startThread } from "../../platform/thread.ts";
import { joinThreadPool } from "../../platform/thread-pool.ts";
import { usingDirectory } from "../data-directory.ts";
import { type Deferred, deferred, ignoreRejection } from "../deferred.ts";
import { errorOf } from "../failure.ts";
import { THREAD_END_MS_MAX } from "../limits.ts";
import { type LocalCluster, openLocalCluster } from "../local-cluster.ts";
import { nodeOptions } from "../node-options.ts";
import { socketText, withFreePorts } from "../ports.ts";
import { checkSettings } from "../settings/index.ts";
import type { SettingValues } from "../settings/values.ts";
import { EXIT_FAILED } from "../supervision.ts";
import { createTemporaryDirectory, TEMPORARY_NODE_NAME, type TemporaryDirectory } from "../temporary-directory.ts";
import { withTimeout } from "../timeout.ts";
import type { FromWorker, ToWorker, WorkerData } from "./messages.ts";
import { temporaryCluster } from "./temporary.ts";

/** Another process can take a free port before the node listens on it. The start is then retried with other ports. */
const FREE_PORTS_ATTEMPTS_MAX = 4;

/**
 * The settings of `sherd node` (docs/run/configuration.md), under the names used in a configuration file. Environment
 * variables and configuration files are not read.
 *
 * `data` or `temporary` is required. Without `cluster`, the node forms a single-node cluster, which is created at its first start. A
 * port of 0 picks a free port. Without `cluster`, `respPort: 0` also picks free ports for those that are not set.
 */
export interface EmbeddedOptions extends Omit<SettingValues, "proxyPort"> {
  /**
   * Starts a node for tests. It listens on free loopback ports, never syncs, and removes its
   * files when it stops. It cannot be combined with `data`, or with the settings for joining a cluster.
   */
  readonly temporary?: boolean;
  /** The number of shards of the single-node cluster that is created if `cluster` is not set. */
  readonly shards?: number;
  /** Whether clients see that cluster as one Redis, which is the default, or as a Redis Cluster. Existing data keeps its preset. */
  readonly preset?: "redis" | "cluster";
  /**
   * Called if the node stops unexpectedly, because its disk failed, another node rejected it, or it hit a bug.
   * Acknowledged writes are on disk, and the next start recovers them. `ended` rejects too. Without this callback, that
   * rejection exits the program unless it is handled.
   */
  readonly onFatal?: (error: Error) => void;
}

/** A node that runs in this program. */
export interface EmbeddedNode {
  /** The URL of `respPort` for any client, such as `redis://127.0.0.1:6379`, or `rediss://` with TLS. It has no password. */
  readonly url: string;
  readonly name: string;
  readonly host: string;
  /** The port for any Redis client. `clusterPort` redirects like Redis Cluster instead of forwarding. */
  readonly respPort: number;
  readonly clusterPort: number;
  readonly grpcPort: number;
  /** The port for health checks, status and metrics. */
  readonly httpPort: number;
  /** Resolves when every shard has a leader. Rejects if the node stops before that. */
  readonly ready: Promise<void>;
  /** Resolves after `close`. Rejects if the node stops unexpectedly. */
  readonly ended: Promise<void>;
  /** Returns the node's status, as `/status` shows it. Rejects if the node has stopped. */
  status(): Promise<NodeStatus>;
  /**
   * Transfers leadership to other nodes (for at most 3 s) and stops the node. Resolves when its thread, ports and lock
   * are released. Rejects if the node failed.
   */
  close(): Promise<void>;
  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a node in a worker thread, and resolves when its ports are open. On failure it releases all resources and
 * rejects with a `SherdError`, such as `SHERD_CONFIG_INVALID`, `SHERD_ADDRESS_IN_USE`, `SHERD_DATA_IN_USE` or
 * `SHERD_STORE_DAMAGED`.
 */
export async function startNode(options: EmbeddedOptions): Promise<EmbeddedNode> {
  if (typeof options !== "object" || options === null) {
    throw new SherdError("SHERD_CONFIG_INVALID", 'startNode requires an options object, such as { data: "./data" }.');
  }
  const { onFatal, temporary = false, ...given } = options;
  if (typeof temporary !== "boolean")
    throw new SherdError("SHERD_CONFIG_INVALID", "temporary: expected true or false.");
  const settings = checkSettings(given);
  if (settings.proxyPort !== undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", "proxyPort is a setting of `sherd start`: call startProxy instead.");
  if (temporary) return retryingPorts(true, () => startTemporary(settings, onFatal));
  const { data, cluster } = settings;
  if (data === undefined) {
    throw new SherdError("SHERD_CONFIG_INVALID", "data is not set: it must name the directory for the node's data.");
  }
  const picksPorts = PORT_NAMES.some((which) => settings[which] === ANY_PORT);
  return retryingPorts(picksPorts, () =>
    cluster === undefined ? startAlone(settings, data, onFatal) : startInCluster(settings, cluster, onFatal),
  );
}

async function retryingPorts(picksPorts: boolean, start: () => Promise<EmbeddedNode>): Promise<EmbeddedNode> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await start();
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
    throw new SherdError("SHERD_CONFIG_INVALID", "name is not set: it must name a node of the cluster file.");
  }
  const file = readClusterFile(path);
  if (settings.preset !== undefined && settings.preset !== presetNameOf(file)) {
    const detail = `preset is ${settings.preset}, but ${path} has the preset ${presetNameOf(file)}: remove the option, or create the file with \`sherd plan --preset ${settings.preset}\`.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }
  const inFile = nodeOfFile(file, name, path);
  const requested = { host: settings.host ?? inFile.host, ...portsOf((which) => settings[which] ?? inFile[which]) };
  const [addresses] = await withFreePorts([requested], settings.listen);
  return ThreadNode.start({ ...settings, ...addresses, name }, file, onFatal);
}

async function startAlone(
  settings: SettingValues,
  data: string,
  onFatal: EmbeddedOptions["onFatal"],
): Promise<EmbeddedNode> {
  // Validate the combination of settings before the directory is locked, so that an error cannot leak the lock.
  nodeOptions(settings, true);
  const alone = await openAlone(settings, data);
  const node = alone.file.nodes[0] as ClusterFileNode;
  const named = { ...settings, ...portsOf((which) => node[which]), cluster: alone.path, name: node.name };
  const { respPortMode } = alone;
  return ThreadNode.start(
    { ...named, ...(respPortMode !== undefined && { respPortMode }) },
    alone.file,
    onFatal,
    alone,
  );
}

async function startTemporary(settings: SettingValues, onFatal: EmbeddedOptions["onFatal"]): Promise<EmbeddedNode> {
  const file = await temporaryCluster(settings);
  // Validate the combination of settings first, so that an error cannot leak the directory.
  nodeOptions(settings, true);
  const directory = await usingDirectory(tmpdir(), createTemporaryDirectory);
  const node = file.nodes[0] as ClusterFileNode;
  const named = { ...settings, ...portsOf((which) => node[which]), data: directory.path, name: TEMPORARY_NODE_NAME };
  return ThreadNode.start(named, file, onFatal, directory);
}

const portsOf = (port: (which: PortName) => number): Record<PortName, number> =>
  Object.fromEntries(PORT_NAMES.map((which) => [which, port(which)])) as Record<PortName, number>;

async function openAlone(settings: SettingValues, data: string): Promise<LocalCluster> {
  const { host, listen, shards, preset, respPortMode } = settings;
  const ports = settings.respPort === ANY_PORT ? portsOf((which) => settings[which] ?? ANY_PORT) : settings;
  const cluster = await openLocalCluster({ data, nodes: 1, shards, preset, respPortMode, host, listen, ports });
  try {
    await cluster.save();
  } catch (error) {
    await cluster.release();
    throw error;
  }
  return cluster;
}

class ThreadNode implements EmbeddedNode {
  readonly url: string;
  readonly name: string;
  readonly host: string;
  readonly respPort: number;
  readonly clusterPort: number;
  readonly grpcPort: number;
  readonly httpPort: number;
  readonly #worker: Worker;
  readonly #listening: Deferred<void> = deferred();
  readonly #ready: Deferred<void> = deferred();
  readonly #ended: Deferred<void> = deferred();
  readonly #pendingStatus: Map<number, Deferred<NodeStatus>> = new Map();
  readonly #onFatal: ((error: Error) => void) | undefined;
  readonly #directory: LocalCluster | TemporaryDirectory | undefined;
  #lastRequestId = 0;
  #failure: Error | undefined;
  #isListening = false;
  #stopping = false;
  #over = false;
  /** The timer that runs from the node's fatal error until its thread exits. */
  #exitTimer: NodeJS.Timeout | undefined;

  static async start(
    settings: SettingValues & { readonly name: string },
    file: ClusterFile,
    onFatal: EmbeddedOptions["onFatal"],
    directory?: LocalCluster | TemporaryDirectory,
  ): Promise<EmbeddedNode> {
    const node = new ThreadNode(settings, file, onFatal, directory);
    await node.#listening.promise;
    return node;
  }

  private constructor(
    settings: SettingValues & { readonly name: string },
    file: ClusterFile,
    onFatal: EmbeddedOptions["onFatal"],
    directory: LocalCluster | TemporaryDirectory | undefined,
  ) {
    const inFile = nodeOfFile(file, settings.name, settings.cluster ?? "The cluster");
    this.name = settings.name;
    this.host = settings.host ?? inFile.host;
    this.respPort = settings.respPort ?? inFile.respPort;
    this.clusterPort = settings.clusterPort ?? inFile.clusterPort;
    this.grpcPort = settings.grpcPort ?? inFile.grpcPort;
    this.httpPort = settings.httpPort ?? inFile.httpPort;
    this.#onFatal = onFatal;
    this.#directory = directory;
    ignoreRejection(this.#ready.promise);
    const isTemporary = directory !== undefined && "removeAtExit" in directory;
    const options = { ...nodeOptions(settings, true), temporaryCluster: isTemporary ? file : undefined };
    this.url = `${options.tls?.clients === undefined ? "redis" : "rediss"}://${socketText(this.host, this.respPort)}`;
    const workerData: WorkerData = { options };
    const leaveThreadPool = joinThreadPool();
    this.#worker = startThread(new URL("worker.js", import.meta.url), { workerData, name: `sherd ${settings.name}` });
    if (isTemporary) directory.removeAtExit(() => void this.#worker.terminate());
    this.#worker.on("message", (message: FromWorker) => this.#onMessage(message));
    // Errors that the node cannot catch itself, such as a failure to load or running out of memory.
    this.#worker.on("error", (error) => {
      this.#failure ??= error;
    });
    this.#worker.once("exit", leaveThreadPool);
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
    this.#lastRequestId += 1;
    const answer = deferred<NodeStatus>();
    this.#pendingStatus.set(this.#lastRequestId, answer);
    this.#send({ kind: "status", id: this.#lastRequestId });
    return answer.promise;
  }

  close(): Promise<void> {
    if (!this.#stopping) {
      this.#stopping = true;
      this.#send({ kind: "stop", transferFirst: true });
    }
    return this.#ended.promise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #send(message: ToWorker): void {
    this.#worker.postMessage(message);
  }

  #onMessage(message: FromWorker): void {
    switch (message.kind) {
      case "listening":
        this.#isListening = true;
        this.#listening.resolve();
        break;
      case "ready":
        this.#ready.resolve();
        break;
      case "status":
        this.#pendingStatus.get(message.id)?.resolve(message.status);
        this.#pendingStatus.delete(message.id);
        break;
      case "failed":
        this.#failure ??= errorOf(message.failure);
        this.#exitTimer ??= setTimeout(() => this.#abandonThread(), THREAD_END_MS_MAX);
        break;
      default:
        break;
    }
  }

  #gone(): Error {
    return this.#failure ?? new SherdError("SHERD_NODE_FAILED", `The node ${this.name} has been closed.`);
  }

  /**
   * Gives up on a thread that has failed but cannot exit, because it is blocked on a hung disk. The program still gets
   * the error, and the thread no longer keeps its event loop alive. A normal exit still blocks until the disk responds,
   * because Node joins all threads at exit.
   */
  #abandonThread(): void {
    this.#worker.unref();
    void this.#exited(EXIT_FAILED);
  }

  async #exited(code: number): Promise<void> {
    if (this.#over) return;
    this.#over = true;
    clearTimeout(this.#exitTimer);
    if (code !== 0)
      this.#failure ??= new SherdError("SHERD_NODE_FAILED", `The node's thread exited with code ${code}.`);
    const gone = this.#gone();
    // Release the lock before the start is rejected, because the caller may retry immediately.
    if (this.#directory !== undefined) await withTimeout(THREAD_END_MS_MAX, this.#directory.release());
    this.#listening.reject(gone);
    this.#ready.reject(gone);
    for (const answer of this.#pendingStatus.values()) answer.reject(gone);
    this.#pendingStatus.clear();
    // A failed start is reported by `startNode`, and a later failure by `onFatal` if it is set.
    if (!this.#isListening || this.#onFatal !== undefined) ignoreRejection(this.#ended.promise);
    if (this.#failure === undefined) {
      this.#ended.resolve();
      return;
    }
    this.#ended.reject(this.#failure);
    if (this.#isListening) this.#onFatal?.(this.#failure);
  }
}
