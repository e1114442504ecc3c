import { assert, type GroupId, type NodeId } from "sherd/core/base";
import type { Connection, ConnectionHandler, Network } from "sherd/core/env";
import type { Random, World } from "../world/index.ts";
import { SimConnection } from "./connection.ts";
import { Endpoint } from "./endpoint.ts";
import { Link } from "./link.ts";

export interface NetworkOptions {
  /** The minimum and maximum one-way latency. */
  readonly latencyMs: readonly [number, number];
  /** The probability that a message is lost. Real links drop whole messages when a queue is full. */
  readonly lossProbability: number;
  /** The probability that a Raft message is reordered. Real links never do this, and only Raft must tolerate it. */
  readonly reorderProbability: number;
  /** The probability that a Raft message is duplicated. */
  readonly duplicateProbability: number;
  /** The probability that a connection's data in flight still arrives completely after its process is killed. */
  readonly lateProbability: number;
  /** Replaces the size of each connection's send buffer. */
  readonly sendBufferBytes?: number | undefined;
}

/** A network that only delays messages, by a one-way latency in this range. */
export const reliableNetwork = (...latencyMs: readonly [minMs: number, maxMs: number]): NetworkOptions => ({
  latencyMs,
  lossProbability: 0,
  reorderProbability: 0,
  duplicateProbability: 0,
  lateProbability: 0,
});

/** The probability that dialling an unused address fails with an error instead of silence. */
const NO_ROUTE_PROBABILITY = 0.5;

/** The node that last used an address, and whether its host still refuses connections. */
interface Gone {
  readonly node: NodeId;
  readonly refuses: boolean;
}

/** The network between all nodes. Processes bind addresses, but faults apply to pairs of nodes, not of addresses. */
export class SimNetwork {
  readonly #world: World;
  readonly #random: Random;
  readonly #latencyMs: readonly [number, number];
  /** The options, whose message faults apply before a message enters a stream. */
  options: NetworkOptions;
  /** The nodes that get no replies to the commands that they forward. */
  readonly repliesLostTo: Set<NodeId> = new Set();
  /** The groups whose replicas get no Raft messages, or only those without entries, so that their leader stays. */
  readonly lostInGroup: Map<GroupId, "messages" | "appends"> = new Map();
  /** The links that any fault has ever touched. All others are healthy. */
  readonly disturbedLinks: Set<Link> = new Set();
  /** A firewall drops the connections that the first node of each pair dials to the second. */
  readonly #filtered: Set<Link> = new Set();
  readonly #links: Map<string, Link> = new Map();
  readonly #endpoints: Map<string, Endpoint> = new Map();
  readonly #gone: Map<string, Gone> = new Map();
  /** Connection ends whose host lost power. Their peers have not noticed. */
  #orphans: { readonly node: NodeId; readonly connection: SimConnection }[] = [];

  constructor(world: World, nodes: readonly NodeId[], options: NetworkOptions) {
    this.#world = world;
    this.#random = world.random.stream("network");
    this.#latencyMs = options.latencyMs;
    this.options = options;
    for (const from of nodes) {
      for (const to of nodes) {
        this.#links.set(`${from} ${to}`, new Link(world, this.#random, from, to, this.#latencyMs));
      }
    }
  }

  // --- Processes

