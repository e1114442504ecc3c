import { once } from "node:events";
import type { ProxyClient, RedisProxy } from "../../core/proxy/index.ts";
import type { TlsPort } from "../../platform/tls/index.ts";
import { listen, type SocketServer, socketServer } from "../listen.ts";
import { type ClientHost, RespSockets } from "../resp/server.ts";
import type { SocketLimit } from "../socket-limit.ts";
import { listenOnPath } from "../unix-socket.ts";

/** A TCP address, or the path of a Unix socket. */
export type ClientAddress = { readonly host: string; readonly port: number } | { readonly path: string };

export interface ClientPortsOptions {
  /** It applies to TCP addresses only. A Unix socket is protected by its permissions. */
  readonly tls: TlsPort | undefined;
  readonly socketMode: number;
  readonly socketLimit: SocketLimit;
  readonly keepaliveMs: number;
  /** Called when a connection could not be accepted. */
  readonly onError: (error: Error) => void;
}

const PORT_NAME = "proxy";

/** The listening sockets of a proxy, and the connections that they have accepted. */
export class ClientPorts {
  readonly #options: ClientPortsOptions;
  readonly #host: ClientHost<ProxyClient>;
  readonly #sockets: RespSockets<ProxyClient>;
  readonly #servers: SocketServer[] = [];

  constructor(proxy: Pick<RedisProxy, "accept">, options: ClientPortsOptions) {
    this.#options = options;
    const settings = { tcpKeepaliveSeconds: options.keepaliveMs / 1_000 };
    this.#host = { open: (socket) => proxy.accept(socket), rejected: 0, settings };
    this.#sockets = new RespSockets(this.#host, false, options.socketLimit);
  }

  /** The clients that were refused for lack of file descriptors, which core has not seen. */
  get rejected(): number {
    return this.#host.rejected;
  }

  /** Returns the address with the port that was bound. Throws SHERD_ADDRESS_IN_USE or SHERD_CONFIG_INVALID. */
  async listen(address: ClientAddress): Promise<ClientAddress> {
    const { tls, socketMode, socketLimit, onError } = this.#options;
    const socketOptions = { allowHalfOpen: true, noDelay: true };
    const made = socketServer({ tls: "path" in address ? undefined : tls }, PORT_NAME, socketOptions, (socket) => {
      this.#sockets.accept(socket);
    });
    let bound = address;
    if ("path" in address) {
      socketLimit.apply(made.server, "replies");
      await listenOnPath(made.server, address.path, socketMode);
      made.server.on("error", onError).on("drop", () => onError(new Error(`${address.path} has too many connections`)));
    } else {
      bound = {
        ...address,
        port: await listen(made.server, PORT_NAME, { ...address, socketLimit, onError }, "replies"),
      };
    }
    this.#servers.push(made);
    return bound;
  }

  /** Frees the addresses at once. Resolves when all accepted connections have been closed too. */
  async stopListening(): Promise<void> {
    const closed = this.#servers.splice(0).map(({ server, endHandshakes }) => {
      server.close();
      endHandshakes();
      return once(server, "close");
    });
    await Promise.all(closed);
  }

  destroyConnections(): void {
    for (const socket of this.#sockets.open.keys()) socket.destroy();
  }
}
