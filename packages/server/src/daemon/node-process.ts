import { existsSync } from "node:fs";
import { join } from "node:path";
import { ROW_CACHE_BYTES_DEFAULT, SEEDS_MAX, SherdError } from "../core/base/index.ts";
import type { NodeAddresses } from "../core/cluster/index.ts";
import type { NodeStatus } from "../core/node/index.ts";
import { changedMark } from "./changed-mark.ts";
import {
  addressesOf,
  type ClusterFile,
  type ClusterFileNode,
  checkHost,
  clusterIdOf,
  DEFAULT_PORTS,
  nodeOfFile,
  PORT_NAMES,
  proofOf,
  readClusterFile,
} from "./cluster-file.ts";
import { type DataDirectory, openDataDirectory, type RunFile } from "./data-directory.ts";
import { dataPaths } from "./identity.ts";
import { CLOSE_MS_MAX, HAND_OVER_MS_MAX, HEARTBEAT_MS } from "./limits.ts";
import type { GivenSettings, Newcomer, NodeConfig, RunningNode, StartNode } from "./node-config.ts";
import { type LogFormat, type LogLevel, type NodeLog, openNodeLog, say } from "./node-log.ts";
import { socketText, withFreePorts } from "./ports.ts";
import { onStopSignals } from "./stop-signals.ts";
import { EXIT_CLEAN, EXIT_FAILED, EXIT_REFUSED } from "./supervision.ts";
import { type UserSettings, usersOfSettings } from "./users.ts";
import { within } from "./within.ts";

/** The command line of one node, parsed. */
export interface NodeOptions extends GivenSettings {
  /** Undefined: `join` says where the cluster is. */
  readonly clusterFile: string | undefined;
  /** A node of the cluster that this one is to be let into, and the token for it. */
  readonly join?: { readonly address: string; readonly token: string | undefined } | undefined;
  readonly name: string;
  /** Parent of the node's directory. */
  readonly data: string;
  /** What replaces the node's own addresses in the file. */
  readonly addresses: Partial<NodeAddresses>;
  /** Where to listen, if not on the host that others use. */
  readonly listenHost: string | undefined;
  readonly seeds: readonly string[];
  readonly cacheBytes: number | undefined;
  readonly users?: UserSettings;
  readonly logLevel: LogLevel;
  /** Of what appears on stderr. */
  readonly logFormat?: LogFormat | undefined;
  /** Of what it was told, for its log. */
  readonly warnings?: readonly string[];
  /** Started by the launcher: says how it is over IPC, stops when the launcher is gone, leaves Ctrl-C to it. */
  readonly supervised: boolean;
  /** Where only an operator can let the node in, it waits for that, and says so over IPC; else it ends. */
  readonly patient?: boolean;
}

/** What the node says to the launcher. */
export type NodeMessage =
  | { readonly kind: "heartbeat" | "listening" }
  /** It does not serve before an operator says what `text` asks for. */
  | { readonly kind: "waiting"; readonly text: string }
  /** With what whoever started it should know. */
  | { readonly kind: "ready"; readonly warnings: readonly string[] }
  | { readonly kind: "status"; readonly id: number; readonly status: NodeStatus };
/**
 * What the launcher says to the node. When all nodes stop, handing leaderships over would only pass them round: then
 * `handOver` is not set.
 */
export type LauncherMessage =
  | { readonly kind: "stop"; readonly handOver?: boolean }
  | { readonly kind: "status"; readonly id: number };

/** The parts of `process` that a node lives by; replaced in tests. */
export interface HostProcess {
  /** What comes with an event depends on the event. */
  on(event: string, listener: (argument: unknown) => void): unknown;
  /** False: there was a launcher, and it is gone already. */
  readonly connected?: boolean | undefined;
  readonly send?: ((message: NodeMessage, callback: (error: Error | null) => void) => unknown) | undefined;
  /** Told why, before `exit`, and nothing is written to stderr. Undefined: it is. */
  readonly failed?: (error: unknown) => void;
  /** Waits for every request that is with the disk, and so for ever if one hangs. */
  exit(code: number): never;
  readonly pid?: number;
  /** Waits for nothing. A thread has none: its program must live on. */
  readonly kill?: (pid: number, signal: NodeJS.Signals) => unknown;
}

