/**
 * Turns a host into the addresses to bind, for the ports of nodes, proxies and host agents. Given a name, Node binds only
 * its first address, and a client that tries only another one, as Java's do, is refused.
 */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type AddressInfo, createServer, isIP, type Server } from "node:net";
import { SherdError } from "../core/base/index.ts";

export type Addresses = readonly [string, ...string[]];

/** Returns the error if the address cannot be bound. */
export function tryListen(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => resolve(error));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

/** Returns the addresses of a name that this machine has. If it has none, it returns the name, whose binding tells why. */
export async function localAddressesOf(host: string, warn?: (text: string) => void): Promise<Addresses> {
  if (isIP(host) !== 0) return [host];
  const found = await lookup(host, { all: true }).catch(() => []);
  const local: string[] = [];
  const others: string[] = [];
  for (const address of new Set(found.map((one) => one.address))) {
    const error = await tryListen(address, 0);
    // A host that is out of ephemeral ports still has the address.
    if (error === undefined || error.code === "EADDRINUSE") local.push(address);
    // `localhost` often includes ::1 although IPv6 is off. A link-local address comes without its interface.
    else if (address !== "::1" && !address.startsWith("fe80:")) others.push(address);
  }
  const [first, ...rest] = local;
  if (first === undefined) return [host];
  if (others.length > 0)
    warn?.(
      `not listening on ${others.join(" and ")}, which ${host} resolves to, but this host does not have. If the network was still starting, restart`,
    );
  return [first, ...rest];
}

/** Returns a port that is free on all the addresses, and not among `taken`. Throws SHERD_CONFIG_INVALID. */
export async function freePortOn([host, ...others]: Addresses, taken?: ReadonlySet<unknown>): Promise<number> {
  // Unsuitable ports stay open until the end, so that the system does not return them again.
  const held: Server[] = [];
  try {
    for (;;) {
      const server = createServer((socket) => socket.destroy());
      await once(server.listen({ host, port: 0, exclusive: true }), "listening").catch((cause: Error) => {
        throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${host}: ${cause.message}.`, { cause });
      });
      held.push(server);
      const { port } = server.address() as AddressInfo;
      const errors = await Promise.all(others.map((other) => tryListen(other, port)));
      if (taken?.has(port) !== true && !errors.some((error) => error?.code === "EADDRINUSE")) return port;
    }
  } finally {
    await Promise.all(held.map((server) => once(server.close(), "close")));
  }
}
