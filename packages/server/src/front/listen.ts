import { createServer, type Server, type ServerOpts, type Socket } from "node:net";
import { LEADER_WAIT_MS, SherdError } from "../core/base/index.ts";
import { acceptSlices } from "../platform/accept-slices.ts";
import { createTlsServer, type TlsPort } from "../platform/tls/index.ts";
import type { SocketLimit } from "./socket-limit.ts";

/** The address that a server listens on. Port 0 picks a free port, which `Front.port` reports. */
export interface ListenOptions {
  readonly host: string;
  readonly port: number;
  /**
   * Called when a connection could not be accepted, for example because of too many open files. The server keeps
   * listening.
   */
  readonly onError?: (error: Error) => void;
  /** If set, the port accepts only TLS. Otherwise it uses plain text. */
  readonly tls?: TlsPort | undefined;
  /** The port's share of the file descriptors. */
  readonly socketLimit?: SocketLimit | undefined;
}

/**
 * A TCP or TLS server. `endHandshakes` aborts unfinished TLS handshakes, which would otherwise keep the server open.
 */
export interface SocketServer {
  readonly server: Server;
  endHandshakes(): void;
}

/** A running server. */
export interface Front {
  readonly host: string;
  readonly port: number;
  /** Stops accepting, finishes the requests in flight, and closes. Resolves when the port is free. */
  close(): Promise<void>;
}

/** The listen backlog: connections that the kernel queues while the node is busy. */
export const BACKLOG = 1024;

/** How long `close` keeps serving clients that never become idle, before it ignores their further input. */
export const CLOSE_SERVE_MS = 1_000;
/**
 * How long `close` waits for requests in flight, and for clients to read their last replies, before it destroys the
 * sockets. A request that finds no leader fails within LEADER_WAIT_MS.
 */
export const CLOSE_GRACE_MS: number = CLOSE_SERVE_MS + LEADER_WAIT_MS + 1_000;

/** Creates a server that calls `onSocket` for every connection, after the TLS handshake if there is one. */
export function socketServer(
  { tls }: Pick<ListenOptions, "tls">,
  portName: string,
  options: ServerOpts & { readonly ALPNProtocols?: string[] },
  onSocket: (socket: Socket) => void,
): SocketServer {
  if (tls !== undefined) return createTlsServer(tls, `${portName} port`, options, onSocket);
  return { server: createServer(options, onSocket), endHandshakes: () => {} };
}

/** Throws SHERD_ADDRESS_IN_USE, or SHERD_CONFIG_INVALID for an address that this host does not have. */
export function listen(
  server: Server,
  portName: string,
  { host, port, onError, socketLimit }: ListenOptions,
  beyondLimit: "replies" | "closes" = "closes",
): Promise<number> {
  acceptSlices.watch(server);
  socketLimit?.apply(server, beyondLimit);
  server.on("drop", () => onError?.(new Error(`the ${portName} port has too many connections`)));
  return new Promise((resolve, reject) => {
    server.on("error", (error: NodeJS.ErrnoException) => {
      if (server.listening) onError?.(error);
      else reject(listenError(error, portName, host, port));
    });
    server.listen({ host, port, backlog: BACKLOG }, () => {
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : port);
    });
  });
}

function listenError(error: NodeJS.ErrnoException, portName: string, host: string, port: number): SherdError {
  if (error.code === "EADDRINUSE") {
    return new SherdError("SHERD_ADDRESS_IN_USE", `The ${portName} port ${host}:${port} is taken.`, { cause: error });
  }
  return new SherdError("SHERD_CONFIG_INVALID", `Cannot listen for ${portName} on ${host}:${port}: ${error.message}.`, {
    cause: error,
  });
}
