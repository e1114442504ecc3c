import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { SherdError } from "../core/base/index.ts";
import { type ClusterFile, PORT_NAMES, type PortName } from "./cluster-file.ts";

/** `host:port`, with the brackets that an IPv6 address needs. */
export const socketText = (host: string, port: number): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** `respPort` → `--resp-port`. */
const flagOf = (portName: string): string => `--${portName.replace("Port", "-port")}`;

/**
 * Tries every address of the file before any node is started, so that a busy port is one clear message and not a
 * half-started cluster. Another process may still take a port in between; then the node itself says so.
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

/** As a port: the system picks a free one. */
export const ANY_PORT = 0;

type Ports = { readonly host: string } & Readonly<Partial<Record<PortName, number>>>;

/**
 * Replaces each port that is ANY_PORT with a free one. A node has to know its ports before it listens, because it announces
 * them; so another process may take one in between, and the node then fails with SHERD_ADDRESS_IN_USE.
 */
export async function withFreePorts<Node extends Ports>(nodes: readonly Node[], listenHost?: string): Promise<Node[]> {
  const fixed = new Set(nodes.flatMap((node) => PORT_NAMES.map((which) => node[which])));
  // All stay open until the end, so that the system gives none twice.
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

function tryListen(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error) => resolve(error));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}
