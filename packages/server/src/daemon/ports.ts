import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { SherdError } from "../core/base/index.ts";
import type { NodeAddresses } from "../core/replication/cluster/index.ts";
import { ANY_PORT, type ClusterFile, PORT_NAMES, type PortName } from "../planning/cluster-file.ts";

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
      const error = await tryListen(node.host, node[which]);
      if (error === undefined) continue;
      const where = `${socketText(node.host, node[which])} (${node.name}; ${flagOf(which)})`;
      if (error.code === "EADDRINUSE") throw new SherdError("SHERD_ADDRESS_IN_USE", `${where} is in use.`);
      throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${where}: ${error.message}.`, { cause: error });
    }
  }
}

type Ports = { readonly host: string } & Readonly<Partial<Record<PortName, number>>>;

/**
 * Replaces each ANY_PORT with a free port. A node must know its ports before it listens, because it advertises them.
 * Another process may take a port in between, and the node then fails with SHERD_ADDRESS_IN_USE.
 */
export async function withFreePorts<Node extends Ports>(nodes: readonly Node[], listenHost?: string): Promise<Node[]> {
  const fixed = new Set(nodes.flatMap((node) => PORT_NAMES.map((which) => node[which])));
  // Keep all ports open until the end, so that the system does not return the same port twice.
  const held: Server[] = [];
  const pick = async (host: string): Promise<number> => {
    for (;;) {
      const server = createServer((socket) => socket.destroy());
      await once(server.listen({ host, port: ANY_PORT, exclusive: true }), "listening").catch((cause: Error) => {
        throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${host}: ${cause.message}.`, { cause });
      });
      held.push(server);
      const { port } = server.address() as AddressInfo;
      if (!fixed.has(port)) return port;
    }
  };
  try {
    const placed: Node[] = [];
    for (const node of nodes) {
      const picked: Partial<Record<PortName, number>> = {};
      for (const which of PORT_NAMES) if (node[which] === ANY_PORT) picked[which] = await pick(listenHost ?? node.host);
      placed.push({ ...node, ...picked });
    }
    return placed;
  } finally {
    await Promise.all(held.map((server) => once(server.close(), "close")));
  }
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

/** Returns the error if the address cannot be bound. */
export function tryListen(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => resolve(error));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

export function describeAddresses(addresses: NodeAddresses): string {
  return PORT_NAMES.map((which) => `${which.replace("Port", "")} ${socketText(addresses.host, addresses[which])}`).join(
    ", ",
  );
}
