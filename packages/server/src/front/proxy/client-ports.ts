import { once } from "node:events";
import type { Server, Socket } from "node:net";
import type { ProxyClient, RedisProxy } from "../../core/proxy/index.ts";
import type { TlsPort } from "../../platform/tls/index.ts";
import { listen, type SocketServer, socketServer } from "../listen.ts";
import { type ClientHost, RespSockets } from "../resp/server.ts";
import type { SocketLimit } from "../socket-limit.ts";
import { listenOnPath } from "../unix-socket.ts";
import { ProxyClientSocket } from "./client-socket.ts";
import { type InheritedSocket, listenOnInherited } from "./inherited-sockets.ts";
import { InputOrder } from "./input-order.ts";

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
  /** When each open connection of an inherited socket was accepted, including those in a TLS handshake. */
  readonly #acceptedMs: Map<Socket, number> = new Map();

  constructor(proxy: Pick<RedisProxy, "accept">, options: ClientPortsOptions) {
    this.#options = options;
    const settings = { tcpKeepaliveSeconds: options.keepaliveMs / 1_000 };
    const order = new InputOrder();
    const open: ClientHost<ProxyClient>["open"] = (socket) => {
      const client = proxy.accept(socket);
      return client && order.wrap(client);
    };
    this.#host = { open, rejected: 0, settings, socketClass: ProxyClientSocket };
    this.#sockets = new RespSockets(this.#host, false, options.socketLimit);
  }

  /** The clients that were refused for lack of file descriptors, which core has not seen. */
  get rejected(): number {
    return this.#host.rejected;
  }

  /** Returns the address with the port that was bound. Throws SHERD_ADDRESS_IN_USE or SHERD_CONFIG_INVALID. */
  async listen(address: ClientAddress): Promise<ClientAddress> {
    const { socketMode, socketLimit, onError } = this.#options;
    const server = this.#newServer("port" in address);
    if ("port" in address)
      return { ...address, port: await listen(server, PORT_NAME, { ...address, socketLimit, onError }, "replies") };
    socketLimit.apply(server, "replies");
    await listenOnPath(server, address.path, socketMode);
    this.#reportErrors(server, address.path);
    return address;
  }

  /** Accepts the clients of a service manager's socket. Throws SHERD_CONFIG_INVALID. */
  async adopt(inherited: InheritedSocket): Promise<void> {
    const server = this.#newServer(inherited.tcp !== undefined);
    this.#options.socketLimit.apply(server, "replies");
    server.on("connection", (socket) => {
      this.#acceptedMs.set(socket, performance.now());
      socket.once("close", () => this.#acceptedMs.delete(socket));
    });
    await listenOnInherited(server, inherited);
    this.#reportErrors(server, inherited.label);
  }

  /** Stops accepting at once. Resolves when all accepted connections have been closed too. */
  async stopListening(): Promise<void> {
    await Promise.all(this.#servers.map(({ server }) => once(server.close(), "close")));
  }

  /** Resolves when the connections that inherited sockets have accepted in the last `ageMs` are closed. */
  async recentConnectionsClosed(ageMs: number): Promise<void> {
    const sinceMs = performance.now() - ageMs;
    const recent = [...this.#acceptedMs].filter(([, acceptedMs]) => acceptedMs >= sinceMs);
    await Promise.all(recent.map(([socket]) => new Promise((resolve) => socket.once("close", resolve))));
  }

  /** Resolves when every connection has passed its last reply to the kernel, or is closed. */
  async repliesWritten(): Promise<void> {
    const writing = [...this.#sockets.open.keys()].filter((socket) => !socket.writableFinished);
    await Promise.all(
      writing.map(
        (socket) => new Promise<void>((resolve) => socket.once("finish", resolve).once("close", () => resolve())),
      ),
    );
  }

  endHandshakes(): void {
    for (const server of this.#servers) server.endHandshakes();
  }

  destroyConnections(): void {
    this.endHandshakes();
    for (const socket of this.#sockets.open.keys()) socket.destroy();
  }

  #newServer(isTcp: boolean): Server {
    const socketOptions = { allowHalfOpen: true, noDelay: true };
    const made = socketServer({ tls: isTcp ? this.#options.tls : undefined }, PORT_NAME, socketOptions, (socket) => {
      this.#sockets.accept(socket);
    });
    this.#servers.push(made);
    return made.server;
  }

  #reportErrors(server: Server, name: string): void {
    const { onError } = this.#options;
    server.on("error", onError).on("drop", () => onError(new Error(`${name} has too many connections`)));
  }
}
