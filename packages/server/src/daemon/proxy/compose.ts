/** Assembles a proxy from core, sockets and TLS, and takes it apart again. */
import { randomInt, randomUUID } from "node:crypto";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { RateLimitedLog, SherdError } from "../../core/base/index.ts";
import type { Env } from "../../core/env/index.ts";
import { PROXY_TICK_MS, type ProxySite, RedisProxy } from "../../core/proxy/index.ts";
import type { Front } from "../../front/listen.ts";
import { type ClientAddress, ClientPorts, type DetailsAccess, startProxyHttp } from "../../front/proxy/index.ts";
import { SocketLimit } from "../../front/socket-limit.ts";
import { LoopTimer } from "../../platform/loop-timer.ts";
import { Dialer } from "../../platform/net/index.ts";
import { PinnedCertificate } from "../../platform/tls/index.ts";
import { addressText } from "../../remote/address.ts";
import { type Deferred, deferred, ignoreRejection } from "../deferred.ts";
import { freePortOn } from "../local-addresses.ts";
import { withTimeout } from "../timeout.ts";
import { NodeTls } from "../tls.ts";
import { VERSION } from "../version.ts";
import { clientAddressText, inheritedAddressText, inheritedSocketText, type TcpAddress } from "./addresses.ts";
import { caDigester } from "./ca-digest.ts";
import type { LocalPort, ProxyConfig, SiteConfig } from "./config.ts";
import {
  DRAIN_MS_MAX,
  HANDOVER_LINGER_MS,
  HTTP_CONNECTIONS_MAX,
  KEEPALIVE_MS,
  PASSWORD_CHECK_MS_MAX,
  REFUSALS_MAX,
  SHORT_CONNECTION_MS_MAX,
} from "./limits.ts";

export class RunningProxy {
  /** The addresses for clients, with the ports that were bound. */
  readonly addresses: ClientAddress[] = [];
  readonly #config: ProxyConfig;
  readonly #log: Env["log"];
  readonly #tls: NodeTls;
  readonly #dialers: Dialer[] = [];
  readonly #core: RedisProxy;
  readonly #ports: ClientPorts;
  readonly #timer = new LoopTimer(() => this.#tick());
  readonly #ready: Deferred<void> = deferred();
  readonly #drained: Deferred<void> = deferred();
  readonly #passwordsChecked: Deferred<void> = deferred();
  readonly #onAcceptError: (error: Error) => void;
  readonly #httpFronts: Front[] = [];
  #httpAddress: TcpAddress | undefined;
  #state: "starting" | "serving" | "stopping" = "starting";
  #isPasswordNeedKnown = false;
  #wasReady = false;

  /** Resolves when the proxy listens, which it also does while the cluster is down. Rejects with a `SherdError`. */
  static async start(config: ProxyConfig, log: Env["log"]): Promise<RunningProxy> {
    const proxy = new RunningProxy(config, log, await NodeTls.open({ clients: config.tls }, log));
    try {
      await proxy.#listen();
    } catch (error) {
      await proxy.#close(proxy.#ports.stopListening());
      throw error;
    }
    return proxy;
  }

