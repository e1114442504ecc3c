import { latin1, type NodeId } from "sherd/core/base";
import type { Connection } from "sherd/core/env";
import type { Place } from "../evidence/index.ts";
import { SimConnection, type SimNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Referee } from "../referee/index.ts";
import type { Random, World } from "../world/index.ts";
import type { SimProxy } from "./sim-proxy.ts";

/** The time between two faults. A run draws one of these ranges. */
const EVERY_MS = [
  [20, 300],
  [100, 1_000],
  [500, 4_000],
] as const;
/** A proxy leaves a silent node after a second, so about half of the faults last longer. */
const DURATION_MS = [10, 2_500] as const;
/** A connection is reset this long after a write, so that the request or its reply is in flight. */
const RESET_AFTER_MS = [0, 12] as const;
const OWN_DURATIONS_MS: Readonly<Record<string, readonly [number, number]>> = {
  // The harm lies near the timeouts of clients.
  "node hangs": [300, 3_000],
  // The request arrives long after the proxy and its client have given up on it.
  "request delayed": [2_000, 12_000],
};

interface Target {
  readonly proxy: SimProxy;
  /** The proxy's end of the connection on which it is writing. */
  readonly connection: SimConnection;
  readonly place: Place;
  readonly forMs: number;
}

/** The faults of the proxies and their network. Each strikes when a proxy writes, most often a numbered request. */
export class ProxyFaults {
  /** The time at which the last delayed request arrives. */
  deliveredMs = 0;
  readonly #world: World;
  /** The network's own source of evidence does not see the faults of single connections. */
  readonly #referee: Referee;
  /** The connections that lose all packets, until their proxy closes them. */
  readonly #dead: Map<SimConnection, Place> = new Map();
  readonly #network: SimNetwork;
  readonly #hosts: readonly SimHost[];
  readonly #random: Random;
  readonly #everyMs: readonly [number, number];
  readonly #kinds: readonly (readonly [string, (target: Target) => void])[];
  /** Maps a text to the time until which the requests that contain it are delayed. */
  readonly #delayed: Map<string, number> = new Map();
  #dueMs: number;
  #awaitsNumbered = false;
  #nextHangMs = 0;

