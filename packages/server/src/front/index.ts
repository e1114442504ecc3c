/**
 * front: the servers that connect clients to a node: RESP, gRPC, HTTP and the browser console. Each running server is a
 * `Front`.
 *
 * Invariants
 * - A server makes no decisions about data.
 * - Malformed input can at worst close the connection that sent it.
 *
 * It does not: know about Raft, disks or other nodes. It sees only `NodeApi`.
 */
export { type Admitted, type ConsoleRequest, type ConsoleService, consoleRoutes, Refused } from "./console/index.ts";
export { type CallOptions, type FinishedCall, GrpcStatistics, loadGrpc, startGrpc } from "./grpc/index.ts";
export { type ExtraRoutes, openHttp, startHttp } from "./http/index.ts";
export type { Front, ListenOptions } from "./listen.ts";
export { MetricsEndpoint } from "./metrics/index.ts";
export { nodeTransfers, processServerInfo, startResp } from "./resp/index.ts";
export { SocketLimit } from "./socket-limit.ts";