  private constructor(config: ProxyConfig, log: Env["log"], tls: NodeTls) {
    this.#config = config;
    this.#log = log;
    this.#tls = tls;
    ignoreRejection(this.#ready.promise);
    ignoreRejection(this.#passwordsChecked.promise);
    const warnings = new RateLimitedLog({ log });
    this.#onAcceptError = ({ message }) =>
      warnings.log(performance.now(), "warn", message, `a connection could not be accepted: ${message}`, {});
    const { clientsMax, bufferBytesMax, pauseMsMax, socketsMax, routing, orderedPipelines } = config;
    const listen = [...config.listen.map(clientAddressText), ...config.inherited.map(inheritedAddressText)].join(", ");
    this.#core = new RedisProxy(
      {
        monotonicMs: () => performance.now(),
        random32: () => randomInt(2 ** 32),
        log,
        defer: (work) => process.nextTick(work),
        soon: (work) => void setTimeout(work, 1),
      },
      {
        identity: {
          id: randomUUID(),
          host: hostname(),
          listen,
          version: VERSION,
          caSha256: caDigester(config.site.tls),
        },
        namedAddresses: config.listen.filter((address) => "host" in address).filter(({ host }) => isIP(host) === 0),
        site: this.#siteOf(config.site),
        standby: config.standby && this.#siteOf(config.standby),
        requiresPassword: this.#reliesOnPasswords,
        clientsMax,
        bufferBytesMax,
        pauseMsMax,
        socketsMax,
        routing,
        orderedPipelines,
      },
    );
    this.#ports = new ClientPorts(this.#core, {
      tls: tls.clients,
      socketMode: config.socketMode,
      socketLimit: new SocketLimit(socketsMax, REFUSALS_MAX),
      keepaliveMs: KEEPALIVE_MS,
      onError: this.#onAcceptError,
    });
  }

  /**
   * Resolves when a node serves for the first time. Rejects with SHERD_INSECURE if the proxy relies on passwords, and the
   * cluster turns out to need none. The caller must then end the proxy.
   */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Why the proxy cannot serve new clients, or undefined if it can. */
  get problem(): string | undefined {
    if (this.#state !== "serving") return `the proxy is ${this.#state}`;
    const { isReady, problem = "no node serves" } = this.#core.status;
    return isReady ? undefined : problem;
  }

  get httpAddress(): TcpAddress | undefined {
    return this.#httpAddress;
  }

  /** An unusable file is logged, and the old certificate stays in use. */
  async reloadCertificates(): Promise<void> {
    for (const dialer of this.#dialers) dialer.reload();
    await this.#tls.reload();
  }

  /** Lets clients finish what they have sent, for at most DRAIN_MS_MAX. Returns false if some were cut off. */
  async stop(): Promise<boolean> {
    this.#state = "stopping";
    const socketsClosed = this.#ports.stopListening();
    await withTimeout(DRAIN_MS_MAX, this.#drain(socketsClosed));
    const { isDrained, status } = this.#core;
    if (!isDrained) {
      const message = `clients are cut off after ${DRAIN_MS_MAX / 1_000} s, and the outcome of their last commands is unknown`;
      this.#log("warn", message, { clients: status.clients });
    }
    await this.#close(socketsClosed);
    return isDrained;
  }

  async #drain(socketsClosed: Promise<void>): Promise<void> {
    // A client that has just connected may not have sent its first command yet, and would not try again.
    await withTimeout(SHORT_CONNECTION_MS_MAX, this.#ports.recentConnectionsClosed(SHORT_CONNECTION_MS_MAX));
    this.#ports.endHandshakes();
    this.#core.beginShutdown();
    await this.#drained.promise;
    if (this.#config.inherited.length === 0) return await socketsClosed;
    await this.#ports.repliesWritten();
    await withTimeout(HANDOVER_LINGER_MS, socketsClosed);
  }

  get #reliesOnPasswords(): boolean {
    return this.#config.exposedAt !== undefined;
  }

  #siteOf({ seeds, credentials, tls, pinnedCertificate }: SiteConfig): ProxySite {
    const pinned = pinnedCertificate === undefined ? undefined : new PinnedCertificate(pinnedCertificate);
    const network = new Dialer({ log: this.#log, tls, pinned, keepaliveMs: KEEPALIVE_MS });
    this.#dialers.push(network);
    return { seeds, credentials, network };
  }

  async #listen(): Promise<void> {
    const { site, standby, listen, inherited, http } = this.#config;
    this.#tick();
    // If no node replies in time, listening is still safe, because nodes demand a password from the proxy's clients.
    if (this.#reliesOnPasswords) await withTimeout(PASSWORD_CHECK_MS_MAX, this.#passwordsChecked.promise);
    const bound = new Set<string>();
    const listenOnce = async (address: TcpAddress): Promise<number> => {
      // A name and one of its addresses may both be listed.
      if (bound.has(addressText(address))) return address.port;
      const { port } = (await this.#ports.listen(address)) as TcpAddress;
      bound.add(addressText({ ...address, port }));
      return port;
    };
    for (const address of listen)
      this.addresses.push(await ("port" in address ? bindAll(address, listenOnce) : this.#ports.listen(address)));
    if (http !== undefined) this.#httpAddress = await bindAll(http, (address) => this.#openHttp(address, http.details));
    // These come last, so that their clients keep waiting for the next proxy if this one cannot start.
    for (const socket of inherited) await this.#ports.adopt(socket);
    this.#state = "serving";
    const places = [...this.addresses.map(clientAddressText), ...inherited.map(inheritedSocketText)];
    this.#log("info", `listening on ${places.join(", ")}`, {
      version: VERSION,
      nodes: site.seeds.map(addressText),
      ...(standby !== undefined && { standby: standby.seeds.map(addressText) }),
      ...(this.#httpAddress !== undefined && { http: addressText(this.#httpAddress) }),
    });
  }

  async #openHttp(address: TcpAddress, details: DetailsAccess): Promise<number> {
    const { clientsMax, bufferBytesMax } = this.#config;
    const front = await startProxyHttp({
      ...address,
      details,
      tls: this.#tls.clients,
      connectionsMax: HTTP_CONNECTIONS_MAX,
      onError: this.#onAcceptError,
      problem: () => this.problem,
      scrape: () => {
        const { status, counts } = this.#core;
        const rejectedByPorts = this.#ports.rejected;
        const certificates = (): NodeTls["facts"] => this.#tls.facts;
        return { version: VERSION, status, counts, rejectedByPorts, clientsMax, bufferBytesMax, certificates };
      },
    });
    this.#httpFronts.push(front);
    return front.port;
  }

  #tick(): void {
    this.#timer.set(PROXY_TICK_MS);
    this.#core.tick();
    if (this.#state === "stopping") {
      if (this.#core.isDrained) this.#drained.resolve();
      return;
    }
    if (!this.#isPasswordNeedKnown) this.#checkPasswords();
    if (this.#wasReady || this.problem !== undefined) return;
    this.#wasReady = true;
    this.#ready.resolve();
  }

  /** Only the first answer counts. If the cluster drops its passwords later, nodes refuse the proxy's clients. */
  #checkPasswords(): void {
    const { exposedAt } = this.#config;
    const needsPassword = exposedAt === undefined || this.#core.status.clusterNeedsPassword;
    if (needsPassword === undefined) return;
    this.#isPasswordNeedKnown = true;
    if (exposedAt === undefined || needsPassword) return this.#passwordsChecked.resolve();
    const where = addressText(exposedAt);
    const detail = `The proxy would listen on ${where}, which other hosts can reach, but its clients need neither a password nor a certificate.`;
    const refusal = new SherdError("SHERD_INSECURE", detail, {
      advice:
        "Listen on 127.0.0.1 or a Unix socket, require client certificates with --tls-ca, or give the cluster's default user a password (docs/run/proxy.md). If the network is trusted, pass --insecure.",
    });
    this.#passwordsChecked.reject(refusal);
    this.#ready.reject(refusal);
  }

  async #close(socketsClosed: Promise<void>): Promise<void> {
    this.#timer.stop();
    this.#core.close();
    this.#ports.destroyConnections();
    for (const dialer of this.#dialers) dialer.close();
    this.#tls.close();
    await Promise.all([socketsClosed, ...this.#httpFronts.map((front) => front.close())]);
  }
}

/** Binds one port on all addresses of a host, and returns it. `bind` returns the port that it has got. */
async function bindAll(local: LocalPort, bind: (address: TcpAddress) => Promise<number>): Promise<TcpAddress> {
  let port = local.port === 0 && local.hosts.length > 1 ? await freePortOn(local.hosts) : local.port;
  for (const host of local.hosts) port = await bind({ host, port });
  return { host: local.host, port };
}
