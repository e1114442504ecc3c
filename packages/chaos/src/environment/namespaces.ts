import { reasonOf, runCommand } from "./run-command.ts";

/** This range is reserved for benchmarking (RFC 2544), so no host on the internet uses it. */
const NETWORK = "198.18";
const PREFIX_LENGTH = 24;
const THIRD_BYTES = 256;
/** The last octets at which the nodes' first and second addresses start. A node switches addresses when it moves. */
const FIRST_HOST = 10;
const SECOND_HOST = 110;
/** A MAC address that no interface has. The bridge floods frames for it, and every node discards them. */
const UNUSED_MAC = "02:00:5e:00:00:00";
const DEVICE = "eth0";

interface NodeNetwork {
  readonly namespace: string;
  /** The bridge's end of the node's veth pair. */
  readonly port: string;
  readonly addresses: readonly [string, string];
}

/**
 * One network namespace per node, all attached to one bridge. This process and its clients stay in the host's namespace
 * and use the bridge's own address.
 *
 * A one-way partition is a bogus entry in the sender's neighbour (ARP) table. Packets are then dropped silently, as in
 * a real network, whereas a blackhole route would give the sender an immediate error.
 */
export class Namespaces {
  readonly #bridge: string;
  readonly #nodes: ReadonlyMap<string, NodeNetwork>;
  readonly #cuts = new Set<string>();
  readonly #slow = new Set<string>();
  /** Why latency and packet loss cannot be injected, or undefined if they can. */
  slowReason: string | undefined;

  private constructor(bridge: string, nodes: ReadonlyMap<string, NodeNetwork>) {
    this.#bridge = bridge;
    this.#nodes = nodes;
  }

  /**
   * Creates the network, or returns the reason why it cannot be created. `prefix` starts every name. It can have at
   * most 10 characters, because device names are limited to 15.
   */
  static async create(prefix: string, names: readonly string[]): Promise<Namespaces | string> {
    if (process.platform !== "linux") return "needs Linux";
    let network: Namespaces | undefined;
    try {
      const third = await freeThirdByte();
      const nodes = new Map(
        names.map((name, at): [string, NodeNetwork] => [
          name,
          {
            namespace: `${prefix}-${at + 1}`,
            port: `${prefix}v${at + 1}`,
            addresses: [`${NETWORK}.${third}.${FIRST_HOST + at}`, `${NETWORK}.${third}.${SECOND_HOST + at}`],
          },
        ]),
      );
      network = new Namespaces(`${prefix}br`, nodes);
      await network.#build(`${NETWORK}.${third}.1`);
      return network;
    } catch (error) {
      await network?.dispose();
      return `network namespaces cannot be created: ${reasonOf(error)}`;
    }
  }

  /** Returns the node's first address for an even `addressVersion`, and its second for an odd one. */
  host(name: string, addressVersion: number): string {
    return this.#node(name).addresses[addressVersion % 2 === 0 ? 0 : 1];
  }

  runner(name: string): readonly string[] {
    return ["nsenter", `--net=/run/netns/${this.#node(name).namespace}`, "--"];
  }

