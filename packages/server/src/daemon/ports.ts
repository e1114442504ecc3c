import { SherdError } from "../core/base/index.ts";
import type { NodeAddresses } from "../core/replication/cluster/index.ts";
import { ANY_PORT, type ClusterFile, PORT_NAMES, type PortName } from "../planning/cluster-file.ts";
import { type Addresses, freePortOn, localAddressesOf, tryListen } from "./local-addresses.ts";

/** Formats `host:port`, with brackets around an IPv6 address. */
export const socketText = (host: string, port: number): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** `respPort` → `--resp-port`. */
const flagOf = (portName: string): string => `--${portName.replace("Port", "-port")}`;

/**
 * Tries to bind every address in the file before any node starts, so that a port in use gives one clear error instead
 * of a half-started cluster. If another process takes a port after this check, the node reports it.
 */
export async function checkPortsFree(file: Pick<ClusterFile, "nodes">): Promise<void> {
  for (const node of file.nodes) {
    for (const which of PORT_NAMES) {
      const error = await tryListenOnAll(node.host, node[which]);
      if (error === undefined) continue;
      const where = `${socketText(node.host, node[which])} (${node.name}; ${flagOf(which)})`;
      if (error.code === "EADDRINUSE") throw new SherdError("SHERD_ADDRESS_IN_USE", `${where} is in use.`);
      throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${where}: ${error.message}.`, { cause: error });
    }
  }
}

/** Returns the error if the port cannot be bound on one of the host's addresses. */
export async function tryListenOnAll(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  const errors = await Promise.all((await localAddressesOf(host)).map((address) => tryListen(address, port)));
  return errors.find((error) => error !== undefined);
}

type Ports = { readonly host: string } & Readonly<Partial<Record<PortName, number>>>;

/**
 * Replaces each ANY_PORT with a free port. A node must know its ports before it listens, because it advertises them.
 * Another process may take a port in between, and the node then fails with SHERD_ADDRESS_IN_USE.
 */
export async function withFreePorts<Node extends Ports>(
  nodes: readonly Node[],
  listen?: string | Addresses,
): Promise<Node[]> {
  const taken = new Set<number | undefined>(nodes.flatMap((node) => PORT_NAMES.map((which) => node[which])));
  const placed: Node[] = [];
  for (const node of nodes) {
    const picked: Partial<Record<PortName, number>> = {};
    for (const which of PORT_NAMES.filter((name) => node[name] === ANY_PORT)) {
      const hosts = typeof listen === "object" ? listen : await localAddressesOf(listen ?? node.host);
      picked[which] = await freePortOn(hosts, taken);
      taken.add(picked[which]);
    }
    placed.push({ ...node, ...picked });
  }
  return placed;
}

/** Returns the address on which a node can listen for `host`. Throws SHERD_CONFIG_INVALID with the system's cause. */
export async function usableListenHost(host: string): Promise<string> {
  const cause = await tryListen(host, ANY_PORT);
  // A host that is out of ephemeral ports still has the address.
  if (cause === undefined || cause.code === "EADDRINUSE") return host;
  // `::` stands for all addresses of both families, also if the kernel has no IPv6.
  if (host === "::" && cause.code === "EAFNOSUPPORT") return "0.0.0.0";
  throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${host}: ${cause.message}.`, {
    cause,
    advice: "If the network is still starting, try again. Otherwise correct the host, or set --listen.",
  });
}

export function describeAddresses(addresses: NodeAddresses): string {
  return PORT_NAMES.map((which) => `${which.replace("Port", "")} ${socketText(addresses.host, addresses[which])}`).join(
    ", ",
  );
}
