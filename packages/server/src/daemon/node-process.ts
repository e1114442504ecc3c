import { join } from "node:path";
import { type MemoryBudget, SEEDS_MAX, SherdError } from "../core/base/index.ts";
import { hasPasswords } from "../core/execution/acl/index.ts";
import type { NodeStatus } from "../core/node/index.ts";
import type { NodeAddresses } from "../core/replication/cluster/index.ts";
import {
  addressesOf,
  type ClusterFile,
  type ClusterFileNode,
  checkHost,
  checkLabels,
  DEFAULT_PORTS,
  joinTokenOf,
  nodeOfFile,
  readClusterFile,
} from "../planning/cluster-file.ts";
import { PRESET_IGNORED } from "../planning/preset.ts";
import { threadPoolWarning } from "../platform/thread-pool.ts";
import { removeBootstrapPermit } from "./bootstrap-permit.ts";
import { type DataDirectory, openDataDirectory, type RunFile } from "./data-directory.ts";
import { defaultBudgetOnMachine } from "./default-budget.ts";
import { adviceWithoutCluster, bootstrapEvidence, otherPlansOf } from "./earlier-bootstrap.ts";
import { endAsInit } from "./end-as-init.ts";
import { exitCodeOf } from "./exit-code.ts";
import { dataPaths } from "./identity.ts";
import { identityConfigOf } from "./identity-config.ts";
import { CLOSE_MS_MAX, HEARTBEAT_MS, LEADERSHIP_TRANSFER_MS_MAX } from "./limits.ts";
import type { GivenSettings, JoinState, NodeConfig, RunningNode, StartNode } from "./node-config.ts";
import { listenHostsOf } from "./node-listen-hosts.ts";
import { type LogFormat, type LogLevel, type NodeLog, openNodeLog } from "./node-log.ts";
import { describeAddresses, socketText, withFreePorts } from "./ports.ts";
import { followStart, type StartProgress } from "./start-progress.ts";
import { printError } from "./stderr.ts";
import { onStopSignals, terminalSignals } from "./stop-signals.ts";
import { EXIT_CLEAN, EXIT_FAILED } from "./supervision.ts";
import { withTimeout } from "./timeout.ts";
import { type UserSettings, usersOfSettings } from "./users.ts";

/** The parsed command line of one node. */
export interface NodeOptions extends GivenSettings {
  /** Undefined if the node finds its cluster through `join`. */
  readonly clusterFile: string | undefined;
  /** The address of a node of the cluster to join. */
  readonly join?: string | undefined;
  readonly joinToken?: string | undefined;
  readonly name: string;
  /** The parent of the node's data directory. */
  readonly data: string;
  /** Overrides the node's addresses in the cluster file. */
  readonly addresses: Partial<NodeAddresses>;
  /** The address to listen on, if it differs from the advertised host. */
  readonly listenHost: string | undefined;
  readonly seeds: readonly string[];
  readonly budget: MemoryBudget;
  /** Set if `budget` is the default, which the nodes of one machine in the cluster file then divide. */
  readonly defaultBudget?: { readonly cacheMib: number | undefined } | undefined;
  readonly users?: UserSettings;
  /** How long the node may delay its stop after a signal, to preserve a quorum. The default is 0. */
  readonly stopWaitMs?: number;
  readonly logLevel: LogLevel;
  /** The format of the lines on stderr. */
  readonly logFormat?: LogFormat | undefined;
  /** Warnings about the settings, to be logged once the diagnostic log is open. */
  readonly warnings?: readonly string[];
  /**
   * True if a supervisor started the node. The node then reports its state over IPC, stops when the IPC channel closes,
   * and leaves Ctrl-C to the supervisor.
   */
  readonly supervised: boolean;
  /** If the node needs an operator's action to join, it reports that and waits instead of exiting. */
  readonly patient?: boolean;
}

/** A message from the node to the launcher. */
export type NodeMessage =
  | { readonly kind: "heartbeat" | "listening" }
  /** The node cannot become ready until an operator does what `text` describes. */
  | { readonly kind: "waiting"; readonly text: string }
  /** `warnings` are for the user who started the node. */
  | { readonly kind: "ready"; readonly warnings: readonly string[] }
  | { readonly kind: "status"; readonly id: number; readonly status: NodeStatus };
/**
 * A message from the launcher to the node. `transferFirst` requests a leadership transfer before the stop. It is not
 * set when all nodes stop, because leadership would only move between stopping nodes.
 */
