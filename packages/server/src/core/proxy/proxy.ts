import { assert, RateLimitedLog } from "../base/index.ts";
import { ScriptRoutes } from "../service/dispatch/scripts/index.ts";
import { Handshakes, HedgeBudget, type Shared } from "./client/index.ts";
import { Lanes } from "./lanes/index.ts";
import { LANES_MAX, PROXY_LIMITS, ProxyCounts, type ProxyEnv, type ProxyOptions, type ProxyStatus } from "./options.ts";
import { WriteOrder } from "./order/index.ts";
import { OrderAdvice } from "./order-advice.ts";
import { Client, type ProxyClient, type ProxySocket } from "./proxy-client.ts";
import { reporterOf } from "./report.ts";
import { Cancellations, type Change, Sites } from "./sites/index.ts";
import { HEDGE_AFTER_MS, PROXY_TICK_MS } from "./timing.ts";

/** A longer gap between two ticks is a stall of this process, which says nothing about the nodes. */
const TICK_GAP_MS_MAX = 5 * PROXY_TICK_MS;
/** After the proxy has left a node that still answers, the requests in flight there have this long to complete. */
const GRACE_MS = 500;
const MEMORY_CHECK_MS = 100;
/** A shutdown gives the clients this long to finish their transactions, and then as long to the closing of sessions. */
const SHUTDOWN_STEP_MS = 1_000;

/** The proxy: its clients, and the cluster that they use. The host passes it the events of sockets, and ticks. */
export class RedisProxy {
  readonly counts: ProxyCounts = new ProxyCounts();
  readonly #shared: Shared;
  readonly #clients: Set<Client> = new Set();
  readonly #advice: OrderAdvice;
  readonly #socketsMax: number;
  #tickedMs: number;
  #memoryCheckedMs = 0;
  /** When the connections to a former node are closed. */
  #graceEndsMs: number = Number.POSITIVE_INFINITY;
  #isNodeSilent = false;
  #isShuttingDown = false;
  /** When a shutdown stops taking the input of the remaining clients. */
  #inputEndsMs: number = Number.POSITIVE_INFINITY;
  /** When a shutdown has finished with its last client. */
  #emptySinceMs: number = Number.POSITIVE_INFINITY;

