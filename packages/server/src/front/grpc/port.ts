import type { Socket } from "node:net";
import type { NodeApi } from "../../core/node/index.ts";
import { type Front, type ListenOptions, listen, type SocketServer, socketServer } from "../listen.ts";
import { GRPC_CONNECTIONS_MAX } from "./limits.ts";
import type { GrpcServer, GrpcServerOptions } from "./server.ts";

export interface GrpcOptions extends ListenOptions, GrpcServerOptions {
  /** Loads the server only when the first client connects, which shortens the start. */
  readonly onDemand?: boolean;
  /** Further addresses with the same port. One server handles them all, so that its limits hold for the node. */
  readonly furtherHosts?: readonly string[];
}

/** Loads the server's code and libraries, which blocks the event loop for tens of milliseconds. */
export const loadGrpc = (): Promise<typeof import("./server.ts")> => import("./server.ts");

/** Opens the gRPC port. It accepts connections and does TLS handshakes as every other port does. */
export async function startGrpc(node: NodeApi, options: GrpcOptions): Promise<Front> {
  const load = async (): Promise<GrpcServer> => (await loadGrpc()).createGrpcServer(node, options);
  let server = options.onDemand === true ? undefined : await load();
  let loading: Promise<GrpcServer> | undefined;
  const acceptWhenLoaded = async (socket: Socket): Promise<void> => {
    socket.on("error", () => socket.destroy());
    loading ??= load();
    server = await loading;
    if (!socket.destroyed) server.accept(socket);
  };
  const accept = (socket: Socket): void => {
    if (server === undefined) void acceptWhenLoaded(socket);
    else server.accept(socket);
  };
  const listeners: SocketServer[] = [];
  const closeServer = async (): Promise<void> => (server ?? (await loading))?.close();
  const close = async (): Promise<void> => void (await Promise.all([closeServer(), ...listeners.map(closeSockets)]));
  let { port } = options;
  try {
    for (const host of [options.host, ...(options.furtherHosts ?? [])]) {
      const sockets = socketServer(options, "gRPC", { noDelay: true, ALPNProtocols: ["h2"] }, accept);
      sockets.server.maxConnections = GRPC_CONNECTIONS_MAX;
      listeners.push(sockets);
      port = await listen(sockets.server, "gRPC", { ...options, host, port });
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { host: options.host, port, close };
}

/** grpc-js closes the established connections. */
function closeSockets({ server, endHandshakes }: SocketServer): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    endHandshakes();
  });
}