export type LauncherMessage =
  | { readonly kind: "stop"; readonly transferFirst?: boolean }
  | { readonly kind: "status"; readonly id: number };

/** The subset of `process` that a node uses. Tests and embedded nodes replace it. */
export interface HostProcess {
  /** The type of the argument depends on the event. */
  on(event: string, listener: (argument: unknown) => void): unknown;
  /** False if the node had a launcher that has already exited. */
  readonly connected?: boolean | undefined;
  readonly send?: ((message: NodeMessage, callback: (error: Error | null) => void) => unknown) | undefined;
  /** If set, it receives a fatal error before `exit`, and the error is not written to stderr. */
  readonly failed?: (error: unknown) => void;
  /** Waits for all disk requests in flight, so it never returns if the disk hangs. */
  exit(code: number): never;
  readonly pid?: number;
  /** Exits without waiting. It is undefined in a worker thread, which must not kill the embedding program. */
  readonly kill?: (pid: number, signal: NodeJS.Signals) => unknown;
}

/** Runs one node until it is told to stop, and then exits the process with a code from `supervision.ts`. */
export async function runNode(
  options: NodeOptions,
  startNode: StartNode,
  host: HostProcess = process as HostProcess,
  openLog: typeof openNodeLog = openNodeLog,
): Promise<void> {
  try {
    await run(options, startNode, host, openLog);
  } catch (error) {
    // There is no diagnostic log yet, because nothing may be written to a directory that is rejected.
    if (host.failed !== undefined) host.failed(error);
    else
      printError(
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
  const warnings = [options.warnings ?? [], threadPoolWarning() ?? []].flat();
  const { users: userSettings, ...given } = options;
  const users = usersOfSettings(userSettings ?? {}, (warning) => warnings.push(warning));
  const { clusterFile } = options;
  const file = clusterFile === undefined ? options.temporaryCluster : readClusterFile(clusterFile);
  const joins = options.join !== undefined && file?.nodes.some(({ name }) => name === options.name) !== true;
  const planned =
    file === undefined || joins ? addressesToJoin(options) : nodeOfFile(file, options.name, clusterFile as string);
  const asked = { ...addressesOf(planned), ...options.addresses };
  // Failed attempts must not raise the boot counter, by which the cluster recognizes an outdated directory.
  const peers = seedsOf(file, options).map(hostOfSocket);
  const request = { host: asked.host, peers, tls: options.tls, hasPasswords: hasPasswords(users ?? []) };
  const listenHosts = await listenHostsOf(options.listenHost, request, (warning) => warnings.push(warning));
  const [listenHost, ...furtherListenHosts] = listenHosts;
  const [addresses] = (await withFreePorts([asked], listenHosts)) as [NodeAddresses];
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
  if (!directory.isNew) removeBootstrapPermit(options.data, file);
  directory.writeRunFile({ addresses, startedAtMs });
  const { identity } = directory;
  log.process.info({ boot: identity.bootCounter, addresses, pid: process.pid }, "starting");
  if (file?.preset !== undefined && identity.plan.nodes.size > 0 && identity.plan.settings === undefined)
    warnings.push(PRESET_IGNORED);
  for (const warning of warnings) log.process.warn(warning);
  const config: NodeConfig = {
    ...given,
    ...defaultsFromFile(options, planned, file),
    ...identityConfigOf(directory, identity),
    ...(file !== undefined && { proof: joinTokenOf(file.cluster) }),
    levels: directory.levels,
    dataDirectory: directory.path,
    addresses,
    listenHost,
    furtherListenHosts,
    listenName: options.listenHost,
    seeds: seedsOf(file, options),
    joinState: directory.isNew ? joinState(directory, file, options, lifecycle, host) : undefined,
    logger: log.logger,
    ...(users !== undefined && { users, hasAclFile: userSettings?.aclFile !== undefined }),
    fatal: lifecycle.fatal,
    restart: () =>
      lifecycle.restart(() => serve(configForRestart(config, directory), startNode, lifecycle, Date.now())),
  };
  await serve(config, startNode, lifecycle, startedAtMs);
}

/** Strips the port, and the brackets of an IPv6 address. */
const hostOfSocket = (socket: string): string => socket.replace(/:\d*$/, "").replace(/^\[|\]$/g, "");

function defaultsFromFile(
  { machine, zone, budget, defaultBudget }: NodeOptions,
  planned: ClusterFileNode,
  file: ClusterFile | undefined,
): Pick<NodeConfig, "machine" | "zone" | "budget"> {
  const sharing =
    file?.nodes.filter((node) => node.machine !== undefined && node.machine === planned.machine).length ?? 0;
  return {
    machine: machine ?? planned.machine,
    zone: zone ?? planned.zone,
    budget:
      defaultBudget !== undefined && sharing > 1 ? defaultBudgetOnMachine(sharing, defaultBudget.cacheMib) : budget,
  };
}

/** The node may have joined its cluster since the first start, which has changed its ids. */
function configForRestart(config: NodeConfig, directory: DataDirectory): NodeConfig {
  const { node, plan, bootCounter, starts } = directory.incrementBootCounter();
  return { ...config, nodeId: node, clusterId: plan.clusterId, plan, bootCounter, starts, joinState: undefined };
}

async function serve(
  config: NodeConfig,
  startNode: StartNode,
  lifecycle: NodeLifecycle,
  startedAtMs: number,
): Promise<void> {
  try {
    const node = await startNode(config);
    lifecycle.listens(node);
    const { listenHost, furtherListenHosts: further = [] } = config;
    const where = further.length === 0 ? "" : `, on ${[listenHost, ...further].join(" and ")}`;
    lifecycle.inform(`${config.name} listens: ${describeAddresses(config.addresses)}${where}`);
    await followStart(node, lifecycle.noteProgress);
  } catch (error) {
    return lifecycle.fatal(error);
  }
  lifecycle.ready(Date.now() - startedAtMs);
}

function joinState(
  { identity, recordAdmission, recordPlan }: DataDirectory,
  file: ClusterFile | undefined,
  options: NodeOptions,
  lifecycle: NodeLifecycle,
  host: HostProcess,
): JoinState {
  const { joinToken, patient = false } = options;
  return {
    plan: identity.plan.nodes.size === 0 ? undefined : { cluster: identity.plan.clusterId, node: identity.node },
    otherPlans: () => (file === undefined ? [] : otherPlansOf(file, identity.plan)),
    recordPlan,
    begun: () => (file === undefined ? undefined : bootstrapEvidence(file, options)),
    begunAdvice: adviceWithoutCluster(file, options),
    onNoCluster: (why) => {
      // The program of an embedded node awaits its start, and would never learn why that does not end.
      if (host.failed !== undefined) return false;
      lifecycle.reportWaiting(why);
      return true;
    },
    token: joinToken ?? (file === undefined ? undefined : joinTokenOf(file.cluster)),
    onOperatorNeeded: (why) => {
      if (patient) lifecycle.reportWaiting(why);
      return patient;
    },
    removePermit: () => removeBootstrapPermit(options.data, file),
    recordAdmission: (cluster) => {
      const { node, plan } = recordAdmission(cluster);
      return { nodeId: node, clusterId: plan.clusterId, plan };
    },
  };
}

/** Returns the default addresses of a node that is in no cluster file. Throws SHERD_CONFIG_INVALID. */
function addressesToJoin({ name, addresses, join }: NodeOptions): ClusterFileNode {
  const host = addresses.host ?? (isLoopback(join ?? "") ? LOOPBACK : undefined);
  if (host === undefined)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "--host is required: the address at which other hosts reach this node.",
    );
  return { name, host, ...DEFAULT_PORTS };
}

const LOOPBACK = "127.0.0.1";
const isLoopback = (address: string): boolean => /^(localhost|127\.|\[::1\])/.test(address);

/**
 * Validates the hosts and labels in the options by the rules of the cluster file. Throws SHERD_CONFIG_INVALID, naming
 * the option.
 */
export function checkNodeOptions(options: NodeOptions): void {
  if (options.addresses.host !== undefined) checkHost(options.addresses.host, "--host", "reach");
  if (options.listenHost !== undefined) checkHost(options.listenHost, "--listen", "listen");
  checkLabels(options);
  const { seeds } = options;
  if (seeds.length > SEEDS_MAX) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `--seeds lists ${seeds.length} addresses, but the limit is ${SEEDS_MAX}.`,
    );
  }
  for (const seed of seeds) checkHost(hostOfSocket(seed), "--seeds", "reach");
}

