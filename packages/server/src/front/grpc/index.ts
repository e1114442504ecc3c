/**
 * grpc: the `sherd.v1` services (`proto/sherd.proto`, implemented in `v1`), the older `KVStore` service
 * (`proto/kvstore.proto`), and the standard health and reflection services. `calls.ts` runs their commands through
 * `core/service/dispatch`.
 *
 * Invariants
 * - A failed read is never reported as a missing key.
 * - A write succeeds only when it is acknowledged. An unknown outcome is reported as INDETERMINATE, or as the status
 *   UNKNOWN.
 * - Values are returned byte for byte.
 * - Calls in flight and queued calls are bounded in number and in bytes, even after their clients have cancelled.
 *
 * It does not: retry a write that may have taken effect, unless the write has a sequence number in a session.
 */
export type { CallOptions, FinishedCall } from "./calls.ts";
export { loadGrpc, startGrpc } from "./port.ts";
export { GrpcStatistics } from "./statistics.ts";