  /** Takes the node's link down, which isolates it from peers and clients. */
  async unplug(name: string): Promise<void> {
    await runCommand("ip", "link", "set", this.#node(name).port, "down");
  }

  async plug(name: string): Promise<void> {
    await runCommand("ip", "link", "set", this.#node(name).port, "up");
  }

  /** Drops the packets from `from` to `to`. The opposite direction is not affected. */
  async cut(from: string, to: string): Promise<void> {
    this.#cuts.add(`${from} ${to}`);
    for (const address of this.#node(to).addresses) {
      await this.#ip(from, "neigh", "replace", address, "lladdr", UNUSED_MAC, "dev", DEVICE, "nud", "permanent");
    }
  }

  async join(from: string, to: string): Promise<void> {
    if (!this.#cuts.delete(`${from} ${to}`)) return;
    for (const address of this.#node(to).addresses) await this.#ip(from, "neigh", "del", address, "dev", DEVICE);
  }

  async slowDown(name: string, delayMs: number, lossPercent: number): Promise<void> {
    const { namespace, port } = this.#node(name);
    const how = ["netem", "delay", `${delayMs}ms`, `${Math.ceil(delayMs / 2)}ms`, "loss", `${lossPercent}%`];
    this.#slow.add(name);
    await runCommand("tc", "qdisc", "replace", "dev", port, "root", ...how);
    await runCommand("tc", "-n", namespace, "qdisc", "replace", "dev", DEVICE, "root", ...how);
  }

  async speedUp(name: string): Promise<void> {
    if (!this.#slow.delete(name)) return;
    const { namespace, port } = this.#node(name);
    await runCommand("tc", "qdisc", "del", "dev", port, "root");
    await runCommand("tc", "-n", namespace, "qdisc", "del", "dev", DEVICE, "root");
  }

  /** Removes whatever part of the network exists. The processes in the namespaces must have exited. */
  async dispose(): Promise<void> {
    const existing = await runCommand("ip", "netns", "list");
    const spaces = new Set(existing.split("\n").map((line) => line.split(" ")[0]));
    const links = new Set(await deviceNames());
    for (const { namespace, port } of this.#nodes.values()) {
      // Deleting one end of a veth pair deletes both.
      if (links.has(port)) await runCommand("ip", "link", "del", port);
      if (spaces.has(namespace)) await runCommand("ip", "netns", "del", namespace);
    }
    if (links.has(this.#bridge)) await runCommand("ip", "link", "del", this.#bridge);
  }

  async #build(own: string): Promise<void> {
    await runCommand("ip", "link", "add", this.#bridge, "type", "bridge");
    await runCommand("ip", "addr", "add", `${own}/${PREFIX_LENGTH}`, "dev", this.#bridge);
    await runCommand("ip", "link", "set", this.#bridge, "up");
    for (const [name, { namespace, port, addresses }] of this.#nodes) {
      await runCommand("ip", "netns", "add", namespace);
      await runCommand("ip", "link", "add", port, "type", "veth", "peer", "name", DEVICE, "netns", namespace);
      await runCommand("ip", "link", "set", port, "master", this.#bridge, "up");
      for (const address of addresses) {
        await this.#ip(name, "addr", "add", `${address}/${PREFIX_LENGTH}`, "dev", DEVICE);
      }
      await this.#ip(name, "link", "set", DEVICE, "up");
      await this.#ip(name, "link", "set", "lo", "up");
      // Permission to create a namespace does not imply permission to enter it, so check that too.
      const [program, ...args] = this.runner(name) as [string, ...string[]];
      await runCommand(program, ...args, "true");
    }
    const [first] = this.#nodes.keys();
    try {
      await this.slowDown(first as string, 1, 0);
      await this.speedUp(first as string);
    } catch (error) {
      this.slowReason = `tc netem is not available: ${reasonOf(error)}`;
      this.#slow.clear();
    }
  }

  async #ip(name: string, ...args: readonly string[]): Promise<void> {
    await runCommand("ip", "-n", this.#node(name).namespace, ...args);
  }

  #node(name: string): NodeNetwork {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`no namespace for ${name}`);
    return node;
  }
}

async function deviceNames(): Promise<string[]> {
  const links = JSON.parse(await runCommand("ip", "-j", "link")) as { ifname: string }[];
  return links.map(({ ifname }) => ifname);
}

/** Finds a /24 subnet for which this host has no route, and returns its third octet. */
async function freeThirdByte(): Promise<number> {
  const routes = await runCommand("ip", "-j", "route");
  for (let tries = 0; tries < THIRD_BYTES; tries += 1) {
    const third = Math.floor(Math.random() * THIRD_BYTES);
    if (!routes.includes(`${NETWORK}.${third}.`)) return third;
  }
  throw new Error(`all of ${NETWORK}.0.0/16 is in use`);
}
