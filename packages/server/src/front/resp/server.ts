import type { Socket } from "node:net";
import type { ClientSocket, Connection, Connections } from "../../core/service/connection/index.ts";
import { onChunk } from "../../platform/net/index.ts";
import { LingeringSockets } from "../lingering-close.ts";
import { CLOSE_GRACE_MS, CLOSE_SERVE_MS, type Front, type ListenOptions, listen, socketServer } from "../listen.ts";
import type { SocketLimit } from "../socket-limit.ts";
import { COUNTED_CHUNK_BYTES_MIN, InputThrottle } from "./input-throttle.ts";
import { TcpClientSocket } from "./socket.ts";
import { SocketWork } from "./socket-work.ts";

export interface RespOptions extends ListenOptions {
  /**
   * A node has two ports for Redis clients, which differ when another node leads a command's shard. The cluster port
   * (true) then replies MOVED. The RESP port (false) forwards the command to that node.
   */
  readonly redirect: boolean;
}

const TOO_MANY_CLIENTS = "-ERR max number of clients reached\r\n";

/**
 * Listens for Redis clients on one port. `connections` is the node's set of all client connections. Both ports share
 * it, so limits such as the maximum number of clients apply to the two ports together.
 */
export async function startResp(connections: Connections, options: RespOptions): Promise<Front> {
  const sockets = new RespSockets(connections, options.redirect, options.socketLimit);
  const { open } = sockets;
  const portName = options.redirect ? "cluster" : "RESP";
  const socketOptions = { allowHalfOpen: true, noDelay: true };
  const { server, endHandshakes } = socketServer(options, portName, socketOptions, (socket) => {
    sockets.accept(socket);
  });
  const port = await listen(server, portName, options, "replies");
  return {
    host: options.host,
    port,
    // Closing has three stages. First, each connection closes when its client is idle. After CLOSE_SERVE_MS, the
    // remaining connections ignore new input. After CLOSE_GRACE_MS, their sockets are destroyed.
    close: () =>
      new Promise((resolve) => {
        const shutdownDeadline = setTimeout(() => {
          for (const connection of open.values()) connection.onShutdownDeadline();
        }, CLOSE_SERVE_MS);
        const destroyDeadline = setTimeout(() => {
          for (const socket of open.keys()) socket.destroy();
        }, CLOSE_GRACE_MS);
        server.close(() => {
          clearTimeout(shutdownDeadline);
          clearTimeout(destroyDeadline);
          resolve();
        });
        // An unfinished TLS handshake would keep the server open.
        endHandshakes();
        for (const connection of open.values()) connection.beginShutdown();
      }),
  };
}

/** The receiver of a socket's events. */
type SocketEvents = Pick<Connection, "onData" | "onDrain" | "onEnd" | "onClose">;

/** What serves the clients of a port: a node's `Connections`, or a proxy. */
export interface ClientHost<Client> {
  /** Returns undefined if there are too many clients. */
  open(socket: ClientSocket, redirect: boolean): Client | undefined;
  /** The port adds the clients that it refuses for lack of file descriptors. */
  rejected: number;
  readonly settings: { readonly tcpKeepaliveSeconds: number };
  /** The class that adapts the sockets, if it is not the default one. */
  readonly socketClass?: typeof TcpClientSocket;
}

/** Gives each accepted socket of one port a `Connection`, and passes the socket's events to that connection. */
export class RespSockets<Client extends SocketEvents = Connection> {
  readonly open: Map<Socket, Client> = new Map();
  readonly #connections: ClientHost<Client>;
  readonly #redirect: boolean;
  readonly #limit: SocketLimit | undefined;
  /** Limits the bytes that the port reads at a time, so that clients that send large values cannot delay the others. */
  readonly #throttle = new InputThrottle();
  /** Limits the sockets that the port serves at a time, so that a crowd cannot delay the others. */
  readonly #work = new SocketWork();
  /**
   * Keeps a socket open after its last reply, and discards its input. Closing a socket with unread input resets the TCP
   * connection, and the client could then lose that reply.
   */
  readonly #lingering = new LingeringSockets();

  constructor(connections: ClientHost<Client>, redirect: boolean, limit?: SocketLimit) {
    this.#limit = limit;
    this.#connections = connections;
    this.#redirect = redirect;
  }

  /** Returns undefined if the node has too many clients. */
  accept(socket: Socket): Client | undefined {
    // A client may disconnect at any time. The `close` event follows the error and does the cleanup.
    socket.on("error", () => {});
    if (this.#limit?.isExceeded === true) {
      this.#connections.rejected += 1;
      // A lingering close would keep the descriptor that the next refusal needs.
      socket.end(TOO_MANY_CLIENTS, () => socket.destroy());
      return undefined;
    }
    const client = new (this.#connections.socketClass ?? TcpClientSocket)(socket, this.#work);
    const connection = this.#connections.open(client, this.#redirect);
    if (connection === undefined) {
      socket.end(TOO_MANY_CLIENTS);
      this.#lingering.add(socket);
      return undefined;
    }
    this.open.set(socket, connection);
    const { tcpKeepaliveSeconds } = this.#connections.settings;
    socket.setKeepAlive(tcpKeepaliveSeconds > 0, tcpKeepaliveSeconds * 1_000);
    onChunk(socket, (chunk) => {
      this.#throttle.countInput(client, chunk.length);
      // Large chunks do not wait here, where no budget counts their memory.
      if (this.#work.admit(socket) || chunk.length >= COUNTED_CHUNK_BYTES_MIN) connection.onData(chunk);
      else this.#work.defer(socket, () => connection.onData(chunk));
    });
    socket.on("drain", () => connection.onDrain());
    // The end of a connection never waits, because a blocked client that has left must not pop an element.
    socket.on("end", () => {
      this.#work.flush(socket);
      connection.onEnd();
    });
    // The last reply has been sent. Free the connection now, without waiting for the client to close its side.
    socket.on("finish", () => {
      connection.onClose();
      this.#lingering.add(socket);
    });
    socket.on("close", () => {
      this.#work.flush(socket);
      this.open.delete(socket);
      connection.onClose();
    });
    return connection;
  }
}