  constructor(env: ProxyEnv, options: ProxyOptions) {
    const { counts } = this;
    const {
      clientsMax = PROXY_LIMITS.clientsMax,
      bufferBytesMax = PROXY_LIMITS.bufferBytesMax,
      pauseMsMax = PROXY_LIMITS.pauseMsMax,
      requiresPassword = false,
    } = options;
    this.#tickedMs = env.monotonicMs();
    this.#advice = new OrderAdvice(env, counts);
    this.#socketsMax = options.socketsMax ?? Number.POSITIVE_INFINITY;
    const log = new RateLimitedLog(env);
    const report = reporterOf(env, options.identity, counts, this.#clients, () => sites.missesOtherSite);
    const sites: Sites = new Sites(env, options, counts, { report, onChange: (change) => this.#onChange(change) });
    this.#shared = {
      env,
      counts,
      requiresPassword,
      isRouting: options.routing !== false,
      orderedPipelines: options.orderedPipelines,
      id: options.identity.id.replaceAll("-", "").padEnd(40, "0"),
      namedAddresses: options.namedAddresses ?? [],
      log,
      limits: { clientsMax, bufferBytesMax, pauseMsMax },
      sites,
      order: new WriteOrder(() => sites.active?.sessions.slots),
      cancellations: new Cancellations(env, log, sites),
      hedges: new HedgeBudget(),
      lanes: new Lanes(env, log, requiresPassword),
      scripts: new ScriptRoutes(),
      clients: this.#clients,
      sleepers: new Set(),
      handshakes: new Handshakes(),
    };
  }

  /** Returns undefined if the proxy has too many clients, or is shutting down. */
  accept(socket: ProxySocket): ProxyClient | undefined {
    if (this.#clients.size >= this.#shared.limits.clientsMax || this.#isShuttingDown) {
      this.counts.rejectedConnections += 1;
      return undefined;
    }
    this.counts.connections += 1;
    const client = new Client(this.#shared, socket, (done) => this.#clients.delete(done));
    this.#clients.add(client);
    client.resume();
    return client;
  }

  tick(): void {
    const { env, sites, sleepers, limits, order, hedges, cancellations, lanes } = this.#shared;
    const nowMs = env.monotonicMs();
    const elapsedMs = Math.min(nowMs - this.#tickedMs, TICK_GAP_MS_MAX);
    sites.tick(elapsedMs, limits.pauseMsMax);
    this.#tickedMs = nowMs;
    if (nowMs >= this.#graceEndsMs) this.#onChange("abrupt");
    if (nowMs >= this.#inputEndsMs) for (const client of this.#clients) client.end("draining");
    this.#noticeSilence();
    assert(order.size === 0 || this.#clients.size + cancellations.size > 0, "no claim outlives its owner");
    order.tick();
    hedges.tick(elapsedMs);
    lanes.tick(elapsedMs, Math.min(LANES_MAX, this.#socketsMax - this.#clients.size));
    this.#advice.tick(elapsedMs);
    for (const client of this.#clients) client.tick(elapsedMs);
    cancellations.tick(elapsedMs);
    const sleeping = [...sleepers];
    sleepers.clear();
    for (const client of sleeping) client.resume();
    if (nowMs - this.#memoryCheckedMs >= MEMORY_CHECK_MS) {
      this.#memoryCheckedMs = nowMs;
      this.#limitMemory();
      if (!sites.overflow.isEmpty) this.#checkOverflow();
    }
    if (this.#isShuttingDown && this.#clients.size === 0) {
      this.#emptySinceMs = Math.min(this.#emptySinceMs, nowMs);
      for (const site of sites.all) site.closeSessions(Number.POSITIVE_INFINITY);
    }
  }

  get status(): ProxyStatus {
    const { problem, active, target, all } = this.#shared.sites;
    const clients = [...this.#clients];
    const paused = clients.filter(
      ({ upstream, isBlocked, waitedMs }) => !isBlocked && (upstream.pause.isActive || waitedMs >= HEDGE_AFTER_MS),
    );
    return {
      isReady: problem === undefined && !this.#isShuttingDown,
      problem: this.#isShuttingDown ? "the proxy is shutting down" : problem,
      node: target?.site.choice.current?.name,
      site: active?.name,
      nodesKnown: active?.nodesKnown ?? 0,
      clients: clients.length,
      blockedClients: clients.filter(({ isBlocked }) => isBlocked).length,
      pausedClients: paused.length,
      longestWaitMs: paused.reduce((longest, { waitedMs }) => Math.max(longest, waitedMs), 0),
      cancellations: this.#shared.cancellations.size,
      sessions: all.reduce((sum, { sessions }) => sum + sessions.size, 0),
      lanes: this.#shared.lanes.size,
      bufferedBytes: this.#bufferedBytes,
      clusterNeedsPassword: active?.view?.needsPassword,
    };
  }

  /** Lets each client finish the commands that it has sent, except blocking ones, and then closes it. */
  beginShutdown(): void {
    this.#isShuttingDown = true;
    this.#inputEndsMs = this.#shared.env.monotonicMs() + SHUTDOWN_STEP_MS;
    for (const client of this.#clients) client.drain();
  }

  /** After `beginShutdown`: all clients have finished, and their sessions are closed. */
  get isDrained(): boolean {
    const emptyMs = this.#tickedMs - this.#emptySinceMs;
    const { sites, cancellations } = this.#shared;
    const hasWork = cancellations.size > 0 || sites.all.some((site) => site.hasSessionsToClose);
    return emptyMs >= (hasWork ? SHUTDOWN_STEP_MS : 0);
  }

  /** Closes all connections at once. The host must not call `tick` afterwards. */
  close(): void {
    this.#isShuttingDown = true;
    for (const client of this.#clients) client.kill();
    for (const site of this.#shared.sites.all) site.close();
    this.#shared.cancellations.close();
    this.#shared.lanes.keepOnly(undefined);
  }

  #onChange(change: Change): void {
    const { env, lanes, sites } = this.#shared;
    this.#graceEndsMs =
      change === "graceful" ? Math.min(this.#graceEndsMs, env.monotonicMs() + GRACE_MS) : Number.POSITIVE_INFINITY;
    for (const client of this.#clients) {
      if (change === "dataLost") client.upstream.abandon("the new cluster may lack its writes");
      client.leaveNode(change === "graceful");
    }
    if (change !== "graceful") lanes.keepOnly(sites.target?.site);
  }

  /** The proxy stays with a silent node if no other answers, and its clients must not trust their caches meanwhile. */
  #noticeSilence(): void {
    const wasSilent = this.#isNodeSilent;
    this.#isNodeSilent = this.#shared.sites.active?.choice.isSilent === true;
    if (wasSilent || !this.#isNodeSilent) return;
    for (const client of this.#clients) {
      client.upstream.onSilence();
      client.resume();
    }
  }

  /** Keeps the other nodes in use while clients are there. A client must not trust its cache while its node is silent. */
  #checkOverflow(): void {
    for (const { upstream } of this.#clients) {
      const isDown = this.#shared.sites.overflow.use(upstream.target)?.isDown === true;
      if (isDown && upstream.isCurrent && upstream.state?.isTracking === true) upstream.onClose();
    }
  }

  get #bufferedBytes(): number {
    let bytes = 0;
    for (const client of this.#clients) bytes += client.bufferedBytes;
    return bytes;
  }

  /** Like `maxmemory-clients` in Redis, this disconnects the clients with the largest buffers. */
  #limitMemory(): void {
    const { log, env, limits } = this.#shared;
    let excess = this.#bufferedBytes - limits.bufferBytesMax;
    if (excess <= 0) return;
    for (const client of [...this.#clients].sort((left, right) => right.bufferedBytes - left.bufferedBytes)) {
      if (excess <= 0) break;
      const { address, bufferedBytes } = client;
      const message =
        "a client is disconnected, because the proxy's buffers are full and it has the largest; it sends or leaves unread too much, or the limit is too low for its values";
      log.log(env.monotonicMs(), "warn", "evicted", message, {
        client: address,
        bufferedBytes,
        bufferBytesMax: limits.bufferBytesMax,
      });
      this.counts.evictedClients += 1;
      excess -= bufferedBytes;
      client.kill();
    }
  }
}