/** Runs one node until it is told to stop, and ends the process with the exit codes of `supervision.ts`. */
export async function runNode(
  options: NodeOptions,
  startNode: StartNode,
  host: HostProcess = process as HostProcess,
  openLog: typeof openNodeLog = openNodeLog,
): Promise<void> {
  try {
    await run(options, startNode, host, openLog);
  } catch (error) {
    // There is no log yet: a directory that is refused is not written to.
    if (host.failed !== undefined) host.failed(error);
    else
      say(
        `${options.name}: ${error instanceof SherdError ? error.message : ((error as Error).stack ?? String(error))}`,
      );
    host.exit(exitCodeOf(error));
  }
}

async function run(
  options: NodeOptions,
  startNode: StartNode,
  host: HostProcess,
  openLog: typeof openNodeLog,
): Promise<void> {
  const startedAtMs = Date.now();
  checkNodeOptions(options);
  const warnings = [...(options.warnings ?? [])];
  const { users: userSettings, ...given } = options;
  const users = usersOfSettings(userSettings ?? {}, (warning) => warnings.push(warning));
  const { clusterFile } = options;
  const file = clusterFile === undefined ? undefined : readClusterFile(clusterFile);
  const planned = file === undefined ? addressesToJoin(options) : nodeOfFile(file, options.name, clusterFile as string);
  const asked = { ...addressesOf(planned), ...options.addresses };
  const [addresses] = (await withFreePorts([asked], options.listenHost)) as [NodeAddresses];
  const directory = await openDataDirectory(join(options.data, options.name), file, options.name);
  const log = openLog({
    directory: dataPaths(directory.path).logs,
    name: options.name,
    id: directory.identity.node,
    level: options.logLevel,
    format: options.logFormat ?? "text",
    echo: !options.supervised,
    quiet: host.failed !== undefined,
  });
  const lifecycle = new NodeLifecycle(options, log, directory, host);
  lifecycle.listen();
  directory.writeRunFile({ addresses, startedAtMs });
  const { identity } = directory;
  log.process.info({ boot: identity.bootCounter, addresses, pid: process.pid }, "starting");
  for (const warning of warnings) log.process.warn(warning);
  const config: NodeConfig = {
    ...given,
    nodeId: identity.node,
    clusterId: identity.plan.clusterId,
    ...(file !== undefined && { proof: proofOf(file.cluster) }),
    directoryId: identity.directory,
    bootCounter: identity.bootCounter,
    levels: directory.levels,
    dataDirectory: directory.path,
    addresses,
    listenHost: options.listenHost ?? addresses.host,
    plan: identity.plan,
    seeds: seedsOf(file, options),
    newcomer: directory.isNew ? newcomer(directory, file, options, lifecycle) : undefined,
    logger: log.logger,
    cacheBytes: options.cacheBytes ?? ROW_CACHE_BYTES_DEFAULT,
    ...(users !== undefined && { users }),
    fatal: lifecycle.fatal,
  };
  try {
    const node = await startNode(config);
    lifecycle.listens(node);
    lifecycle.inform(`${options.name} listens: ${describe(addresses)}`);
    await node.ready;
  } catch (error) {
    return lifecycle.fatal(error);
  }
  lifecycle.ready(Date.now() - startedAtMs);
}

function newcomer(
  { identity, enter }: DataDirectory,
  file: ClusterFile | undefined,
  options: NodeOptions,
  lifecycle: NodeLifecycle,
): Newcomer {
  const { join, patient = false } = options;
  return {
    plan: identity.plan.nodes.size === 0 ? undefined : { cluster: identity.plan.clusterId, node: identity.node },
    begun: file === undefined ? undefined : whyBegun(file, options),
    token: join?.token ?? (file === undefined ? undefined : proofOf(file.cluster)),
    waits: (why) => {
      if (patient) lifecycle.waits(why);
      return patient;
    },
    enter: (cluster) => {
      const { node, plan } = enter(cluster);
      return { nodeId: node, clusterId: plan.clusterId, plan };
    },
  };
}

function whyBegun(file: ClusterFile, { clusterFile, data }: NodeOptions): string | undefined {
  if (file.begun === true) return `${clusterFile} says that the cluster has begun`;
  const later = file.nodes.find(({ joined }) => joined === true);
  if (later !== undefined) return `${clusterFile} says that ${later.name} has joined the cluster since it began`;
  const mark = changedMark(data, clusterIdOf(file));
  return existsSync(mark) ? `${mark} says that the cluster has had other members since it began` : undefined;
}

