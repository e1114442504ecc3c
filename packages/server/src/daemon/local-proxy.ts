import { setTimeout as sleep } from "node:timers/promises";
import { SherdError } from "../core/base/index.ts";
import { PROXY_LIMITS } from "../core/proxy/index.ts";
import { type ClusterFileNode, PORT_NAMES } from "../planning/cluster-file.ts";
import { ACCESS_VARIABLES, PROXY_VARIABLES } from "./client-variables.ts";
import { type Child, Supervisor } from "./launcher.ts";
import type { LocalCluster } from "./local-cluster.ts";
import { socketText, tryListenOnAll, withFreePorts } from "./ports.ts";
import { READY_WAIT_MS } from "./proxy/limits.ts";
import { RANGES } from "./proxy/settings.ts";
import type { SettingValues } from "./settings/index.ts";
import { tlsSettings } from "./tls.ts";

interface LocalProxyOptions {
  /** The program and leading arguments that run `sherd`. */
  readonly sherd: Child["command"];
  readonly print: (line: string) => void;
}

/** These variables of the user's shell are meant for other clusters. */
const FOREIGN_VARIABLES: readonly string[] = [
  ...Object.values(ACCESS_VARIABLES.cluster),
  ...Object.values(PROXY_VARIABLES),
];

/** The proxy repeats a complaint for as long as its cause lasts, so the last lines suffice. */
const HELD_LINES_MAX = 20;

/** Holds back what the proxy prints at its start, when it reports every node that is still starting as a failure. */
class HeldOutput {
  readonly #print: (line: string) => void;
  #held: string[] | undefined = [];

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  readonly print = (line: string): void => {
    if (this.#held === undefined) this.#print(line);
    else this.#held = [...this.#held, line].slice(-HELD_LINES_MAX);
  };

  /** The lines so far matter only if the proxy does not serve. */
  release(printsHeld: boolean): void {
    if (printsHeld) this.#held?.forEach((line) => this.#print(line));
    this.#held = undefined;
  }
}

/** The proxy of `sherd start`. It listens on the nodes' host, and has their protection. */
export class LocalProxy {
  readonly #nodes: readonly ClusterFileNode[];
  readonly #ports: readonly number[];
  readonly #settings: SettingValues;
  readonly #options: LocalProxyOptions;
  #supervisor: Supervisor | undefined;
  #isStopped = false;

  /** Returns undefined if neither the cluster nor the settings have a `proxyPort`. Throws if a port cannot be used. */
  static async plan(
    { file }: LocalCluster,
    settings: SettingValues,
    options: LocalProxyOptions,
  ): Promise<LocalProxy | undefined> {
    const ports = [...new Set([settings.proxyPort, file.proxyPort])].filter((port) => port !== undefined);
    if (ports.length === 0) return undefined;
    const { host } = file.nodes[0] as ClusterFileNode;
    for (const port of ports) {
      const where = `${socketText(host, port)} (${port === file.proxyPort ? "the proxy; --resp-port" : "--proxy-port"})`;
      const owner = file.nodes.find((node) => PORT_NAMES.some((which) => node[which] === port));
      if (owner !== undefined) throw new SherdError("SHERD_CONFIG_INVALID", `${where} is a port of ${owner.name}.`);
      const cause = await tryListenOnAll(host, port);
      if (cause?.code === "EADDRINUSE") throw new SherdError("SHERD_ADDRESS_IN_USE", `${where} is in use.`);
      if (cause !== undefined)
        throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${where}: ${cause.message}.`, { cause });
    }
    return new LocalProxy(file.nodes, ports, settings, options);
  }

  private constructor(
    nodes: readonly ClusterFileNode[],
    ports: readonly number[],
    settings: SettingValues,
    options: LocalProxyOptions,
  ) {
    this.#nodes = nodes;
    this.#ports = ports;
    this.#settings = settings;
    this.#options = options;
  }

  /**
   * Call it as the nodes start, so that its port is open when they are ready, and also if they find no quorum. Resolves
   * with the proxy's address when it serves, or with undefined if it has been stopped or has refused to start.
   */
  async start(nodesStarted: Promise<void>): Promise<{ readonly host: string; readonly port: number } | undefined> {
    const { host } = this.#nodes[0] as ClusterFileNode;
    // A free port is picked here, so that it stays the same when the proxy is restarted.
    const picked = await withFreePorts(this.#ports.map((respPort) => ({ host, respPort })));
    if (this.#isStopped) return undefined;
    const { sherd } = this.#options;
    const output = new HeldOutput(this.#options.print);
    const url = this.#nodes.map((node) => socketText(node.host, node.respPort)).join(",");
    const listen = picked.flatMap(({ respPort }) => ["--listen", socketText(host, respPort)]);
    // The nodes enforce a lower limit themselves, which CONFIG SET can raise.
    const clientsMax = Math.min(this.#settings.maxclients ?? 0, RANGES.maxClients[1]);
    const limits = clientsMax > PROXY_LIMITS.clientsMax ? ["--max-clients", `${clientsMax}`] : [];
    const flags = ["--url", url, ...listen, ...limits, "--log-level", "warn", "--supervised"];
    const environment = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !FOREIGN_VARIABLES.includes(name)),
    );
    const command = [...sherd, "proxy", ...flags, ...protectionFlags(this.#settings)] as const;
    const supervisor = new Supervisor([{ name: "proxy", command }], { environment, print: output.print });
    this.#supervisor = supervisor;
    supervisor.start();
    const isOver = Promise.race([supervisor.serves, supervisor.ended]);
    await Promise.race([isOver, nodesStarted.then(() => sleep(READY_WAIT_MS, undefined, { ref: false }))]);
    output.release(supervisor.readyNodes.length === 0 && !this.#isStopped);
    await isOver;
    return supervisor.readyNodes.length > 0 ? { host, port: picked[0]?.respPort as number } : undefined;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#supervisor?.stop();
  }

  kill(): void {
    this.#supervisor?.kill();
  }
}

/** The proxy presents the certificate of the client ports, also to nodes that require one. */
function protectionFlags(settings: SettingValues): string[] {
  const flags = settings.insecure === true ? ["--insecure"] : [];
  const tls = tlsSettings(settings).clients;
  if (tls === undefined) return flags;
  const { cert, key, ca } = tls.files;
  flags.push("--tls", "--same-certificate", "--tls-cert", cert, "--tls-key", key, "--tls-client-auth", tls.clientAuth);
  if (ca !== undefined) flags.push("--tls-ca", ca);
  if (tls.clientAuth === "require") flags.push("--cert", cert, "--key", key);
  return flags;
}