  /** Binds a node's peer address for a new process. `run` runs an event in that process. */
  bind(node: NodeId, address: string, run: (body: () => void) => void): Network {
    assert(!this.#endpoints.has(address), `the address ${address} is free`);
    const endpoint = new Endpoint(
      { dial: (from, to, port, handler) => this.#dial(from, `${to}:${port}`, handler) },
      node,
      address,
      run,
    );
    this.#endpoints.set(address, endpoint);
    this.#gone.delete(address);
    for (const { node: owner, connection } of this.#orphans) if (owner === node) connection.reset();
    this.#orphans = this.#orphans.filter(({ node: owner }) => owner !== node);
    return endpoint;
  }

  /** Unbinds a process that has exited. With `refuses`, its host is still up, so peers notice at once. */
  unbind(node: NodeId, refuses: boolean): void {
    const endpoint = [...this.#endpoints.values()].find((candidate) => candidate.node === node);
    if (endpoint === undefined) return;
    endpoint.alive = false;
    this.#endpoints.delete(endpoint.address);
    this.#gone.set(endpoint.address, { node, refuses });
    for (const connection of endpoint.connections) {
      const whole = this.#random.chance(this.options.lateProbability);
      if (!refuses) {
        connection.fallSilent();
        this.#orphans.push({ node, connection });
      } else if (whole) {
        connection.close();
      } else {
        connection.cut();
      }
    }
  }

  /** Records that the host has moved away from this address, which no longer responds. */
  vacate(address: string): void {
    this.#gone.delete(address);
  }

  // --- Faults

  block(from: NodeId, to: NodeId): void {
    this.#disturb(from, to).block();
  }

  unblock(from: NodeId, to: NodeId): void {
    this.#link(from, to).unblock();
  }

  /** Makes a firewall drop the connections that `from` dials to `to`. Those that `to` dials keep working. */
  filterDials(from: NodeId, to: NodeId): void {
    this.#filtered.add(this.#disturb(from, to));
    for (const { connections } of this.#endpoints.values()) {
      for (const end of connections) {
        if (end.link !== this.#link(from, to) || !end.hasDialed) continue;
        end.dropPackets();
        end.other?.dropPackets();
        this.#disturb(to, from);
      }
    }
  }

  filtersDials(link: Link): boolean {
    return this.#filtered.has(link);
  }

  /** The connections that the firewall has dropped stay dead. */
  allowDials(from: NodeId, to: NodeId): void {
    this.#filtered.delete(this.#link(from, to));
  }

  /** Adds latency and limits the bandwidth in one direction. */
  slow(from: NodeId, to: NodeId, addedMs: number, bytesPerMs: number): void {
    this.#disturb(from, to).slow(addedMs, bytesPerMs);
  }

  losePackets(from: NodeId, to: NodeId, probability: number): void {
    this.#disturb(from, to).packetLoss = probability;
  }

  limitPackets(from: NodeId, to: NodeId, bytesMax: number): void {
    this.#disturb(from, to).packetBytesMax = bytesMax;
  }

  /** Ends all network faults. */
  heal(): void {
    this.options = { ...this.options, lossProbability: 0, reorderProbability: 0, duplicateProbability: 0 };
    this.#filtered.clear();
    this.repliesLostTo.clear();
    this.lostInGroup.clear();
    for (const link of this.#links.values()) {
      link.slow(0, Number.POSITIVE_INFINITY);
      link.packetLoss = 0;
      link.packetBytesMax = Number.POSITIVE_INFINITY;
      link.unblock();
    }
  }

  /**
   * Breaks all connections between two nodes. `left` notices at once, and `right` first receives a prefix of the data
   * in flight. Returns false if there was no connection.
   */
  cut(left: NodeId, right: NodeId): boolean {
    let broken = false;
    for (const endpoint of this.#endpoints.values()) {
      if (endpoint.node !== left) continue;
      for (const connection of endpoint.connections) {
        if (connection.link.to !== right) continue;
        broken = true;
        this.#disturb(left, right).brokenConnections += 1;
        connection.break();
      }
    }
    return broken;
  }

  onMessageLost(from: NodeId, to: NodeId): void {
    this.#world.coverage.count("message lost");
    this.#disturb(from, to).lostMessages += 1;
  }

  #disturb(from: NodeId, to: NodeId): Link {
    const link = this.#link(from, to);
    this.disturbedLinks.add(link);
    return link;
  }

  // --- Connections

  #dial(from: Endpoint, address: string, handler: ConnectionHandler): Connection {
    const node = this.#endpoints.get(address)?.node ?? this.#gone.get(address)?.node;
    const link = this.#link(from.node, node ?? from.node);
    const here = new SimConnection(this.#world, this.#random, from, link, address, this.options.sendBufferBytes);
    here.handler = handler;
    here.hasDialed = true;
    if (node !== undefined) link.attempt(() => this.#receiveSyn(here, address));
    else if (this.#random.chance(NO_ROUTE_PROBABILITY)) link.attempt(() => here.end("failed"));
    return here;
  }

  /** Handles the arrival of a connection's first packet (SYN) at the address. */
  #receiveSyn(here: SimConnection, address: string): void {
    if (here.closed || this.#filtered.has(here.link)) return;
    const back = this.#link(here.link.to, here.link.from);
    const target = this.#endpoints.get(address);
    if (target === undefined) {
      if (this.#gone.get(address)?.refuses === true) back.attempt(() => here.end("refused"));
      return;
    }
    if (target.node !== here.link.to) return;
    const { sendBufferBytes } = this.options;
    const there = new SimConnection(this.#world, this.#random, target, back, here.endpoint.address, sendBufferBytes);
    here.other = there;
    there.other = here;
    target.take(there);
    back.attempt(() =>
      here.endpoint.run(() => {
        if (!here.closed) here.handler?.onOpen();
      }),
    );
  }

  #link(from: NodeId, to: NodeId): Link {
    const link = this.#links.get(`${from} ${to}`);
    assert(link !== undefined, "messages go from one node of the cluster to another");
    return link;
  }
}
