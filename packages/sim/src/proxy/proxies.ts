import { nodeId } from "sherd/core/base";
import type { ConnectionHandler, Network } from "sherd/core/env";
import { networkSource } from "../evidence/index.ts";
import { namedSituation } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { RunOptions } from "../run-options.ts";
import type { Stage, Workload } from "../stage.ts";
import { Requester } from "../workload/index.ts";
import { Violation } from "../world/index.ts";
import { ProxyFaults } from "./faults.ts";
import { IMPATIENT_SITUATIONS } from "./impatient/situations.ts";
import { ImpatientWorkload } from "./impatient/workload.ts";
import { LostWatches } from "./lost-watches.ts";
import { RespNetwork } from "./resp-network.ts";
import { SessionUses } from "./session-uses.ts";
import { SimProxy } from "./sim-proxy.ts";

/** The share of the hosts whose clients use a proxy. A run draws one of these. */
const HOST_SHARES = [0.6, 1, 1] as const;
/** As for a node, this covers an election and the timeouts of stuck requests. */
const LIVENESS_MS = 30_000;
const POLL_MS = 50;
/** These keys never exist, and are spread over the slots. */
const ABSENT_KEYS = Array.from({ length: 8 }, (_, at) => `absent:${at}`);

/** The proxies of a run. A client that picks a host with a proxy connects to that proxy, which chooses the node. */
export class Proxies {
  readonly #stage: Stage;
  readonly #proxies: readonly SimProxy[];
  readonly #network: RespNetwork;
  readonly #faults: ProxyFaults;
  readonly #sabotage: Sabotage | undefined;

  constructor(stage: Stage, sabotage: Sabotage | undefined) {
    const { world, hosts, referee } = stage;
    const random = world.random.stream("proxies");
    this.#stage = stage;
    this.#sabotage = sabotage;
    this.#proxies = Array.from(
      { length: 1 + random.below(Math.min(2, stage.cluster.hosts.length)) },
      (_, at) =>
        new SimProxy(
          referee,
          `proxy-${at + 1}`,
          nodeId(`${at}`.padStart(40, "f")),
          new SessionUses(referee, stage.cluster.handovers),
        ),
    );
    const ids = this.#proxies.map(({ id }) => id);
    this.#network = new RespNetwork(world, hosts, ids);
    this.#faults = new ProxyFaults(referee, this.#network.network, hosts);
    const ends = [...hosts.map(({ info, name }) => ({ id: info.id, name })), ...this.#proxies];
    referee.observer.watch(networkSource(this.#network.network, new Map(ends.map(({ id, name }) => [id, name]))));
    const share = random.pick(HOST_SHARES);
    for (const [at, host] of hosts.entries())
      if (at < ids.length || random.chance(share)) host.proxy = this.#proxies[at % ids.length];
  }

  impatientClients(options: RunOptions): Workload {
    const situation = namedSituation(options, IMPATIENT_SITUATIONS, ({ what }) => what);
    return new ImpatientWorkload(this.#stage, this.#proxies, this.#faults, situation);
  }

  start(): void {
    for (const proxy of this.#proxies) {
      const network = this.#observed(proxy, this.#network.attach(proxy.id, proxy.process));
      proxy.start(this.#sabotage?.proxyNetwork?.(network) ?? network, this.#stage.cluster.hosts);
    }
  }

  #observed(proxy: SimProxy, network: Pick<Network, "dial">): Pick<Network, "dial"> {
    const dial: Network["dial"] = (host, port, handler) => {
      const watches = new LostWatches((key) => this.#stage.referee.note("watch lost", { key }));
      const followSessions = proxy.sessions.follow();
      const observer: ConnectionHandler = {
        onOpen: () => handler.onOpen(),
        onDrain: () => handler.onDrain(),
        onClose: (reason) => handler.onClose(reason),
        onData(bytes) {
          watches.onReplies(bytes);
          handler.onData(bytes);
        },
      };
      const connection = network.dial(host, port, observer);
      return {
        remote: connection.remote,
        pause: () => connection.pause(),
        resume: () => connection.resume(),
        close: () => connection.close(),
        write: (bytes) => {
          watches.onRequests(bytes);
          followSessions(bytes);
          this.#faults.onWrite(proxy, connection, bytes);
          return connection.write(bytes);
        },
      };
    };
    return { dial };
  }

  /** Ends the faults of the proxies. */
  end(): void {
    this.#faults.end();
  }

  /** Waits until each proxy serves writes to all shards. The caller must be sure that the shards have quorums. */
  awaitWrites(): void {
    const { world, hosts } = this.#stage;
    const untilMs = world.nowMs + LIVENESS_MS;
    for (const proxy of this.#proxies) {
      const own: readonly SimHost[] = hosts.filter((host) => host.proxy === proxy);
      const requester = new Requester({ world, hosts: own, isLimited: false }, world.random.stream("proxy check"), 0);
      let isServed = false;
      const ask = (): void =>
        requester.send(
          ABSENT_KEYS.map((key) => [["del", key]]),
          (outcomes) => {
            isServed = outcomes.every((outcome) => typeof outcome === "object");
            if (!isServed) world.after(POLL_MS, ask);
          },
        );
      ask();
      world.run(untilMs, () => isServed);
      if (!isServed) throw new Violation("a proxy serves while a quorum exists", `${proxy.process.name} does not`);
      requester.close();
    }
  }

  /** Waits until the delayed requests have arrived, and each client that waits then has got a reply. */
  awaitReplies(): void {
    const { world } = this.#stage;
    world.run(Math.max(world.nowMs, this.#faults.deliveredMs));
    const sinceMs = world.nowMs;
    const waits = (): string[] => this.#proxies.flatMap((proxy) => proxy.waitsSince(sinceMs));
    do world.runFor(POLL_MS);
    while (waits().length > 0 && world.nowMs < sinceMs + LIVENESS_MS);
    if (waits().length > 0) throw new Violation("every request gets a reply", waits().join("\n"));
  }

  /** Sends new connections to the nodes again, for the checks that mean a particular node. */
  detach(): void {
    for (const host of this.#stage.hosts) host.proxy = undefined;
  }

  /** Stops the proxies gracefully. The clients must have ended their work. */
  shutDown(): void {
    const { world } = this.#stage;
    const isDrained = (): boolean => this.#proxies.every((proxy) => proxy.isDrained);
    for (const proxy of this.#proxies) proxy.beginShutdown();
    world.runFor(LIVENESS_MS, isDrained);
    if (!isDrained()) throw new Violation("every request gets a reply", "a proxy does not finish its shutdown");
    for (const proxy of this.#proxies) proxy.close();
  }
}
