import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { RateLimitedLog, SherdError } from "../../core/base/index.ts";
import type { Connection, ConnectionHandler, Env, Network } from "../../core/env/index.ts";
import { acceptSlices } from "../accept-slices.ts";
import { descriptorShares } from "../descriptors.ts";
import { createTlsServer, dialTls, type TlsIdentity, tlsFailureText } from "../tls/index.ts";
import { isTlsFailure, NodeConnection, type Opening } from "./connection.ts";

export interface PlatformNetworkOptions {
  readonly host: string;
  /** Further addresses on which the same port is bound. */
  readonly furtherHosts?: readonly string[] | undefined;
  /** With 0, the operating system chooses the port: see `PlatformNetwork.port`. */
  readonly port: number;
  readonly log: Env["log"];
  /** If set, incoming and outgoing connections use mutual TLS. Otherwise they are unencrypted. */
  readonly tls?: TlsIdentity | undefined;
}

export interface PlatformNetwork extends Network {
  /** The port that was bound. */
  readonly port: number;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}

/** Binds a node's peer address. Rejects with SHERD_ADDRESS_IN_USE or SHERD_CONFIG_INVALID. */
export async function bindNetwork(options: PlatformNetworkOptions): Promise<PlatformNetwork> {
  const network = new NodeNetwork(options.log, options.tls);
  try {
    for (const host of [options.host, ...(options.furtherHosts ?? [])])
      await network.bind(host, network.port || options.port);
  } catch (error) {
    await network.close();
    throw error;
  }
  return network;
}

class NodeNetwork implements PlatformNetwork {
  readonly #listeners: { readonly server: Server; endHandshakes(): void }[] = [];
  readonly #log: Env["log"];
  readonly #tls: TlsIdentity | undefined;
  readonly #failures: RateLimitedLog;
  readonly #sockets = new Set<Socket>();
  #accept: ((connection: Connection) => ConnectionHandler) | undefined;
  #port = 0;

  constructor(log: Env["log"], tls: TlsIdentity | undefined) {
    this.#tls = tls;
    this.#log = log;
    this.#failures = new RateLimitedLog({ log });
  }

  #newServer(): Server {
    const tls = this.#tls;
    // Half-open sockets stay disabled: closing one direction closes the connection.
    const options = { noDelay: true };
    const onSocket = (socket: Socket): void => {
      // Core is not ready, for example during recovery. The dialer sees that this process is alive, and retries.
      if (this.#accept === undefined) socket.destroy();
      else this.#open(socket, "accepted", this.#accept);
    };
    const { server, endHandshakes } =
      tls === undefined
        ? { server: createServer(options, onSocket), endHandshakes: () => {} }
        : createTlsServer({ identity: tls, clientAuth: "peer" }, "peer port", options, onSocket);
    acceptSlices.watch(server);
    server.maxConnections = descriptorShares().acceptedPeers;
    server.on("drop", () => {
      const message = `the peer port has refused a connection, because ${server.maxConnections} are open; if nodes need them, raise the limit on open files`;
      this.#failures.log(performance.now(), "warn", "drop", message, {});
    });
    server.on("error", (error) => {
      this.#log("warn", "a peer connection could not be accepted", { error: error.message });
    });
    this.#listeners.push({ server, endHandshakes });
    return server;
  }

  get port(): number {
    return this.#port;
  }

  bind(host: string, port: number): Promise<void> {
    const server = this.#newServer();
    return new Promise((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException): void => {
        const code = error.code === "EADDRINUSE" ? "SHERD_ADDRESS_IN_USE" : "SHERD_CONFIG_INVALID";
        reject(
          new SherdError(code, `The peer address ${host}:${port} cannot be bound (${error.code}).`, { cause: error }),
        );
      };
      server.once("error", onError);
      server.listen(port, host, () => {
        server.off("error", onError);
        this.#port = (server.address() as AddressInfo).port;
        resolve();
      });
    });
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.#accept = accept;
  }

  dial(host: string, port: number, handler: ConnectionHandler): Connection {
    const remote = `${host}:${port}`;
    if (this.#tls === undefined) {
      return this.#open(connect({ host, port, noDelay: true }), "connect", () => handler, remote);
    }
    const socket = dialTls(this.#tls, host, port);
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (!isTlsFailure(error)) return;
      const message = `no TLS connection to the node at ${remote}: ${tlsFailureText(error)}`;
      const fields = { code: "SHERD_TLS_HANDSHAKE", remote, kind: error.code };
      this.#failures.log(performance.now(), "warn", remote, message, fields);
    });
    return this.#open(socket, "secureConnect", () => handler, remote);
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    for (const listener of this.#listeners) listener.endHandshakes();
    await Promise.all(this.#listeners.map(({ server }) => new Promise((resolve) => server.close(resolve))));
  }

  #open(
    socket: Socket,
    opening: Opening,
    handler: (connection: Connection) => ConnectionHandler,
    remote: string = `${socket.remoteAddress}:${socket.remotePort}`,
  ): Connection {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    return new NodeConnection(socket, opening, handler, remote);
  }
}
