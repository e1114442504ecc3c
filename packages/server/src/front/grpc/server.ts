import type { Socket } from "node:net";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { PARTIAL_COMMAND_CHECK_MS } from "../../core/base/index.ts";
import { type NodeApi, onDemotion } from "../../core/node/index.ts";
import { LingeringSockets } from "../lingering-close.ts";
import { CLOSE_GRACE_MS } from "../listen.ts";
import { AuthFailureLimit } from "./auth-failure-limit.ts";
import { authInterceptor, methodsOf } from "./auth-interceptor.ts";
import { type CallOptions, Calls } from "./calls.ts";
import { Health, isHealthy } from "./health.ts";
import { addKvStore } from "./kvstore.ts";
import { KEEPALIVE_MS, KEEPALIVE_REPLY_MS, RECEIVE_BYTES_MAX, STREAMS_PER_CONNECTION_MAX } from "./limits.ts";
import { PartialRequests } from "./partial-requests.ts";
import { loadProto } from "./protos.ts";
import { addReflection } from "./reflection.ts";
import { addCluster } from "./v1/cluster.ts";
import { addStore } from "./v1/store.ts";

export interface GrpcServerOptions extends CallOptions {
  /** The share of the memory budget for input. */
  readonly inputBytes?: number;
}

export interface GrpcServer {
  accept(socket: Socket): void;
  /** Finishes the calls in flight, and closes the connections. */
  close(): Promise<void>;
}

/** Creates the `sherd.v1` and `KVStore` services, and the standard health and reflection services. */
export function createGrpcServer(node: NodeApi, options: GrpcServerOptions): GrpcServer {
  const [proto, kvStoreProto, healthProto] = [
    loadProto("sherd.proto"),
    loadProto("kvstore.proto"),
    loadProto("health.proto"),
  ];
  const stores = new Map([...proto.services, ...kvStoreProto.services]);
  const authFailures = new AuthFailureLimit();
  const partials = { store: new PartialRequests(options.inputBytes), open: new PartialRequests(options.inputBytes) };
  const server = new Server({
    interceptors: [authInterceptor(node, options, methodsOf(stores.values()), authFailures, partials)],
    "grpc.max_receive_message_length": RECEIVE_BYTES_MAX,
    "grpc.max_send_message_length": -1,
    "grpc.max_concurrent_streams": STREAMS_PER_CONNECTION_MAX,
    "grpc.keepalive_time_ms": KEEPALIVE_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_REPLY_MS,
  });
  const calls = new Calls(node, options);
  addKvStore(server, calls);
  addStore(server, proto, node, calls);
  const maps = addCluster(server, proto, node, calls);
  const health = new Health(
    server,
    healthProto,
    stores.keys(),
    () => isHealthy(node.inspect()),
    () => node.map.nodes.keys(),
  );
  addReflection(server, loadProto("reflection.proto"), [proto, kvStoreProto, healthProto]);
  const checks = setInterval(() => {
    partials.store.check();
    partials.open.check();
  }, PARTIAL_COMMAND_CHECK_MS);
  const sockets = new Set<Socket>();
  const inject = acceptor(server, node, authFailures);
  return {
    accept: (socket) => {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
      inject(socket);
    },
    close: async () => {
      health.close();
      maps.close();
      await close(server, sockets);
      clearInterval(checks);
    },
  };
}

/**
 * Returns a function that injects a connection into grpc-js. A demotion ends the connections with GOAWAY, after which a
 * channel resolves its target's name again.
 */
function acceptor(server: Server, node: NodeApi, authFailures: AuthFailureLimit): GrpcServer["accept"] {
  let injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  onDemotion(node, () => {
    // At the end of its grace period, `drain` also destroys later connections, so those get a new injector.
    injector.drain(CLOSE_GRACE_MS);
    injector.destroy();
    injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  });
  const lingering = new LingeringSockets();
  return (socket) => {
    // grpc-js has finished writing and waits for the client to close, which a hung or vanished client never does.
    socket.once("finish", () => lingering.add(socket));
    authFailures.opened(socket);
    injector.injectConnection(socket);
  };
}

/**
 * Waits for the sockets, because `tryShutdown` never calls back if a session has been destroyed but has not yet emitted
 * its `close` event.
 */
async function close(server: Server, sockets: ReadonlySet<Socket>): Promise<void> {
  const closed = [...sockets].map((socket) => new Promise((resolve) => socket.once("close", resolve)));
  const grace = setTimeout(() => server.forceShutdown(), CLOSE_GRACE_MS);
  server.tryShutdown(() => {});
  await Promise.all(closed);
  clearTimeout(grace);
}