  constructor(referee: Referee, network: SimNetwork, hosts: readonly SimHost[]) {
    const { world } = referee;
    const random = world.random.stream("proxy faults");
    this.#referee = referee;
    referee.observer.watch((report) => {
      for (const [connection, place] of this.#dead) {
        report("connection broken", place);
        if (connection.closed) this.#dead.delete(connection);
      }
    });
    this.#world = world;
    this.#network = network;
    this.#hosts = hosts;
    this.#random = random;
    this.#everyMs = random.pick(EVERY_MS);
    this.#dueMs = random.between(...this.#everyMs);
    this.#kinds = Object.entries(this.#allKinds()).filter(
      ([kind]) => kind === "reset" || random.stream(kind).chance(0.5),
    );
  }

  #allKinds(): Record<string, (target: Target) => void> {
    const network = this.#network;
    return {
      reset: (target) => this.#reset(target),
      "zombie request": (target) => {
        this.#delay(target);
        this.#reset(target);
      },
      "request delayed": (target) => this.#delay(target),
      "connection dead": ({ connection, place }) => {
        this.#dead.set(connection, place);
        // The request that is being written may still arrive.
        if (this.#random.chance(0.5)) connection.other?.dropPackets();
        this.#world.after(0, () => connection.dropPackets());
      },
      "node hangs": ({ connection, forMs }) => this.#hang(connection.link.to, forMs),
      "all connections reset": ({ connection: { link } }) =>
        this.#world.after(this.#random.between(...RESET_AFTER_MS), () => network.cut(link.from, link.to)),
      "requests held": ({ connection: { link }, forMs }) => this.#block(link.from, link.to, forMs),
      "replies held": ({ connection: { link }, forMs }) => this.#block(link.to, link.from, forMs),
      "cut off": ({ proxy, forMs }) => {
        for (const { info } of this.#hosts) {
          this.#block(proxy.id, info.id, 2 * forMs);
          this.#block(info.id, proxy.id, 2 * forMs);
        }
      },
      "slow replies": ({ connection: { link }, forMs }) => {
        network.slow(link.to, link.from, this.#random.pick([0, 200]), this.#random.pick([5, 50]));
        this.#world.after(forMs, () => network.slow(link.to, link.from, 0, Number.POSITIVE_INFINITY));
      },
      pause: ({ proxy: { process }, forMs }) => {
        process.pause();
        this.#world.after(forMs, () => process.resume());
      },
    };
  }

  /** The requests arrive even if the proxy closes the connection meanwhile. */
  #delay({ connection: { other }, place, forMs }: Target): void {
    this.#referee.note("link slow", place, forMs);
    other?.pause();
    this.#world.after(forMs, () => other?.resume());
    this.deliveredMs = Math.max(this.deliveredMs, this.#world.nowMs + forMs);
  }

  /** Hangs take at most half of the time, because they would otherwise follow the proxy until no quorum is left. */
  #hang(node: NodeId, forMs: number): void {
    const process = this.#hosts.find(({ info }) => info.id === node)?.process;
    if (process === undefined || process.paused || this.#world.nowMs < this.#nextHangMs) return;
    this.#nextHangMs = this.#world.nowMs + 2 * forMs;
    process.pause();
    this.#world.after(forMs, () => process.resume());
  }

  #reset({ connection, place }: Target): void {
    this.#referee.note("connection broken", place, RESET_AFTER_MS[1]);
    this.#world.after(this.#random.between(...RESET_AFTER_MS), () => connection.break());
  }

  #block(from: NodeId, to: NodeId, forMs: number): void {
    this.#network.block(from, to);
    this.#world.after(forMs, () => this.#network.unblock(from, to));
  }

  /** Holds back what all nodes send to the proxy, so that a hedge does not help. */
  holdReplies(proxy: SimProxy, forMs: number): void {
    for (const { info } of this.#hosts) this.#block(info.id, proxy.id, forMs);
  }

  /** Until `forMs` from now, no request that contains the text arrives, on whichever connection it is sent. */
  delayRequestsWith(text: string, forMs: number): void {
    this.#delayed.set(text, this.#world.nowMs + forMs);
  }

  #placeOf(proxy: SimProxy, connection: SimConnection): Place {
    const { name } = this.#hosts.find(({ info }) => info.id === connection.link.to) as SimHost;
    return { host: proxy.name, to: name };
  }

  onWrite(proxy: SimProxy, connection: Connection, bytes: Uint8Array): void {
    const [world, random] = [this.#world, this.#random];
    if (!(connection instanceof SimConnection)) return;
    for (const [text, untilMs] of this.#delayed)
      if (untilMs <= world.nowMs) this.#delayed.delete(text);
      else if (latin1(bytes).includes(text))
        this.#delay({ proxy, connection, place: this.#placeOf(proxy, connection), forMs: untilMs - world.nowMs });
    if (world.nowMs < this.#dueMs) return;
    if (this.#awaitsNumbered && !latin1(bytes).includes("SHERD.ONCE")) return;
    this.#dueMs = world.nowMs + random.between(...this.#everyMs);
    this.#awaitsNumbered = random.chance(0.7);
    const [kind, inject] = random.pick(this.#kinds);
    const [shortestMs, longestMs] = OWN_DURATIONS_MS[kind] ?? DURATION_MS;
    const forMs = random.between(shortestMs, longestMs);
    world.trace.event(`fault of ${proxy.process.name} at ${connection.remote}: ${kind}, ${Math.round(forMs)} ms`);
    world.coverage.count(`proxy fault: ${kind}`);
    inject({ proxy, connection, place: this.#placeOf(proxy, connection), forMs });
  }

  /** Starts no further fault. Those in progress end within seconds, but a dead connection stays dead. */
  end(): void {
    this.#dueMs = Number.POSITIVE_INFINITY;
  }
}
