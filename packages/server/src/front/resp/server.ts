import type { Socket } from "node:net";
import type { Connection, Connections } from "../../core/service/connection/index.ts";
import { onChunk } from "../../platform/net/index.ts";
import { LingeringSockets } from "../lingering-close.ts";
import { CLOSE_GRACE_MS, CLOSE_SERVE_MS, type Front, type Listen, listen, socketServer } from "../listen.ts";
import { InputThrottle } from "./input-throttle.ts";
import { TcpClientSocket } from "./socket.ts";

export interface RespOptions extends Listen {
  /** True for the cluster port, which replies MOVED. False for the RESP port, which forwards commands. */
  readonly redirect: boolean;
}

const TOO_MANY = "-ERR max number of clients reached\r\n";

/** Listens for RESP clients. Both ports of a node share one `Connections`, and therefore its limits. */
export async function startResp(connections: Connections, options: RespOptions): Promise<Front> {
  const open = new Map<Socket, Connection>();
  const throttle = new InputThrottle();
  const lingering = new LingeringSockets();
  const what = options.redirect ? "cluster" : "RESP";
  const socketOptions = { allowHalfOpen: true, noDelay: true };
  const { server, endHandshakes } = socketServer(options, what, socketOptions, (socket) => {
    accept(connections, options.redirect, open, throttle, lingering, socket);
  });
  const port = await listen(server, what, options);
  return {
    host: options.host,
    port,
    close: () =>
      new Promise((resolve) => {
        const served = setTimeout(() => {
          for (const connection of open.values()) connection.shutDown();
        }, CLOSE_SERVE_MS);
        const grace = setTimeout(() => {
          for (const socket of open.keys()) socket.destroy();
        }, CLOSE_GRACE_MS);
        server.close(() => {
          clearTimeout(served);
          clearTimeout(grace);
          resolve();
        });
        endHandshakes();
        for (const connection of open.values()) connection.beginDrain();
      }),
  };
}

function accept(
  connections: Connections,
  redirect: boolean,
  open: Map<Socket, Connection>,
  throttle: InputThrottle,
  lingering: LingeringSockets,
  socket: Socket,
): void {
  // A client may disconnect at any time. The `close` event follows the error and does the cleanup.
  socket.on("error", () => {});
  const client = new TcpClientSocket(socket);
  const connection = connections.open(client, redirect);
  if (connection === undefined) {
    socket.end(TOO_MANY);
    lingering.add(socket);
    return;
  }
  open.set(socket, connection);
  const { tcpKeepaliveSeconds } = connections.settings;
  socket.setKeepAlive(tcpKeepaliveSeconds > 0, tcpKeepaliveSeconds * 1_000);
  onChunk(socket, (chunk) => {
    throttle.arrived(client, chunk.length);
    connection.onData(chunk);
  });
  socket.on("drain", () => connection.onDrain());
  socket.on("end", () => connection.onEnd());
  // The last reply has been sent. Free the connection now, without waiting for the client to close its side.
  socket.on("finish", () => {
    connection.onClose();
    lingering.add(socket);
  });
  socket.on("close", () => {
    open.delete(socket);
    connection.onClose();
  });
}
