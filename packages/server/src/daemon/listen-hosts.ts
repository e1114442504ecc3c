/**
 * Chooses the addresses on which a node listens. Debian and Ubuntu map a host's own name to 127.0.1.1 in /etc/hosts, so
 * a node that listened only on its name could be reached by no other host.
 */
import { createSocket } from "node:dgram";
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { isLoopback } from "./exposure.ts";
import type { TlsSettings } from "./tls.ts";

export interface ListenRequest {
  /** The advertised host. */
  readonly host: string;
  /** The hosts of the other nodes. */
  readonly peers: readonly string[];
  readonly tls: TlsSettings | undefined;
  readonly hasPasswords: boolean;
}

export interface ListenChoice {
  readonly hosts: readonly [string, ...string[]];
  readonly warning?: string;
}

/** What the choice needs to know about this host's network. Tests replace it. */
export interface HostNetwork {
  /** Returns the address that a connection to `host` would use, or undefined if the name does not resolve. */
  resolve(host: string): Promise<string | undefined>;
  /** Returns the local address of a connection to `address`, or undefined if there is no route. */
  sourceFor(address: string): Promise<string | undefined>;
  /** The IPv4 addresses of all interfaces except loopback. */
  ownAddresses(): string[];
}

/** No packet is sent to this port. */
const DISCARD_PORT = 9;

const systemNetwork: HostNetwork = {
  resolve: (host) =>
    lookup(host).then(
      ({ address }: LookupAddress) => address,
      () => undefined,
    ),
  async sourceFor(address) {
    // Connecting a UDP socket only selects a route.
    const socket = createSocket(isIP(address) === 6 ? "udp6" : "udp4");
    socket.connect(DISCARD_PORT, address);
    const source = await once(socket, "connect").then(
      () => socket.address().address,
      () => undefined,
    );
    socket.close();
    return source;
  },
  ownAddresses: () =>
    Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter(({ family, internal }) => family === "IPv4" && !internal)
      .map(({ address }) => address),
};

/**
 * If the node's name means loopback only here, and the node is fully protected, it also listens on the addresses by which
 * it reaches the other nodes. It keeps the loopback address, because local programs resolve the name to that. A wildcard
 * address would instead take the port of a proxy on 127.0.0.1, and open interfaces that the cluster does not use.
 */
export async function chooseListenHosts(
  { host, peers, tls, hasPasswords }: ListenRequest,
  network: HostNetwork = systemNetwork,
): Promise<ListenChoice> {
  const local = await loopbackAddressOfName(host, network);
  if (local === undefined) return { hosts: [host] };
  const stay = (reason: string): ListenChoice => ({ hosts: [host], warning: unreachableText(host, local, reason) });
  const resolved = await Promise.all([...new Set(peers)].map((peer) => network.resolve(peer)));
  const known = resolved.filter((address) => address !== undefined);
  const remote = await withoutLoopback(known);
  const isWhollyLocal = remote.length === 0 && known.length === resolved.length;
  // TLS suggests that clients on other hosts are expected.
  if (isWhollyLocal) return tls?.clients === undefined ? { hosts: [host] } : stay("");
  const isAuthenticated = hasPasswords || tls?.clients?.clientAuth === "require";
  if (tls?.peers === undefined || tls.clients === undefined || !isAuthenticated)
    return stay(" A node adds a reachable address by itself only with TLS on all ports and authenticated clients.");
  const sources = await Promise.all(remote.map((address) => network.sourceFor(address)));
  const routed = await withoutLoopback(sources.filter((address) => address !== undefined));
  // The other hosts' names may not resolve yet, and the node must be reachable once they do.
  const [first, ...others] = new Set(routed.length > 0 ? routed : network.ownAddresses());
  if (first === undefined) return stay(" This host has no other address yet.");
  return { hosts: [first, ...others, host] };
}

/** Returns a warning if a server that listens on `host` was probably meant to be reachable from other hosts, and is not. */
export async function loopbackNameWarning(host: string): Promise<string | undefined> {
  const local = await loopbackAddressOfName(host, systemNetwork);
  return local === undefined ? undefined : unreachableText(host, local, "");
}

/** An address, or a name such as `localhost`, means loopback on every host, so the operator has asked for that. */
async function loopbackAddressOfName(host: string, network: HostNetwork): Promise<string | undefined> {
  if (isIP(host) !== 0 || /localhost|loopback/i.test(host)) return undefined;
  const address = await network.resolve(host);
  return address !== undefined && (await isLoopback(address)) ? address : undefined;
}

async function withoutLoopback(addresses: readonly string[]): Promise<string[]> {
  const areLoopback = await Promise.all(addresses.map((address) => isLoopback(address)));
  return addresses.filter((_, at) => areLoopback[at] === false);
}

const unreachableText = (host: string, address: string, reason: string): string =>
  `no other host can connect, because ${host} resolves to the loopback address ${address} here.${reason} To be reachable, give ${host} this host's network address in /etc/hosts, and restart`;