/** Of a node that no cluster file speaks of. Throws SHERD_CONFIG_INVALID. */
function addressesToJoin({ name, addresses, join }: NodeOptions): ClusterFileNode {
  const host = addresses.host ?? (isLoopback(join?.address ?? "") ? LOOPBACK : undefined);
  if (host === undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", "--host: where other machines reach this node is wanted.");
  return { name, host, ...DEFAULT_PORTS };
}

const LOOPBACK = "127.0.0.1";
const isLoopback = (address: string): boolean => /^(localhost|127\.|\[::1\])/.test(address);

/** Refusals are told from failures that may pass: a port or a lock that is not free yet, a disk that is full for now. */
function exitCodeOf(error: unknown): number {
  if (!(error instanceof SherdError)) return EXIT_FAILED;
  const mayPass = [
    "SHERD_ADDRESS_IN_USE",
    "SHERD_DATA_IN_USE",
    "SHERD_DISK_FULL",
    "SHERD_DISK_HANGS",
    "SHERD_UNREACHABLE",
  ];
  return mayPass.includes(error.code) ? EXIT_FAILED : EXIT_REFUSED;
}

/** What the command line may say of hosts; the same rules as in the file. Throws SHERD_CONFIG_INVALID, naming the option. */
export function checkNodeOptions(options: NodeOptions): void {
  if (options.addresses.host !== undefined) checkHost(options.addresses.host, "--host", "reach");
  if (options.listenHost !== undefined) checkHost(options.listenHost, "--listen", "listen");
  const { seeds } = options;
  if (seeds.length > SEEDS_MAX) {
    throw new SherdError("SHERD_CONFIG_INVALID", `--seeds: ${seeds.length} are given, ${SEEDS_MAX} are allowed.`);
  }
  for (const seed of seeds) {
    // Without the port, and without the brackets of an IPv6 address.
    checkHost(seed.replace(/:\d*$/, "").replace(/^\[|\]$/g, ""), "--seeds", "reach");
  }
}

/** Those of the file come after those that were given, as many as there is room for: nodes tell each other the rest. */
function seedsOf(file: ClusterFile | undefined, options: NodeOptions): string[] {
  const others = file?.nodes.filter((node) => node.name !== options.name) ?? [];
  const joined = options.join === undefined ? [] : [options.join.address];
  const all = new Set([...joined, ...options.seeds, ...others.map((node) => socketText(node.host, node.peerPort))]);
  return [...all].slice(0, SEEDS_MAX);
}

function describe(addresses: NodeAddresses): string {
  return PORT_NAMES.map((which) => `${which.replace("Port", "")} ${socketText(addresses.host, addresses[which])}`).join(
    ", ",
  );
}

/** Stopping, crashing and reporting of one node process. */
class NodeLifecycle {
  readonly #options: NodeOptions;
  readonly #log: NodeLog;
  readonly #directory: DataDirectory;
  readonly #host: HostProcess;
  #node: RunningNode | undefined;
  #stopping = false;
  #waitsFor: string | undefined;

  constructor(options: NodeOptions, log: NodeLog, directory: DataDirectory, host: HostProcess) {
    this.#options = options;
    this.#log = log;
    this.#directory = directory;
    this.#host = host;
  }

  /** The process must not take one more step: whatever is broken could acknowledge what is not safe. */
  readonly fatal = (error: unknown): never => {
    const diskHangs = error instanceof SherdError && error.code === "SHERD_DISK_HANGS";
    const removed = error instanceof SherdError && error.code === "SHERD_NODE_REMOVED";
    this.#log.lastWords(removed ? "has left the cluster" : "stopped by an error", error, diskHangs);
    this.#host.failed?.(error);
    // It began while nobody was there who knew better; the next start finds them, and waits for an operator.
    const emptied = error instanceof SherdError && error.code === "SHERD_DATA_EMPTIED";
    return this.#end(emptied && this.#options.patient === true ? EXIT_FAILED : exitCodeOf(error), diskHangs);
  };

  #end(code: number, diskHangs: boolean): never {
    const { pid, kill } = this.#host;
    if (diskHangs && pid !== undefined) kill?.(pid, "SIGKILL");
    return this.#host.exit(code);
  }

  listen(): void {
    this.#host.on("uncaughtException", this.fatal);
    this.#host.on("unhandledRejection", this.fatal);
    const stopNow = (signal: NodeJS.Signals): void => {
      const diskHangs = this.#node?.diskHangs === true;
      this.#log.lastWords(`ended at once by a second ${signal}`, "not closed; the next start recovers", diskHangs);
      this.#end(EXIT_FAILED, diskHangs);
    };
    const source = {
      on: (signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void) =>
        this.#host.on(signal, () => listener(signal)),
    };
    const stop = (signal: NodeJS.Signals): void => this.stop(signal, true);
    const reloads = this.#options.tls?.clients !== undefined || this.#options.tls?.peers !== undefined;
    if (reloads) this.#host.on("SIGHUP", () => this.#reload());
    if (!this.#options.supervised) {
      onStopSignals(source, reloads ? ["SIGTERM", "SIGINT"] : ["SIGTERM", "SIGINT", "SIGHUP"], stop, stopNow);
      return;
    }
    onStopSignals(source, ["SIGTERM"], stop, stopNow);
    // A terminal sends Ctrl-C, and its own end, to every process of its group; the launcher decides what follows.
    for (const signal of reloads ? ["SIGINT"] : ["SIGINT", "SIGHUP"]) {
      this.#host.on(signal, () => this.#log.process.debug(`${signal} is left to the launcher`));
    }
    this.#host.on("message", (message) => {
      const order = message as LauncherMessage;
      if (order.kind === "stop") this.stop("the launcher's order", order.handOver === true);
      else if (this.#node !== undefined) this.#tell({ ...order, status: this.#node.status() });
    });
    this.#host.on("disconnect", () => this.stop("the end of the launcher", false));
    if (this.#host.connected === false) this.stop("the end of the launcher", false);
    setInterval(() => this.#tell({ kind: "heartbeat" }), HEARTBEAT_MS);
  }

  listens(node: RunningNode): void {
    this.#node = node;
    this.#tell({ kind: "listening" });
  }

  /** Said once: it may last for days. */
  waits(why: string): void {
    const text = `${this.#options.name} waits to be let in: ${why}`;
    if (text === this.#waitsFor) return;
    this.#waitsFor = text;
    this.#log.process.warn(text);
    this.#note({ waitsFor: text });
    this.#tell({ kind: "waiting", text });
  }

  ready(tookMs: number): void {
    this.inform(`${this.#options.name} is ready after ${tookMs} ms`);
    this.#note({ readyAtMs: Date.now(), waitsFor: undefined });
    const ignored = this.#node?.status().problems.filter(({ kind }) => kind === "setting-ignored") ?? [];
    this.#tell({ kind: "ready", warnings: ignored.map(({ text }) => text) });
  }

  #note(news: Partial<RunFile>): void {
    try {
      this.#directory.writeRunFile(news);
    } catch (error) {
      // Whoever reads the file knows less of the node; that is no reason to end it.
      this.#log.process.warn({ error: (error as Error).message }, "run.json could not be written");
    }
  }

  inform(text: string): void {
    this.#log.process.info(text);
    if (!this.#options.supervised) say(text);
  }

  stop(why: string, handOver: boolean): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.inform(`${this.#options.name} stops because of ${why}`);
    // Before the node runs it has promised nothing: ending here is the crash that recovery is made for.
    if (this.#node === undefined) return this.#host.exit(EXIT_CLEAN);
    void this.#close(this.#node, handOver).catch(this.fatal);
  }

  /** While the node starts there is nothing to replace yet. */
  #reload(): void {
    this.#log.process.info("SIGHUP: reading the certificates again");
    void this.#node?.reloadCertificates().catch(this.fatal);
  }

  async #close(node: RunningNode, handOver: boolean): Promise<void> {
    if (handOver && (await within(HAND_OVER_MS_MAX, node.handOver())) === "late") {
      this.#log.process.warn(`leaderships were not all handed over within ${HAND_OVER_MS_MAX} ms`);
    }
    if ((await within(CLOSE_MS_MAX, node.close())) === "late") {
      const what = node.closing === undefined ? "" : `: ${node.closing}`;
      throw new SherdError("SHERD_DISK_HANGS", `Closing did not end within ${CLOSE_MS_MAX} ms${what}.`);
    }
    this.inform(`${this.#options.name} has stopped`);
    await this.#log.close();
    await this.#directory.release();
    this.#host.exit(EXIT_CLEAN);
  }

  #tell(message: NodeMessage): void {
    // An error means that the launcher is gone: `disconnect` says so too, and is what is acted on.
    this.#host.send?.(message, () => {});
  }
}
