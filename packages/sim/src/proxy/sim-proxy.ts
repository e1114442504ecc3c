import type { NodeId } from "sherd/core/base";
import type { Network } from "sherd/core/env";
import { PROXY_LIMITS, PROXY_TICK_MS, type ProxyClient, type ProxyEnv, RedisProxy } from "sherd/core/proxy";
import type { ClientSocket } from "sherd/core/service/connection";
import type { Source } from "../evidence/index.ts";
import { type HostProxy, type SimHost, SimProcess } from "../node/index.ts";
import type { Referee } from "../referee/index.ts";
import type { Random, World } from "../world/index.ts";
import { ClientMonitor, type MonitoredProxy } from "./client-monitor.ts";
import { RespNetwork } from "./resp-network.ts";
import type { SessionUses } from "./session-uses.ts";

/** Some proxies give up early, because the faults of a run are shorter than the production limit. */
const SHORT_PAUSE_MS = [1_500, 5_000] as const;
const SHORT_PAUSE_PROBABILITY = 0.2;
const ROUTING_PROBABILITY = 0.9;
const ORDERS = [undefined, undefined, "no", "slot"] as const;

interface Settings extends Pick<HostProxy, "orderedPipelines"> {
  readonly pauseMsMax: number;
  readonly routing: boolean;
}

const drawSettings = (random: Random): Settings => ({
  pauseMsMax: random.chance(SHORT_PAUSE_PROBABILITY) ? random.between(...SHORT_PAUSE_MS) : PROXY_LIMITS.pauseMsMax,
  routing: random.chance(ROUTING_PROBABILITY),
  orderedPipelines: random.pick(ORDERS),
});

/** The process of one proxy. */
export class SimProxy implements HostProxy, MonitoredProxy {
  readonly world: World;
  readonly referee: Referee;
  readonly name: string;
  readonly id: NodeId;
  readonly process: SimProcess;
  readonly pauseMsMax: number;
  readonly orderedPipelines: HostProxy["orderedPipelines"];
  readonly sessions: SessionUses;
  isShuttingDown = false;
  readonly removedPasswords: Set<string> = new Set();
  readonly #settings: Settings;
  #proxy: RedisProxy | undefined;
  /** The monitors of the connected clients. */
  readonly #monitors: Set<ClientMonitor> = new Set();
  #clients = 0;
  #readyMs = 0;
  /** The last time at which the proxy had not been ready for the longest pause. */
  #expiredMs: number = Number.NEGATIVE_INFINITY;

  constructor(
    referee: Referee,
    name: string,
    id: NodeId,
    sessions: SessionUses,
    settings: Settings = drawSettings(referee.world.random.stream(`limits of ${name}`)),
  ) {
    const { world } = referee;
    this.world = world;
    this.referee = referee;
    this.name = name;
    this.id = id;
    this.process = new SimProcess(name, world, { ended() {}, mayEnd: () => false });
    this.pauseMsMax = settings.pauseMsMax;
    this.orderedPipelines = settings.orderedPipelines;
    this.#settings = settings;
    this.sessions = sessions;
  }

