/**
 * node: Multi-Raft. All replicas of a node share one Raft core, one write-ahead log, one store and one event loop.
 *
 * Where to start
 * - `api.ts` is the interface that client connections, gRPC and HTTP use, and `node.ts` is the facade behind it.
 * - `open.ts` recovers a node from disk, and `wiring.ts` constructs its components.
 * - `event-loop.ts` defines the order in which they run, and `replica-host.ts` is what a replica sees of its node.
 * - `raft-events.ts`, `log-events.ts` and `peer-events.ts` handle callbacks of the Raft core, the log and the peers.
 * - `status/` has the one model from which INFO, the metrics and `/status` are rendered.
 *
 * Invariants
 * - The Raft core runs only within an event-loop iteration. Inputs only queue commands for it and request an iteration.
 * - The output of an iteration is batched: one buffer per peer, one write to the log, one write per client connection.
 * - Messages that depend on a Ready are sent only after it is durable, in the order of the Readys (`persist-queue.ts`).
 *
 * It does not: choose leaders (`leadership/`), route requests (`routing/`), open files or sockets, or parse RESP.
 */

export type { LeaderHint } from "../replication/leadership/index.ts";
export type { Published } from "../replication/messages/index.ts";
export type { HotKey, Request } from "../replication/replica/index.ts";
export type { NodeApi } from "./api.ts";
export type { ChangeMembers } from "./cluster-map/operator-changes.ts";
export type { ChangeUsers } from "./cluster-map/user-changes.ts";
export {
  type ChangeListener,
  ChangeReceiver,
  FEED_SILENCE_MS,
  type KeyChanges,
} from "./key-changes/index.ts";
export { mapOfWholeLog } from "./lost-quorum/recovery-survey.ts";
export { movedTo } from "./moved.ts";
export { Node } from "./node.ts";
export { type OpenNodeOptions, openNode } from "./open.ts";
export type { PeerQueries, QueryFailure } from "./peer-queries.ts";
export type { ReplicationProgress } from "./replication-progress.ts";
export type { LatencySource } from "./status/collector.ts";
export type { GroupStatus, MoveState, Problem, ReplicaState, ShardUsage, StatusModel } from "./status/model.ts";
export { type NodeStatus, statusNumbers, toNodeStatus } from "./status/node-status.ts";
export { TickClock } from "./tick-clock.ts";
export type { TickListener } from "./tick-schedule.ts";
export { WriteCostEstimator } from "./write-cost-estimator.ts";