/**
 * Returns the explicit seeds followed by those of the cluster file, up to SEEDS_MAX. Gossip supplies the other nodes.
 */
function seedsOf(file: ClusterFile | undefined, options: NodeOptions): string[] {
  const others = file?.nodes.filter((node) => node.name !== options.name) ?? [];
  const peerAddressOf = ({ host, peerPort }: ClusterFileNode): string => socketText(host, peerPort);
  const own = file?.nodes.find((node) => node.name === options.name);
  // All nodes may be started with the same `join`, including the one that it names.
  const joined = [options.join ?? []].flat().filter((address) => address !== (own && peerAddressOf(own)));
  const all = new Set([...joined, ...options.seeds, ...others.map(peerAddressOf)]);
  return [...all].slice(0, SEEDS_MAX);
}

/** Handles the signals, shutdown, fatal errors and state reports of one node process. */
class NodeLifecycle {
  readonly #options: NodeOptions;
  readonly #log: NodeLog;
  readonly #directory: DataDirectory;
  readonly #host: HostProcess;
  #node: RunningNode | undefined;
  #stopping = false;
  #waitsFor: string | undefined;
  /** The ids of the status requests that have arrived while the node was starting or restarting. */
  readonly #deferredStatusIds: number[] = [];

  constructor(options: NodeOptions, log: NodeLog, directory: DataDirectory, host: HostProcess) {
    this.#options = options;
    this.#log = log;
    this.#directory = directory;
    this.#host = host;
  }

