import { createServer, type IncomingMessage, type RequestListener, type Server, ServerResponse } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { guardTlsServer, tlsServerOptions } from "../../platform/tls/index.ts";
import { CLOSE_GRACE_MS, type Front, type ListenOptions, listen } from "../listen.ts";

/** A client that has not sent its request within this time is disconnected. */
const REQUEST_MS_MAX = 10_000;

export interface HttpPort extends ListenOptions {
  /** The name of the port in errors and in the log. */
  readonly what: string;
  /** Connections beyond this number are closed. */
  readonly connectionsMax: number;
  /** Takes over a connection that asks for another protocol, or returns false. */
  readonly onUpgrade?: ((request: IncomingMessage, socket: Duplex, head: Buffer) => boolean) | undefined;
  /** Begins to close the connections that were taken over. Those that remain after CLOSE_GRACE_MS are destroyed. */
  readonly onClose?: (() => void) | undefined;
}

/** Starts an HTTP or HTTPS server. Rejects with the same errors as `listen`. */
export async function openHttp(options: HttpPort, onRequest: RequestListener): Promise<Front> {
  const { server, endHandshakes } = httpServer(options, onRequest);
  const unused = unusedConnections(server, options.tls !== undefined);
  const upgraded = new Set<Duplex>();
  const { onUpgrade } = options;
  if (onUpgrade !== undefined) {
    server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      // Node has removed its own listener. The `close` event follows the error.
      socket.on("error", () => {});
      unused.delete(request.socket);
      upgraded.add(socket);
      socket.once("close", () => upgraded.delete(socket));
      if (!onUpgrade(request, socket, head)) ignoreUpgrade(request, onRequest);
    });
  }
  server.maxConnections = options.connectionsMax;
  const port = await listen(server, options.what, options);
  return {
    host: options.host,
    port,
    close: () =>
      new Promise((resolve) => {
        const grace = setTimeout(() => {
          server.closeAllConnections();
          for (const socket of upgraded) socket.destroy();
        }, CLOSE_GRACE_MS);
        server.close(() => {
          clearTimeout(grace);
          resolve();
        });
        endHandshakes();
        for (const socket of unused) socket.destroy();
        server.closeIdleConnections();
        options.onClose?.();
      }),
  };
}

/** Answers the request in HTTP/1.1. Some clients, such as Java's, offer an upgrade to HTTP/2 with every request. */
function ignoreUpgrade(request: IncomingMessage, onRequest: RequestListener): void {
  const { socket } = request;
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  try {
    response.assignSocket(socket);
  } catch {
    // The response to an earlier, pipelined request still has the socket. Node no longer queues responses behind it.
    socket.destroy();
    return;
  }
  response.once("finish", () => socket.destroySoon());
  socket.setTimeout(REQUEST_MS_MAX, () => socket.destroy());
  onRequest(request, response);
}

/**
 * Tracks the connections that have not sent a request yet, such as those that browsers and load balancers open in
 * advance. Node's `closeIdleConnections` does not close them.
 */
function unusedConnections(server: Server, isSecure: boolean): Set<Socket> {
  const unused = new Set<Socket>();
  server.on(isSecure ? "secureConnection" : "connection", (socket: Socket) => {
    unused.add(socket);
    socket.once("close", () => unused.delete(socket));
  });
  server.on("request", ({ socket }) => unused.delete(socket));
  return unused;
}

function httpServer({ tls, what }: HttpPort, onRequest: RequestListener): { server: Server; endHandshakes(): void } {
  const limits = { requestTimeout: REQUEST_MS_MAX, headersTimeout: REQUEST_MS_MAX };
  if (tls === undefined) return { server: createServer(limits, onRequest), endHandshakes: () => {} };
  const server = createHttpsServer({ ...limits, ...tlsServerOptions(tls) }, onRequest);
  return { server, endHandshakes: guardTlsServer(server, tls, `${what} port`) };
}