  start(network: Pick<Network, "dial">, hosts: readonly SimHost[]): void {
    const { world, process, orderedPipelines, sessions } = this;
    const random = world.random.stream(process.name);
    const env: ProxyEnv = {
      monotonicMs: () => world.age.uptimeMs + world.nowMs,
      random32: () => random.u32(),
      defer: (work) => world.after(0, () => process.run(work)),
      soon: (work) => world.after(1, () => process.run(work)),
      log(_level, message, fields) {
        sessions.hasBeenRefused ||= message.startsWith("a session cannot be opened");
        world.coverage.count(`proxy log: ${message.replace(/\d+/g, "#").slice(0, 40)}`);
        world.trace.event(`${process.name}: ${message} ${JSON.stringify(fields ?? {})}`);
      },
    };
    const identity = { id: process.name, host: this.name, listen: "127.0.0.1:6379", version: "sim" };
    const site = { seeds: hosts.map(RespNetwork.seedOf), network };
    const proxy = new RedisProxy(env, { identity, site, ...this.#settings });
    if (!this.#settings.routing) world.coverage.count("run with a proxy without routing");
    if (orderedPipelines !== undefined)
      world.coverage.count(`run with a proxy's ordered-pipelines ${orderedPipelines}`);
    this.#proxy = proxy;
    this.referee.observer.watch(this.#sourceFor(hosts));
    const tick = (): void => {
      if (this.#proxy === undefined) return;
      this.#observe();
      proxy.tick();
      if (proxy.status.isReady) this.#readyMs = world.nowMs;
      world.after(PROXY_TICK_MS, () => process.run(tick));
    };
    tick();
  }

  #sourceFor(hosts: readonly SimHost[]): Source {
    const place = { host: this.name };
    let nodeChanges = 0;
    return (report) => {
      if (this.process.paused) report("paused", place);
      if (nodeChanges !== this.nodeChanges) report("node changed", place);
      nodeChanges = this.nodeChanges;
      const [name = ""] = this.node?.split(":") ?? [];
      for (const host of hosts)
        if (host.wasAt(name) || RespNetwork.seedOf(host).host === name)
          report("node in use", { ...place, to: host.name });
    };
  }

  get nodeChanges(): number {
    return this.#proxy?.counts.nodeChanges ?? 0;
  }

  /** The number of commands that have got their replies on lanes. */
  get laneCommands(): number {
    return this.#proxy?.counts.laneCommands ?? 0;
  }

  get laneFallbacks(): number {
    return this.#proxy?.counts.laneFallbacks ?? 0;
  }

  /** The address of the node in use. */
  get node(): string | undefined {
    return this.#proxy?.status.node;
  }

  #observe(): void {
    if (this.world.nowMs - this.#readyMs >= this.pauseMsMax) this.#expiredMs = this.world.nowMs;
  }

  hasExpired(sinceMs: number): boolean {
    this.#observe();
    return this.#expiredMs >= sinceMs;
  }

  accept(socket: ClientSocket): Pick<ProxyClient, "onData" | "onEnd" | "onClose"> | undefined {
    this.#clients += 1;
    const remoteAddress = `10.0.0.1:${this.#clients % 2 ** 16}`;
    const monitor = new ClientMonitor(`client ${this.#clients} of ${this.process.name}`, this);
    const closing = (close: () => void) => (): void => {
      this.#monitors.delete(monitor);
      monitor.onClosed();
      close();
    };
    const client = this.#proxy?.accept({
      ...socket,
      remoteAddress,
      write(bytes) {
        monitor.onOutput(bytes);
        return socket.write(bytes);
      },
      close: closing(() => socket.close()),
      destroy: closing(() => socket.destroy()),
    });
    if (client === undefined) {
      socket.close();
      return undefined;
    }
    this.#monitors.add(monitor);
    const leaving = (leave: () => void) => (): void => {
      this.#monitors.delete(monitor);
      monitor.onLeft();
      leave();
    };
    return {
      onData(chunk) {
        monitor.onInput(chunk);
        client.onData(chunk);
      },
      onEnd: leaving(() => client.onEnd()),
      onClose: leaving(() => client.onClose()),
    };
  }

  /** Describes the clients that have waited for one reply since `sinceMs` or longer. */
  waitsSince(sinceMs: number): string[] {
    return [...this.#monitors].flatMap((monitor) => monitor.waitSince(sinceMs) ?? []);
  }

  beginShutdown(): void {
    this.isShuttingDown = true;
    this.process.run(() => this.#proxy?.beginShutdown());
  }

  get isDrained(): boolean {
    return this.#proxy?.isDrained === true;
  }

  close(): void {
    this.process.run(() => this.#proxy?.close());
    this.#proxy = undefined;
  }
}