  /** Exits immediately. If any more code ran, the broken component could acknowledge a write that is not durable. */
  readonly fatal = (error: unknown): never => {
    const diskHangs = error instanceof SherdError && error.code === "SHERD_DISK_HANGS";
    const removed = error instanceof SherdError && error.code === "SHERD_NODE_REMOVED";
    this.#log.logFatal(removed ? "has left the cluster" : "stopped by an error", error, diskHangs);
    this.#host.failed?.(error);
    // The node bootstrapped while no existing member was reachable. After a restart it finds them and waits for an
    // operator, so the exit code must allow a restart.
    const emptied = error instanceof SherdError && error.code === "SHERD_DATA_EMPTIED";
    return this.#end(emptied && this.#options.patient === true ? EXIT_FAILED : exitCodeOf(error), diskHangs);
  };

  #end(code: number, diskHangs: boolean): never {
    const { pid, kill } = this.#host;
    if (diskHangs && pid !== undefined && kill !== undefined) {
      if (pid === 1) endAsInit();
      kill(pid, "SIGKILL");
    }
    return this.#host.exit(code);
  }

  listen(): void {
    this.#host.on("uncaughtException", this.fatal);
    this.#host.on("unhandledRejection", this.fatal);
    const stopNow = (signal: NodeJS.Signals): void => {
      const diskHangs = this.#node?.diskHangs === true;
      this.#log.logFatal(
        `stopped immediately by a second ${signal}`,
        "the node will recover at its next start",
        diskHangs,
      );
      this.#end(EXIT_FAILED, diskHangs);
    };
    const source = {
      on: (signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void) =>
        this.#host.on(signal, () => listener(signal)),
    };
    const stop = (signal: NodeJS.Signals): void => this.stop(signal, true, this.#options.stopWaitMs);
    const reloads = this.#options.tls?.clients !== undefined || this.#options.tls?.peers !== undefined;
    if (reloads) this.#host.on("SIGHUP", () => this.#reload());
    if (!this.#options.supervised) {
      onStopSignals(source, reloads ? ["SIGTERM", "SIGINT"] : ["SIGTERM", ...terminalSignals()], stop, stopNow);
      return;
    }
    onStopSignals(source, ["SIGTERM"], stop, stopNow);
    // A terminal sends SIGINT and SIGHUP to its whole process group. Only the launcher acts on them.
    for (const signal of reloads ? ["SIGINT"] : ["SIGINT", "SIGHUP"]) {
      this.#host.on(signal, () => this.#log.process.debug(`ignoring ${signal}, which the launcher handles`));
    }
    this.#host.on("message", (message) => {
      const order = message as LauncherMessage;
      if (order.kind === "stop") this.stop("a request from the launcher", order.transferFirst === true);
      else this.#sendStatus(order.id);
    });
    this.#host.on("disconnect", () => this.stop("the launcher's exit", false));
    if (this.#host.connected === false) this.stop("the launcher's exit", false);
    setInterval(() => this.#send({ kind: "heartbeat" }), HEARTBEAT_MS);
  }

  listens(node: RunningNode): void {
    this.#node = node;
    this.#send({ kind: "listening" });
    for (const id of this.#deferredStatusIds.splice(0)) this.#sendStatus(id);
  }

  #sendStatus(id: number): void {
    if (this.#node === undefined) this.#deferredStatusIds.push(id);
    else this.#send({ kind: "status", id, status: this.#node.status() });
  }

  /** Reports why the node waits. Each reason is reported once, because the wait can last for days. */
  reportWaiting(why: string): void {
    const text = `${this.#options.name} is waiting to join: ${why}`;
    if (text === this.#waitsFor) return;
    this.#waitsFor = text;
    this.#log.process.warn(text);
    this.#note({ waitsFor: text });
    this.#send({ kind: "waiting", text });
  }

  ready(tookMs: number): void {
    this.inform(`${this.#options.name} is ready after ${tookMs} ms`);
    this.#note({ readyAtMs: Date.now(), waitsFor: undefined });
    const ignored = this.#node?.status().problems.filter(({ kind }) => kind === "setting-ignored") ?? [];
    this.#send({ kind: "ready", warnings: ignored.map(({ text }) => text) });
  }

  readonly noteProgress = (progress: StartProgress): Promise<void> =>
    this.#directory.writeProgress(progress).catch(({ message }: Error) => {
      this.#log.process.warn({ error: message }, "run.json could not be written");
    });

  #note(news: Partial<RunFile>): void {
    try {
      this.#directory.writeRunFile(news);
    } catch (error) {
      // The file is only informational, so the failure does not stop the node.
      this.#log.process.warn({ error: (error as Error).message }, "run.json could not be written");
    }
  }

  inform(text: string): void {
    this.#log.process.info(text);
    if (!this.#options.supervised) printError(text);
  }

  stop(why: string, transferFirst: boolean, waitMsMax = 0): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.inform(`${this.#options.name} is stopping because of ${why}`);
    // The node is still starting and has acknowledged nothing. Exiting here is a crash that recovery handles.
    if (this.#node === undefined) return this.#host.exit(EXIT_CLEAN);
    void this.#close(this.#node, transferFirst, waitMsMax).catch(this.fatal);
  }

  /** Closes the node and then calls `start`. A request to stop in between ends the process at once, like a crash. */
  restart(start: () => Promise<void>): void {
    const run = async (): Promise<void> => {
      const node = this.#node;
      if (this.#stopping) return;
      // A peer can trigger the restart while the node is still opening its client ports. It is then retried later.
      if (node === undefined) return void setTimeout(() => this.restart(start), HEARTBEAT_MS);
      this.#node = undefined;
      this.inform(`${this.#options.name} is restarting for the recovery from a lost quorum`);
      await this.#closeNode(node);
      await start();
    };
    setImmediate(() => void run().catch(this.fatal));
  }

  async #closeNode(node: RunningNode): Promise<void> {
    if ((await withTimeout(CLOSE_MS_MAX, node.close())) !== "late") return;
    const what = node.closing === undefined ? "" : `: ${node.closing}`;
    throw new SherdError("SHERD_DISK_HANGS", `Closing did not finish within ${CLOSE_MS_MAX} ms${what}.`);
  }

  /** Does nothing while the node is starting, because no certificates are in use yet. */
  #reload(): void {
    this.#log.process.info("SIGHUP: reloading the certificates");
    void this.#node?.reloadCertificates().catch(this.fatal);
  }

  async #close(node: RunningNode, transferFirst: boolean, waitMsMax: number): Promise<void> {
    if (waitMsMax > 0) await node.delayStop(waitMsMax);
    if (transferFirst && (await withTimeout(LEADERSHIP_TRANSFER_MS_MAX, node.transferLeadership())) === "late") {
      this.#log.process.warn(`leadership transfer did not finish within ${LEADERSHIP_TRANSFER_MS_MAX} ms`);
    }
    await this.#closeNode(node);
    this.inform(`${this.#options.name} has stopped`);
    await this.#log.close();
    await this.#directory.release();
    this.#host.exit(EXIT_CLEAN);
  }

  #send(message: NodeMessage): void {
    // A failed send means that the launcher is gone, which the `disconnect` handler deals with.
    this.#host.send?.(message, () => {});
  }
}
